package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
	"quorate/node/noded/keeperpb"
)

// outage is what the agent remembers about the times without a lease.
type outage struct {
	// survey is the result of the latest survey.
	survey atomic.Pointer[cluster.Survey]
	// The fields below belong to the reconcile loop. lapse and heldMS describe the latest hold after which the VMs were woken.
	lapse  uint64
	heldMS int64
}

// localOutage converts the status of noded.
func localOutage(st *keeperpb.StatusResponse) cluster.LocalOutage {
	return cluster.LocalOutage{
		LeaseSlot: st.LeaseSlot, Holding: st.Holding, GroupsStopped: st.GroupsStopped, Lapse: st.Lapse.GetId(), ShutdownAsked: st.ShutdownAsked,
	}
}

// wakeAfterHold announces the VMs that continue after a hold, since the switches may have restarted, and has their clocks set.
func (a *Agent) wakeAfterHold(st *keeperpb.StatusResponse) {
	lapse, o := st.Lapse, &a.outage
	if st.Holding || lapse.GetHeldMs() == 0 || lapse.Id == o.lapse && lapse.HeldMs == o.heldMS {
		return
	}
	o.lapse, o.heldMS = lapse.Id, lapse.HeldMs
	a.guests.retain(nil) // what was measured during the hold says nothing about the guests
	for _, name := range lapse.HeldMachines {
		mc := a.Machine(name)
		var runsHere bool
		a.DB.View(func(s *pb.State) { runsHere = runsOn(s.Groups[name], a.ID.NodeID) })
		if mc != nil {
			a.guests.markClockLate(mc)
		}
		if runsHere {
			a.spawn(func() { a.announce(name) })
		}
	}
}

// resumeGroups lets noded run services and addresses again.
func (a *Agent) resumeGroups(ctx context.Context, act cluster.ResumeGroups) error {
	return a.callWithTimeout(ctx, AttachTimeout, func(ctx context.Context) error {
		if err := a.Barrier(ctx); err != nil {
			return err
		}
		a.Roles.forget()
		if err := a.starting.wait(ctx, a.waitClosed); err != nil {
			return err
		}
		_, err := a.Keeper.ResumeGroups(ctx, connect.NewRequest(&keeperpb.ResumeGroupsRequest{Lapse: act.Lapse}))
		return err
	})
}

// shutDownGuest asks a guest to shut down until its process has ended, by itself or by the fence.
func (a *Agent) shutDownGuest(ctx context.Context, name string) error {
	mc := a.Machine(name)
	if mc == nil {
		return nil
	}
	asker := shutdownAsker{a: a, mc: mc}
	for ctx.Err() == nil {
		if err := asker.askIfDue(ctx); errors.Is(err, errGuestDead) || a.awaitExit(ctx, mc, asker.untilDue(), nil) {
			return mc.Kill(ctx) // Kill cleans up after the process
		}
	}
	return context.Cause(ctx)
}

// revokeLease ends a lost node's lease from a directory volume, and proposes the proof.
func (a *Agent) revokeLease(ctx context.Context, act cluster.RevokeLease) error {
	return a.callWithTimeout(ctx, fenceTimeout, func(ctx context.Context) error {
		if err := a.revoke(ctx, act.Volume, act.Node, act.Epoch); err != nil {
			return err
		}
		_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: &pb.FenceProof{
			Node: act.Node, Epoch: act.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_LEASE_REVOKED, Disk: act.Volume, AtMs: a.wallMS()},
		}}})
		return err
	})
}

func (a *Agent) revoke(ctx context.Context, volume string, node, epoch uint64) error {
	if mutant.On("lease from the storage not revoked") {
		return nil
	}
	_, err := a.Keeper.RevokeLease(ctx, connect.NewRequest(&keeperpb.RevokeLeaseRequest{Volume: volume, Node: node, NodeEpoch: epoch}))
	return err
}

// LatestSurvey returns the result of the latest survey, for the controller.
func (a *Agent) LatestSurvey() cluster.Survey {
	if s := a.outage.survey.Load(); s != nil {
		return *s
	}
	return cluster.Survey{}
}

// BeginSurvey starts the survey that the controller has asked for, unless one is in progress.
func (a *Agent) BeginSurvey(nodes []cluster.SurveyedNode) {
	const lane = "survey"
	if !a.Busy.Begin(lane) {
		return
	}
	a.spawn(func() {
		defer a.Busy.End(lane)
		a.outage.survey.Store(new(a.survey(nodes)))
	})
}

// survey asks noded for the heartbeats of nodes. If noded does not respond, nothing has been read.
func (a *Agent) survey(nodes []cluster.SurveyedNode) cluster.Survey {
	s := cluster.Survey{Began: a.now(), Nodes: nodes, Heartbeats: map[uint64]cluster.Heartbeat{}}
	request := &keeperpb.SurveyRequest{}
	for _, n := range nodes {
		request.Nodes = append(request.Nodes, &keeperpb.SilentNode{
			Node: n.Node, NodeEpoch: n.Epoch, LeaseSlot: n.Slot, AskShutdown: n.AskShutdown,
		})
	}
	ctx, cancel := a.withTimeout(a.Ctx, KeeperTimeout)
	defer cancel()
	res, err := a.Keeper.Survey(ctx, connect.NewRequest(request))
	if err != nil {
		return s
	}
	s.Read = res.Msg.Read
	for _, h := range res.Msg.Heartbeats {
		s.Heartbeats[h.Node] = cluster.Heartbeat{Counter: h.Counter, NoCarrier: h.NoCarrier, Holding: h.Holding, Empty: h.Empty}
	}
	if l := res.Msg.Lapse; l != nil {
		s.LapseEnded, s.Blackout = a.now().Add(time.Duration(l.LengthMs-l.BeganMsAgo)*time.Millisecond), l.Blackout
	}
	return s
}
