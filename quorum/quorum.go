// Package quorum calculates votes and arbitrates the witness: which voters a mode needs, how many of them are
// a majority, which configuration change comes next, and when a node may take over the witness.
//
// The package is pure. Its callers are the controller in package cluster, quorum/witness (which executes the
// arbitration) and code that shows votes to operators. It identifies voters by ID, and knows nothing of raft,
// disks or VMs.
//
// Caveats: the effective quorum is raft's current configuration (Standing), not the desired one (Assign).
// Next moves from one to the other a step at a time. Votes depend on which members respond in raft, not on
// which nodes are considered up: a node whose noded has exited is down, but still votes.
package quorum

import (
	"errors"
	"fmt"
	"slices"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Mode is the quorum mode.
type Mode string

// The modes.
const (
	// NodeMajority: every node has a vote.
	NodeMajority Mode = "node-majority"
	// NodeAndDiskMajority: every node has a vote, and so has the witness.
	NodeAndDiskMajority Mode = "node-and-disk-majority"
	// NodeAndShareMajority: every node has a vote, and so has a witness on a file system that all nodes
	// mount.
	NodeAndShareMajority Mode = "node-and-share-majority"
	// DiskOnly: only the witness has a vote.
	DiskOnly Mode = "disk-only"
)

// Modes lists the modes.
func Modes() []Mode { return []Mode{NodeMajority, NodeAndDiskMajority, NodeAndShareMajority, DiskOnly} }

// ParseMode parses a mode.
func ParseMode(s string) (Mode, error) {
	if slices.Contains(Modes(), Mode(s)) {
		return Mode(s), nil
	}
	return "", fmt.Errorf("%q is not a quorum mode: use one of %v", s, Modes())
}

// NeedsWitness reports whether the mode has a witness.
func (m Mode) NeedsWitness() bool { return m.OnDisk() || m.OnShare() }

// OnDisk reports whether the mode has a witness on a LUN.
func (m Mode) OnDisk() bool { return m == NodeAndDiskMajority || m == DiskOnly }

// OnShare reports whether the mode has a witness on a share.
func (m Mode) OnShare() bool { return m == NodeAndShareMajority }

// Needed is how many of total votes are a majority.
func Needed(total int) int { return total/2 + 1 }

// Candidate is a LUN that might become the witness.
type Candidate struct {
	ID   string
	Name string
	// Size in bytes.
	Size int64
	// SeenBy counts the nodes that see the LUN.
	SeenBy int
	// Unsuitable is the reason why the LUN cannot be the witness, or empty.
	Unsuitable string
}

// MinWitnessSize is the minimum size of a witness, in bytes: enough for two copies of the database.
const MinWitnessSize = 256 << 20

// Choice is a mode with its witness and the reason for both.
type Choice struct {
	Mode    Mode
	Witness string // a candidate's ID, or empty
	Why     string
	// CodedWhy is Why with its code.
	CodedWhy message.Text
}

// Choose chooses the mode for a number of nodes: Node and Disk Majority with the smallest suitable
// LUN if the number is even, otherwise Node Majority.
func Choose(nodes int, candidates []Candidate) Choice {
	if nodes%2 == 1 {
		whyText := catalog.NoWitnessNeeded.With(nodes)
		return Choice{Mode: NodeMajority, Why: whyText.String(), CodedWhy: whyText}
	}
	best, rejected := PickWitness(nodes, candidates)
	if best == nil {
		why := catalog.NoWitnessLUN.With(nodes)
		if rejected != nil {
			why = message.Concat(why, catalog.ColonReason.With(message.OfError(rejected)))
		}
		return Choice{Mode: NodeMajority, Why: why.String(), CodedWhy: why}
	}
	whyText := catalog.WitnessChosen.With(nodes, best.Name)
	return Choice{
		Mode: NodeAndDiskMajority, Witness: best.ID,
		Why: whyText.String(), CodedWhy: whyText,
	}
}

// PickWitness returns the smallest suitable candidate, or nil with the reasons against each.
func PickWitness(nodes int, candidates []Candidate) (*Candidate, error) {
	var best *Candidate
	var rejected []error
	for _, c := range candidates {
		switch {
		case c.Unsuitable != "":
			rejected = append(rejected, fmt.Errorf("%s: %s", c.Name, c.Unsuitable))
		case c.SeenBy < nodes:
			rejected = append(rejected, fmt.Errorf("%s: only %d of %d nodes see it", c.Name, c.SeenBy, nodes))
		case c.Size < MinWitnessSize:
			rejected = append(rejected, fmt.Errorf("%s: it has %d MiB, but a witness needs %d MiB", c.Name, c.Size>>20, MinWitnessSize>>20))
		case best == nil || c.Size < best.Size || (c.Size == best.Size && c.ID < best.ID):
			best = &c
		}
	}
	if best == nil {
		return nil, errors.Join(rejected...)
	}
	return best, nil
}
