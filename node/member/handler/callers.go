package handler

import (
	"context"
	"strings"

	"quorate/cluster/access"
	pb "quorate/cluster/clusterpb"
)

// AskedByNode reports whether another node forwarded the request, which must then not be forwarded again.
func AskedByNode(ctx context.Context) bool { return access.CallerOf(ctx).Role == access.Node }

// AskedByRoot reports whether root on a node, or an owner as root, has made a request, here or on the node that forwards it. A node
// vouches only for its own root.
func (joined Membership) AskedByRoot(ctx context.Context) (is bool) {
	caller := access.CallerOf(ctx)
	if caller.Role == access.Node && caller.Owner {
		return true
	}
	node, named := strings.CutPrefix(caller.For, "root@")
	m := joined.Current()
	if caller.Role != access.Node || !named || caller.ForUser || m == nil {
		return caller.Role == access.Root
	}
	m.DB.View(func(s *pb.State) { is = s.Nodes[caller.Node].GetName() == node })
	return is
}
