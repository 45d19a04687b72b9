package api

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/internal/catalog"
	"quorate/node/member"
)

// checkGuestOutput refuses the log of a serial console to a user who may not open that console.
func checkGuestOutput(ctx context.Context, m *member.Member, name string) error {
	caller := access.CallerOf(ctx)
	if !caller.IsUser() || caller.Role.Includes(access.Operator) {
		return nil
	}
	each := tagsOf(ctx, m, name)
	if !m.Agent.Known(name) { // a node keeps the logs by UUID, so a copy has those of its original
		for _, holders := range m.Holders(ctx) {
			if slices.ContainsFunc(holders, func(h member.Holder) bool { return h.Deleted == nil && h.Name == name }) {
				for _, h := range holders {
					each = append(each, h.Tags)
				}
			}
		}
	}
	if len(each) == 0 || slices.ContainsFunc(each, func(tags []string) bool { return !caller.RoleFor(tags).Includes(access.Operator) }) {
		return refuseByTag(connect.CodePermissionDenied, catalog.SerialOutputNeedsOperator.With(name))
	}
	return nil
}
