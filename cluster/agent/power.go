package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/fence/power"
)

// powerRetry is how long after a failure an agent is asked again to switch a node on.
const powerRetry = 5 * time.Second

// switchOff cuts a dead node's power, proposes the proof, and gives the power back: also where
// there is no quorum to take the proof, for that node may be what is missing. The node may have
// come up again since this was wanted, and is let be then.
//
// If the proof was not taken, it is proposed again without another cut. What ran at that epoch has ended
// for good, and another cut would take the quorum away again.
func (a *Agent) switchOff(ctx context.Context, act cluster.SwitchOff) error {
	if cut, was := a.cuts.Load(act.Node); was && cut.(*pb.FenceProof).Epoch == act.Epoch {
		_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: cut.(*pb.FenceProof)}})
		return err
	}
	p := a.World.Power(act.Switch) // it bounds its agent
	on, err := p.IsOn(ctx)
	if err == nil && on && a.staysOff(act) {
		err = p.Off(ctx)
	}
	switch {
	case err != nil:
		return a.tellPower(ctx, act.Node, act.Epoch, "cannot be switched off", err)
	case !a.staysOff(act): // another has done so meanwhile, and has switched it on again
		return a.switchOn(ctx, cluster.SwitchOn(act))
	}
	proof := &pb.FenceProof{Node: act.Node, Epoch: act.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_POWER_OFF, AtMs: a.wallMS()}}
	_, err = a.Propose(ctx, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: proof}})
	switch {
	case act.Switch.StayOff:
		return err
	case err == nil:
		return a.switchOn(ctx, cluster.SwitchOn(act))
	}
	// The database learns of the power only after the proof: it would wait for a cut that nobody may make.
	if onErr := a.powerOn(ctx, cluster.SwitchOn(act)); onErr != nil {
		return errors.Join(err, onErr)
	}
	a.cuts.Store(act.Node, proof)
	return err
}

func (a *Agent) staysOff(act cluster.SwitchOff) (off bool) {
	a.DB.View(func(s *pb.State) { off = cluster.StaysOff(s, act.Node, act.Epoch) })
	return off
}

// switchOn gives a node that was switched off its power back, and commits that.
func (a *Agent) switchOn(ctx context.Context, act cluster.SwitchOn) error {
	if err := a.powerOn(ctx, act); err != nil {
		return err
	}
	_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerRestored{PowerRestored: &pb.PowerRestored{Node: act.Node, Epoch: act.Epoch}}})
	return err
}

// powerOn tries until the node is on: it may be what the quorum lacks, and then nobody else would.
func (a *Agent) powerOn(ctx context.Context, act cluster.SwitchOn) error {
	for {
		err := a.World.Power(act.Switch).On(ctx)
		if err == nil {
			return nil
		}
		err = a.tellPower(ctx, act.Node, act.Epoch, "cannot be switched on again", err)
		if a.sleep(ctx, powerRetry) != nil {
			return err
		}
	}
}

// tellPower says that an attempt has failed.
func (a *Agent) tellPower(ctx context.Context, node, epoch uint64, what string, err error) error {
	_, perr := a.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerFailed{PowerFailed: &pb.PowerFailed{Node: node, Epoch: epoch, Why: fmt.Sprintf("%s: %v", what, err)}}})
	return errors.Join(err, perr)
}

// SwitchOf is a power switch as its fence agent is called.
func SwitchOf(p *pb.PowerSwitch) power.Switch {
	return power.Switch{Agent: p.GetAgent(), Options: p.GetOptions(), Timeout: time.Duration(p.GetTimeoutMs()) * time.Millisecond}
}
