package csv

import "fmt"

// NodeID names a node of the cluster. Zero is no node.
type NodeID uint64

// Access is how a node accesses the data of a volume.
type Access uint8

// The states of access.
const (
	// Detached: the volume is not attached on the node.
	Detached Access = iota
	// Direct: the node reads and writes the LUN itself.
	Direct
	// Redirected: the node's data goes through the coordinator.
	Redirected
	// Paused: operations wait; Status.Reason says why.
	Paused
	// Fenced: the node may not access the LUN until it is admitted again.
	Fenced
)

var accessNames = [...]string{"detached", "direct", "redirected", "paused", "fenced"}

// String is the state's name as operators see it.
func (a Access) String() string {
	if int(a) < len(accessNames) {
		return accessNames[a]
	}
	return fmt.Sprintf("access(%d)", uint8(a))
}

// Reason says why a node does not have direct access to a volume.
type Reason string

// The reasons that Quorate itself reports.
const (
	ReasonNone            Reason = ""
	ReasonNoCoordinator   Reason = "waiting for the coordinator"
	ReasonGrace           Reason = "the new coordinator is waiting for nodes that have not reconnected"
	ReasonPathLost        Reason = "no path to the LUN"
	ReasonNoLUN           Reason = "the SAN says that this LUN does not exist: it was deleted, or is not mapped to this node"
	ReasonWithdrawn       Reason = "waiting for the coordinator to restore direct access to the LUN"
	ReasonLeaseLost       Reason = "the node has lost its lease"
	ReasonReservationLost Reason = "the node's registration key was removed"
)

// Status is the state of one volume as a node observes it.
type Status struct {
	Access Access
	Reason Reason
	// Epoch is the ownership epoch of the node's present or last coordinator.
	Epoch uint64
}

// Ownership identifies a volume's coordinator. A single committed command transfers it and increments Epoch.
type Ownership struct {
	Coordinator NodeID
	Epoch       uint64
}

// Supersedes reports whether o is newer than old, and so replaces it.
func (o Ownership) Supersedes(old Ownership) bool { return o.Epoch > old.Epoch }
