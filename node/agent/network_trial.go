package agent

import (
	"context"
	"fmt"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/netproof"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// networks changes the networks of this server, and has all nodes test them.
type networks interface {
	netplan.Host
	// Kept returns the plan with which the server boots, and the trial that has brought it.
	Kept() (plan *netplan.Plan, trial string, err error)
	// Probe is netplan.Trial.Probe.
	Probe(context.Context, *netplan.Proof) []*netplan.Report
}

// trialOutcome is how a trial has ended.
type trialOutcome struct {
	trial string
	fault message.Text
}

// changeNetworks does this node's part in a change of the networks.
func (a *Agent) changeNetworks(ctx context.Context, act cluster.RunUpdate) error {
	s := a.DB.Clone()
	u, host := s.Cluster.Update, a.World.Networks
	if u.Id != act.ID {
		return nil
	}
	trial := fmt.Sprintf("%d-%d-%d", u.SinceMs, act.ID, act.Run)
	// The node stays drained until it reports, so it reports nothing while an earlier trial is left.
	if err := host.Undo(ctx, ""); err != nil {
		return err
	}
	kept, keptTrial, err := host.Kept()
	if err != nil {
		return err
	}
	switch {
	case !act.Begun:
		begun := &pb.UpdateBegun{Id: act.ID, Node: a.ID.NodeID, Run: act.Run}
		if _, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateBegun{UpdateBegun: begun}}); err != nil {
			return err
		}
		a.lastTrial = trialOutcome{trial, a.runTrial(ctx, trial, act, kept)}
		return nil // the next pass reports it, as often as a node that was cut off needs
	case keptTrial == trial:
		a.lastTrial = trialOutcome{trial: trial}
	case a.lastTrial.trial == trial:
	case u.Network.Failure != "": // an interrupted return is repeated, under a name that the earlier timer does not undo
		a.lastTrial = trialOutcome{trial, a.runTrial(ctx, fmt.Sprintf("%s-%d", trial, a.World.Clock.WallMS()), act, kept)}
		return nil
	default:
		a.lastTrial = trialOutcome{trial, catalog.TrialInterrupted.With(a.ID.NodeName)}
	}
	ran := &pb.UpdateRan{Id: act.ID, Node: a.ID.NodeID, Run: act.Run}
	ran.Fault, ran.CodedFault = messagepb.Split(a.lastTrial.fault)
	_, err = a.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateRan{UpdateRan: ran}})
	return err
}

// runTrial returns why the node has not kept the plan, or nothing.
func (a *Agent) runTrial(ctx context.Context, id string, act cluster.RunUpdate, kept *netplan.Plan) message.Text {
	s := a.DB.Clone() // the change may have turned back just before the run began
	u, clock := s.Cluster.Update, a.World.Clock
	if u.Id != act.ID {
		return catalog.UpdateAdvanced.With()
	}
	trial := netplan.Trial{
		ID: id, Plan: s.NetworkPlan, Limit: act.Limit, Host: a.World.Networks, Probe: a.World.Networks.Probe, Now: clock.Now,
		Pause: func(ctx context.Context, d time.Duration) error { return clock.Wait(ctx, d, nil, nil) },
		Confirm: func(ctx context.Context) error {
			proved := &pb.UpdateProved{Id: act.ID, Node: a.ID.NodeID, Run: act.Run}
			if _, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_UpdateProved{UpdateProved: proved}}); err != nil {
				return catalog.TrialNotConfirmed.Err(a.ID.NodeName, err)
			}
			return nil
		},
	}
	if u.Network.Failure == "" {
		trial.Plan, trial.Proof = u.Network.Plan, netproof.OfChange(s)
	} else if netplan.SameOn(a.ID.NodeName, kept, s.NetworkPlan) {
		return message.Text{}
	}
	if err := trial.Run(ctx); err != nil {
		return message.OfError(err)
	}
	return message.Text{}
}
