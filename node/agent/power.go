package agent

import (
	"context"
	"errors"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/power"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
)

// powerRetry is the delay before a fence agent is asked again to power a node on.
const powerRetry = 5 * time.Second

// lateWriteLimit is how long after a power cut a write of the node is assumed to be able to land. No standard bounds that. It is the
// time after which Linux gives a disk's command up (SD_TIMEOUT in drivers/scsi/sd.h).
const lateWriteLimit = 30 * time.Second

// switchOff powers a dead node off, proposes the fence proof, and powers the node on again. It does the last
// step even without a quorum to commit the proof, because the quorum may need that node. A node that has come
// up again since the action was decided is left alone.
//
// An uncommitted proof is proposed again without another power cycle: everything of that epoch has stopped
// for good, and another power-off would break the quorum again.
func (a *Agent) switchOff(ctx context.Context, act cluster.SwitchOff) error {
	if cut, was := a.cuts.Load(act.Node); was && cut.(*pb.FenceProof).Epoch == act.Epoch {
		_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: cut.(*pb.FenceProof)}})
		return err
	}
	p := a.World.Power(act.Switch) // the switch enforces the fence agent's timeout
	on, err := p.IsOn(ctx)
	if err == nil && on && a.staysOff(act) {
		err = p.Off(ctx)
	}
	switch {
	case err != nil:
		return a.reportPowerFailure(ctx, act.Node, act.Epoch, catalog.PowerOffFailed.With(), err)
	case !a.staysOff(act): // another node has already power-cycled the node
		return a.switchOn(ctx, cluster.SwitchOn(act))
	}
	proof := &pb.FenceProof{Node: act.Node, Epoch: act.Epoch, Proof: &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_POWER_OFF, AtMs: a.wallMS()}}
	if err := a.awaitLateWrites(ctx, act); err != nil {
		return err
	}
	_, err = a.Propose(ctx, &pb.Command{Kind: &pb.Command_FenceProof{FenceProof: proof}})
	switch {
	case act.Switch.StayOff:
		return err
	case err == nil:
		return a.switchOn(ctx, cluster.SwitchOn(act))
	}
	// The power-on is committed only after the proof. Otherwise the database would wait for a power-off that
	// no node may perform.
	if onErr := a.powerOn(ctx, cluster.SwitchOn(act)); onErr != nil {
		return errors.Join(err, onErr)
	}
	a.cuts.Store(act.Node, proof)
	return err
}

// awaitLateWrites waits until no write of a node that is off can land: a power cut does not recall what the SAN has received. The
// removal of the node's keys ends those writes. Only where that fails does lateWriteLimit have to pass.
func (a *Agent) awaitLateWrites(ctx context.Context, act cluster.SwitchOff) error {
	a.switchedOff.Store(act.Node, act.Epoch)
	defer a.switchedOff.Delete(act.Node)
	a.Poke()
	limited, cancel := a.withTimeout(ctx, lateWriteLimit)
	defer cancel()
	for {
		next := a.DB.Next()
		var mayLand bool
		a.DB.View(func(s *pb.State) {
			mayLand = cluster.StaysOff(s, act.Node, act.Epoch) && !cluster.CannotWrite(s.Nodes[act.Node].Fence)
		})
		if !mayLand || mutant.On("power cut ends every write") || a.waitClosed(limited, next) != nil {
			return ctx.Err()
		}
	}
}

func (a *Agent) switchedOffNodes() map[uint64]uint64 {
	epochs := map[uint64]uint64{}
	for node, epoch := range a.switchedOff.Range {
		epochs[node.(uint64)] = epoch.(uint64)
	}
	return epochs
}

func (a *Agent) staysOff(act cluster.SwitchOff) (off bool) {
	a.DB.View(func(s *pb.State) { off = cluster.StaysOff(s, act.Node, act.Epoch) })
	return off
}

// switchOn powers a fenced node on again, and commits that.
func (a *Agent) switchOn(ctx context.Context, act cluster.SwitchOn) error {
	if err := a.powerOn(ctx, act); err != nil {
		return err
	}
	_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_PowerRestored{PowerRestored: &pb.PowerRestored{Node: act.Node, Epoch: act.Epoch}}})
	return err
}

// powerOn retries until the node is on. The quorum may depend on that node, and then no other node would try.
func (a *Agent) powerOn(ctx context.Context, act cluster.SwitchOn) error {
	for {
		err := a.World.Power(act.Switch).On(ctx)
		if err == nil {
			return nil
		}
		err = a.reportPowerFailure(ctx, act.Node, act.Epoch, catalog.PowerOnFailed.With(), err)
		if a.sleep(ctx, powerRetry) != nil {
			return err
		}
	}
}

// reportPowerFailure commits that an attempt to switch a node's power has failed.
func (a *Agent) reportPowerFailure(ctx context.Context, node, epoch uint64, what message.Text, err error) error {
	why := catalog.WithCause.With(what, message.OfError(err))
	_, perr := a.Propose(ctx, &pb.Command{
		Kind: &pb.Command_PowerFailed{PowerFailed: &pb.PowerFailed{Node: node, Epoch: epoch, Why: why.String(), CodedWhy: messagepb.Of(why)}},
	})
	return errors.Join(err, perr)
}

// SwitchOf converts a stored power switch into the parameters for its fence agent.
func SwitchOf(p *pb.PowerSwitch) power.Switch {
	return power.Switch{Agent: p.GetAgent(), Options: p.GetOptions(), Timeout: time.Duration(p.GetTimeoutMs()) * time.Millisecond}
}
