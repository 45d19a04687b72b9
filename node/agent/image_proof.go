package agent

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
	"quorate/node/agent/imageproof"
	"quorate/node/noded/keeperpb"
)

// baselineAttempts is how often a node tries to find out what works on it, before it stops the update.
const baselineAttempts = 10

// beginImageTrial commits the trial with what works on this node now. imageFollower does the rest.
func (a *Agent) beginImageTrial(ctx context.Context, act cluster.RunUpdate) error {
	baseline, err := a.takeBaseline(ctx)
	for attempt := 1; err != nil && attempt < baselineAttempts; attempt++ {
		if err := a.sleep(ctx, imagePoll); err != nil {
			return err
		}
		baseline, err = a.takeBaseline(ctx)
	}
	begun := &pb.UpdateBegun{Id: act.ID, Node: a.ID.NodeID, Run: act.Run, BootId: a.World.Commands.BootID(), Baseline: baseline}
	command := &pb.Command{Kind: &pb.Command_UpdateBegun{UpdateBegun: begun}}
	if err != nil {
		end := &pb.UpdateEnd{Id: act.ID, Node: a.ID.NodeID, Step: pb.UpdateStep_UPDATE_STEP_COMMAND}
		end.Why, end.CodedWhy = messagepb.Split(catalog.BaselineUnknown.With(a.ID.NodeName, message.OfError(err)))
		command.Kind = &pb.Command_UpdateEnd{UpdateEnd: end}
	}
	_, err = a.Propose(ctx, command)
	return err
}

func (a *Agent) takeBaseline(ctx context.Context) (*pb.Baseline, error) {
	if a.World.Images == nil {
		return nil, catalog.NodeHasNoImage.Err(a.ID.NodeName)
	}
	vlans, err := a.World.Images.PassingVLANs(ctx, nil)
	if err != nil {
		return nil, err
	}
	s := a.DB.Clone()
	baseline, err := a.observeForImage(ctx, s)
	if err != nil {
		return nil, err
	}
	baseline.Vlans = vlans
	baseline.Volumes = imageproof.Expected(s, a.ID.NodeID, baseline.Volumes)
	return baseline, nil
}

// observeForImage returns what works on this node, without the VLANs. It fails unless the node has its lease.
func (a *Agent) observeForImage(ctx context.Context, s *pb.State) (*pb.Baseline, error) {
	ctx, cancel := a.withTimeout(ctx, imageCallTimeout)
	defer cancel()
	noded, err := a.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	self := s.Nodes[a.ID.NodeID]
	switch {
	case err != nil:
		return nil, catalog.ProofLacksNoded.Err()
	case self.GetState() != pb.NodeState_NODE_STATE_UP || noded.Msg.NodeEpoch != self.Epoch || !noded.Msg.Lease.GetValid():
		return nil, catalog.ProofLacksLease.Err()
	case self.Facts.GetBootId() != a.World.Commands.BootID():
		return nil, catalog.ProofUnfinished.Err()
	}
	has := imageproof.Observe(s, self, noded.Msg)
	has.Nics, has.Links = a.World.Images.NICs()
	has.KernelPaths = a.World.Images.KernelPaths()
	return has, nil
}

// prove returns what the image on trial lacks, or nothing.
func (f *imageFollower) prove(ctx context.Context, trial *pb.ImageTrial) message.Text {
	if lacks := f.compareWithBaseline(ctx, trial); !lacks.IsZero() {
		f.hasTested = false
		return lacks
	}
	if !f.hasTested {
		f.hasTested = true
		_ = f.annotate(trial.Name, catalog.ProofUnfinished.With()) // replaces a reason that has passed; the proof does not depend on it
	}
	if had := trial.Baseline.GetVlans(); len(had) > 0 {
		has, err := f.host.PassingVLANs(ctx, had)
		if err != nil {
			return message.OfError(err)
		}
		if lacks := imageproof.LacksVLANs(had, has); !lacks.IsZero() {
			return lacks
		}
	}
	if err := f.host.MigrateProbe(ctx); err != nil && !mutant.On("an image is kept without the probe guest") {
		return message.OfError(err)
	}
	return f.compareWithBaseline(ctx, trial) // the tests have taken time
}

func (f *imageFollower) compareWithBaseline(ctx context.Context, trial *pb.ImageTrial) message.Text {
	s := f.DB.Clone()
	has, err := f.observeForImage(ctx, s)
	if err != nil {
		return message.OfError(err)
	}
	return imageproof.Lacks(s, trial.Baseline, has)
}
