package api

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
)

// location is where a machine can be changed: in its folder by this node, or by the node that has it.
type location struct {
	volume, folder string
	there          apipbconnect.ClusterServiceClient // nil: this node changes it
	done           func()                            // to be called after there was used
}

// locate finds a machine. One that is not highly available can be changed by every node.
func locate(ctx context.Context, m *member.Member, name string) (at location, err error) {
	var owner uint64
	m.DB.View(func(s *pb.State) { owner, at.volume = s.Groups[name].GetOwner(), s.Groups[name].GetVolume() })
	switch {
	case owner == m.ID.NodeID:
		at.folder = m.HomeOf(name)
	case owner == 0:
		if at.volume, err = m.Find(name, ""); err == nil {
			at.folder = m.Folder(at.volume, name)
		}
	case askedByNode(ctx):
		err = errJustMoved(name)
	default:
		at.there, at.done, err = m.ClusterOf(owner)
	}
	return at, err
}

func errJustMoved(name string) error {
	return connect.NewError(connect.CodeAborted, fmt.Errorf("%s has just moved to another node: run the command again", name))
}
