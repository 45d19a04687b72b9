package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// InterruptsAttachment names the operation that waits until a VM's attached disks are gone, or returns an empty text. The holder
// of the claim watches it.
func InterruptsAttachment(s *pb.State, name string) message.Text {
	for _, a := range activities(s, name) {
		if !a.idle && OverlapOf(opAttach, a.op) == Interrupts {
			return a.title()
		}
	}
	return message.Text{}
}

// hasAttachment keeps the cluster's own migrations from taking the disks away from their user.
func hasAttachment(s *pb.State, g *pb.Group) bool {
	for _, t := range s.Claims {
		if t.Operation == opAttach && t.Machine == g.Name {
			return true
		}
	}
	return false
}
