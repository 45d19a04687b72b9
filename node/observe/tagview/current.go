package tagview

import (
	"context"

	"quorate/cluster/access"
	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
	"quorate/node/member/handler"
)

// OfCaller returns the caller's view of the database, or nil if the caller sees everything.
func OfCaller(ctx context.Context, joined handler.Membership) *View {
	caller := access.CallerOf(ctx)
	if caller.Role != access.TagUser {
		return nil
	}
	return Current(joined.Current(), caller)
}

// Current returns a caller's view of this node's replica. The view shows no VM if m is nil.
func Current(m *member.Member, caller access.Caller) (v *View) {
	if m == nil {
		return Of(&pb.State{}, caller)
	}
	m.DB.View(func(s *pb.State) { v = Of(s, caller) })
	return v
}
