package vms

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/resources"
)

// awaitResource waits until a resource that is about to start is running.
func awaitResource(ctx context.Context, m *member.Member, group, name string) error {
	var epoch uint64
	limit := member.RoleWait
	m.DB.View(func(s *pb.State) {
		g := s.Groups[group]
		epoch = g.GetEpoch()
		if r := member.ResourceOf(g, name); r != nil { // the VM's start may take longer than usual
			limit += max(0, cluster.TimeoutOf(r)-cluster.ResourceTimeout)
		}
	})
	var fault message.Text
	err := m.Until(ctx, limit, name+" of "+group+" runs", func(s *pb.State) (bool, error) {
		fault = statusOf(s.Groups[group], name).GetCodedFault().Text(statusOf(s.Groups[group], name).GetFault())
		return resourceRuns(s, group, name, epoch, time.Now())
	})
	if !fault.IsZero() && connect.CodeOf(err) == connect.CodeDeadlineExceeded {
		return connect.NewError(connect.CodeDeadlineExceeded, catalog.ResourceNotRunning.Err(name, group, limit, fault))
	}
	return err
}

// resourceRuns reports whether a resource is running. An error means that it will not start, judging by the
// status since the given group epoch.
func resourceRuns(s *pb.State, group, name string, epoch uint64, now time.Time) (bool, error) {
	g := s.Groups[group]
	r, st := member.ResourceOf(g, name), statusOf(g, name)
	switch {
	case r == nil:
		return false, rpcerr.NotFound(catalog.ResourceRemovedMeanwhile.Err(name, group))
	case g.Desire != pb.Desire_DESIRE_STARTED:
		return false, connect.NewError(connect.CodeAborted, catalog.GroupStoppedMeanwhile.Err(group, name))
	case g.Status.GetEpoch() < epoch:
		return false, nil
	case isExhausted(r, st, now):
		return false, catalog.ResourceFailedOnNode.Err(name, group, cluster.NodeName(s, g.Status.Node), st.CodedFault.Text(st.Fault))
	}
	if lacks := failedDependency(g, r, now); !lacks.IsZero() {
		return false, catalog.ResourceWaitsFor.Err(name, group, lacks)
	}
	return g.Status.Epoch == g.Epoch && st.GetState() == string(resources.Online), nil
}

// failedDependency names a dependency of a resource that has failed permanently. It returns "" if all
// dependencies can still be met.
func failedDependency(g *pb.Group, r *pb.Resource, now time.Time) message.Text {
	for _, any := range r.Needs {
		if !slices.ContainsFunc(any.Resources, func(name string) bool {
			need := member.ResourceOf(g, name)
			return need != nil && !isExhausted(need, statusOf(g, name), now) && failedDependency(g, need, now).IsZero()
		}) {
			return catalog.WhichHasFailed.With(message.ListOf(any.Resources, " or "))
		}
	}
	return message.Text{}
}

// isExhausted reports whether a resource has exceeded its restart limit.
func isExhausted(r *pb.Resource, st *pb.ResourceStatus, now time.Time) bool {
	as, failures := cluster.ResourceOf(r), 0
	for _, at := range st.GetFailedMs() {
		if now.Sub(time.UnixMilli(at)) < as.Period {
			failures++
		}
	}
	return failures > as.Restarts
}

// statusOf returns the status of a group's resource, or nil.
func statusOf(g *pb.Group, name string) *pb.ResourceStatus {
	for _, st := range g.GetStatus().GetResources() {
		if st.Name == name {
			return st
		}
	}
	return nil
}

// aboutToStart reports whether a resource is about to start because it was added or may restart again. before
// is the resource before the change, or nil if it is new.
func aboutToStart(g *pb.Group, before *pb.Resource, name string, now time.Time) bool {
	if g.GetDesire() != pb.Desire_DESIRE_STARTED || g.Status.GetEpoch() != g.Epoch {
		return false
	}
	switch g.Status.State {
	case pb.GroupState_GROUP_STATE_ONLINE, pb.GroupState_GROUP_STATE_STARTING, pb.GroupState_GROUP_STATE_PAUSED:
	default:
		return false
	}
	after := member.ResourceOf(g, name)
	return before == nil || after != nil && isExhausted(before, statusOf(g, name), now) && !isExhausted(after, statusOf(g, name), now)
}
