package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
	"quorate/node/member/handler"
)

// location says where a VM can be changed: by this node in the VM's directory, or by the node that owns the
// VM.
type location struct {
	volume, folder string
	there          apipbconnect.ClusterServiceClient // nil if this node makes the change
	done           func()                            // closes the connection to the other node
}

// locate finds a VM. Any node can change a VM that is not highly available.
func locate(ctx context.Context, m *member.Member, name string) (at location, err error) {
	var owner uint64
	m.DB.View(func(s *pb.State) { owner, at.volume = s.Groups[name].GetOwner(), s.Groups[name].GetVolume() })
	switch {
	case owner == m.ID.NodeID:
		at.folder = m.Agent.HomeOf(name)
	case owner == 0:
		if at.volume, err = m.Find(name, ""); err == nil {
			at.folder = m.Agent.Folder(at.volume, name)
		}
	case handler.AskedByNode(ctx):
		err = errJustMoved(name)
	default:
		at.there, at.done, err = m.ClusterOf(owner)
	}
	return at, err
}

func errJustMoved(name string) error {
	return connect.NewError(connect.CodeAborted, catalog.VMMovedRunAgain.Err(name))
}
