package cluster

import (
	"fmt"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/imageplan"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// An image update is an update whose command is the trial of a system image: the node writes it, boots it once, and keeps it only after
// UpdateProved. It differs from other updates in two ways:
//
//   - The trial is recorded in the node, and outlives a stop or a cancellation. Only the node knows which image it will boot next, so it
//     stays drained until it reports that.
//   - A node at which the update stops has a proved image again, so it gets its VMs back when it is healthy.

// changesImages reports whether an image update is in progress, or has stopped.
func changesImages(s *pb.State) bool { return imageplan.Unfinished(s) != nil }

// nodeInImageTrial returns the node that is trying an image, or nil. There is at most one.
func nodeInImageTrial(s *pb.State) *pb.Node {
	for _, n := range SortedNodes(s) {
		if n.ImageTrial != nil {
			return n
		}
	}
	return nil
}

// mayTryImage reports whether a node is in a trial or about to begin one, so that it must stay drained.
func mayTryImage(s *pb.State, n *pb.Node) bool {
	isDue := changesImages(s) && updatedNow(s, n.Id).GetStep() == pb.UpdateStep_UPDATE_STEP_COMMAND
	return isDue || n.ImageTrial != nil && !mutant.On("a trial ends with its update")
}

func endDrainUnlessInTrial(n *pb.Node) {
	if n.ImageTrial == nil {
		n.Drain = nil
	}
}

// isBackFromImageUpdate reports whether a node that an image update has left drained can get its VMs back.
func isBackFromImageUpdate(s *pb.State, n *pb.Node) bool {
	isStopping := ShutsDown(n) && n.Drain.BootId == n.Facts.GetBootId() || shuttingDown(s)
	return n.Drain.GetUntilHealthy() && !mayTryImage(s, n) && !isStopping && unhealthyReason(s, n).IsZero()
}

// adoptImage makes a new update an image update, or refuses it.
func (d *Database) adoptImage(u *pb.Update, change *pb.ImageChange) *pb.Result {
	u.Image = change
	if err := imageplan.Check(d.s, u); err != nil {
		return refuse(pb.Code_CODE_REFUSED, message.OfError(err))
	}
	for _, at := range u.Nodes {
		if imageplan.Runs(d.s.Nodes[at.Node], change.Target) {
			at.Step = pb.UpdateStep_UPDATE_STEP_SKIPPED
		}
	}
	return nil
}

func (d *Database) beginImageTrial(c *pb.Command, k *pb.UpdateBegun) {
	u, n := d.s.Cluster.Update, d.s.Nodes[k.Node]
	n.ImageTrial = &pb.ImageTrial{
		Update: k.Id, Run: k.Run, Name: fmt.Sprintf("%d-%d-%d", u.SinceMs, k.Id, k.Run), BootId: k.BootId, Baseline: k.Baseline,
	}
	d.event(c, n.Name, catalog.ImageTrialBegun.With(n.Name, u.Image.Target.Version))
}

func imageProved(n *pb.Node, k *pb.UpdateProved) *pb.Result {
	if n.ImageTrial.Abandoned {
		return refuse(pb.Code_CODE_STALE, catalog.ImageTrialAbandoned.With())
	}
	if why := absenceReason(n); !why.IsZero() {
		return refuse(pb.Code_CODE_REFUSED, why)
	}
	n.ImageTrial.Lacks, n.ImageTrial.CodedLacks = k.Lacks, k.CodedLacks
	return ok()
}

// abandonImage lets go of the current node of an image update that is about to stop or to be cancelled.
func (d *Database) abandonImage() {
	u := d.s.Cluster.Update
	at := updateAt(u)
	n := d.s.Nodes[at.GetNode()]
	if u.Image == nil || u.State != pb.UpdateState_UPDATE_STATE_GOES_ON || n == nil {
		return
	}
	if n.ImageTrial != nil {
		n.ImageTrial.Abandoned = true
	}
	isDrainedByUpdate := !at.Kept && at.Step >= pb.UpdateStep_UPDATE_STEP_DRAIN && at.Step <= pb.UpdateStep_UPDATE_STEP_WELL
	if isDrainedByUpdate && draining(n) {
		n.Drain.UntilHealthy = true
	}
}

// endImageTrial records that a node has kept the image, or runs its old one. The update may have left the node meanwhile.
func (d *Database) endImageTrial(c *pb.Command, k *pb.UpdateRan) {
	u, n := d.s.Cluster.Update, d.s.Nodes[k.Node]
	wasAbandoned := n.ImageTrial.Abandoned
	n.ImageTrial = nil
	at := updateAt(u)
	isCurrent := changesImages(d.s) && at.GetNode() == n.Id
	if isCurrent {
		at.Begun = false
	}
	if k.Fault == "" {
		d.event(c, n.Name, catalog.ImageKept.With(n.Name, u.GetImage().GetTarget().GetVersion()))
		if isCurrent {
			d.updateTo(c, at, pb.UpdateStep_UPDATE_STEP_WELL)
		}
		return
	}
	why := catalog.ImageNotKept.With(n.Name, k.CodedFault.Text(k.Fault))
	if isCurrent && !wasAbandoned {
		d.updateStops(c, why)
		return
	}
	d.event(c, n.Name, catalog.ImageTrialEnded.With(why))
	if isCurrent { // the update has stopped already, or was resumed in order to try again
		d.updateTo(c, at, pb.UpdateStep_UPDATE_STEP_WAITS)
	}
}

func imageTrialWaits(n *pb.Node) message.Text {
	switch trial := n.ImageTrial; {
	case trial.Abandoned:
		return catalog.NodeTriesImage.With(n.Name)
	case n.State != pb.NodeState_NODE_STATE_UP:
		return catalog.ImageBeingBooted.With(n.Name)
	case n.Facts.GetBootId() == trial.BootId:
		return catalog.ImageBeingWritten.With(n.Name)
	default:
		return catalog.ImageBeingProved.With(n.Name, withReason(trial.CodedLacks.Text(trial.Lacks)))
	}
}
