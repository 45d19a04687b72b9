package cluster

import (
	"cmp"
	"fmt"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// A shutdown prepares the cluster for the loss of all power. From ShutdownBegin on, no group starts or moves, and the leader saves or
// stops the groups in waves (ShutdownHold). When the nodes have restarted, or the shutdown is cancelled, the groups start again by
// priority. The state is in the database, so a shutdown continues if its caller or the leader fails.

const (
	phaseStopping = pb.ShutdownPhase_SHUTDOWN_PHASE_STOPPING
	phaseDown     = pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN
	phaseHigh     = pb.ShutdownPhase_SHUTDOWN_PHASE_STARTING_HIGH
	phaseEnded    = pb.ShutdownPhase_SHUTDOWN_PHASE_ENDED
)

// shortUptime is how long a node may wait for the others after a restart of noded without a reboot, and still end a shutdown.
const shortUptime = time.Hour

// maxWhyBytes limits the reason of a shutdown.
const maxWhyBytes = 256

func shutdownOf(s *pb.State) *pb.Shutdown { return s.GetCluster().GetShutdown() }

// shuttingDown reports whether groups are being stopped for a shutdown, or are kept off by it.
func shuttingDown(s *pb.State) bool { return shutdownOf(s) != nil && shutdownOf(s).Phase < phaseHigh }

// shutdownHolds returns why a shutdown keeps a group from starting, or an empty string.
func shutdownHolds(s *pb.State, g *pb.Group) message.Text {
	switch x := shutdownOf(s); {
	case x == nil || mutant.On("starts during a shutdown"):
		return message.Text{}
	case x.Phase < phaseHigh:
		return catalog.BecauseShutDown.With()
	case priorityRank(g) > int(x.Phase-phaseHigh):
		return catalog.HigherPrioritiesFirst.With()
	}
	return message.Text{}
}

// refuseInShutdown refuses the operations that would start a process or delay a shutdown.
func refuseInShutdown(s *pb.State, name string, op pb.Operation) *pb.Result {
	if !shuttingDown(s) || !operations[op].refusedInShutdown {
		return nil
	}
	return refuse(pb.Code_CODE_REFUSED, catalog.RefusedInShutdown.With(name, operations[op].participle))
}

func (d *Database) applyShutdown(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_ShutdownBegin:
		return d.shutdownBegin(c, k.ShutdownBegin)
	case *pb.Command_ShutdownHold:
		return d.shutdownHold(c, k.ShutdownHold)
	case *pb.Command_ShutdownAdvance:
		return d.shutdownAdvance(c, k.ShutdownAdvance)
	case *pb.Command_ShutdownNodeBack:
		return d.shutdownNodeBack(c, k.ShutdownNodeBack)
	case *pb.Command_ShutdownCancel:
		return d.shutdownCancel(c, k.ShutdownCancel)
	}
	return nil
}

func (d *Database) shutdownCancel(c *pb.Command, k *pb.ShutdownCancel) *pb.Result {
	switch x := shutdownOf(d.s); {
	case !shuttingDown(d.s):
		return refuse(pb.Code_CODE_REFUSED, catalog.ClusterNotShutDown.With())
	case k.GetByUps() == 0:
		d.restartAfterShutdown(c, catalog.ShutdownCalledOff.With())
	case k.ByUps != x.Id || !x.ByUps:
		return refuse(pb.Code_CODE_STALE, catalog.ShutdownHasEnded.With(k.ByUps))
	default:
		d.restartAfterShutdown(c, catalog.MainsPowerIsBack.With())
	}
	return ok()
}

// shutdownBegin begins a shutdown, or joins the one in progress: every server may request it when its UPS runs low.
func (d *Database) shutdownBegin(c *pb.Command, k *pb.ShutdownBegin) *pb.Result {
	if len(k.Why) > maxWhyBytes || checkOneLine(k.Why) != nil {
		return refuse(pb.Code_CODE_INVALID, catalog.ReasonTooLong.With(fmt.Sprintf("%.40q", k.Why), maxWhyBytes))
	}
	byUPS := k.Ups != ""
	if byUPS && k.Ups != d.s.Ups.GetAddress() {
		return refuse(pb.Code_CODE_STALE, catalog.NoUPS.With())
	}
	if shuttingDown(d.s) {
		if !byUPS { // a shutdown that a user wants must outlast the power failure
			shutdownOf(d.s).Stop = k.Stop
			shutdownOf(d.s).ByUps = false
		}
		return &pb.Result{Number: shutdownOf(d.s).Id}
	}
	d.s.NextControl++
	x := &pb.Shutdown{
		Id: d.s.NextControl, Stop: k.Stop, Why: k.Why, SinceMs: c.AtMs, Awaited: map[uint64]string{}, Waves: uint32(len(shutdownWaves(d.s))),
		ByUps: byUPS,
	}
	for id, n := range d.s.Nodes {
		if d.up(id) {
			x.Awaited[id] = n.Facts.GetBootId()
		}
	}
	if FormatOf(d.s) >= clockFormat {
		x.Epochs = map[uint64]uint64{}
		for id := range x.Awaited {
			x.Epochs[id] = d.s.Nodes[id].Epoch
		}
	}
	d.s.Cluster.Shutdown = x
	d.event(c, d.s.Cluster.Name, catalog.ClusterShutdownBegun.With(withReason(message.Plain(k.Why))))
	for _, g := range d.groupsMatching(func(g *pb.Group) bool { return g.Type != TypeCluster }) {
		d.cancelStorageMove(c, g, catalog.BecauseShutDown.With())
		switch {
		case g.Saving.GetTo() != 0:
			d.cancelSave(c, g, catalog.BecauseShutDown.With())
		case g.Migration.GetBegun():
			g.Migration.Cancel = true
		case g.Migration != nil:
			d.endMigration(c, g, Info, catalog.BecauseShutDown.With())
		}
	}
	return &pb.Result{Number: x.Id}
}

func (d *Database) refuseStaleShutdown(id uint64) *pb.Result {
	if x := shutdownOf(d.s); x == nil || x.Id != id {
		return refuse(pb.Code_CODE_STALE, catalog.ShutdownHasEnded.With(id))
	}
	return nil
}

// shutdownHold saves or stops one group.
func (d *Database) shutdownHold(c *pb.Command, k *pb.ShutdownHold) *pb.Result {
	g := d.s.Groups[k.Group]
	switch {
	case d.refuseStaleShutdown(k.Id) != nil || !shuttingDown(d.s):
		return refuse(pb.Code_CODE_STALE, catalog.ShutdownHasEnded.With(k.Id))
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Group))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case g.Epoch != k.Epoch:
		return stale(catalog.NamedGroup.With(g.Name), g.Epoch, k.Epoch)
	case g.Desire != pb.Desire_DESIRE_STARTED || g.Saving != nil || g.Saved.GetTo() != 0:
		return refuse(pb.Code_CODE_STALE, catalog.AlreadyStoppingOrSaving.With(g.Name))
	}
	if k.Save {
		if res := d.refuseSave(g); res != nil {
			return res
		}
		d.beginSave(c, g, 0)
	} else {
		if res := d.admit(c, g.Name, opStop); res != nil {
			return res
		}
		g.Desire = pb.Desire_DESIRE_STOPPED
		g.HardStop = false
		g.StopTimeoutMs = 0
		g.Restarts = 0
		g.NotBeforeMs = 0
		d.event(c, g.Name, catalog.GroupWantedStoppedForShutdown.With(g.Name))
	}
	g.HeldByShutdown = true
	return ok()
}

func (d *Database) shutdownAdvance(c *pb.Command, k *pb.ShutdownAdvance) *pb.Result {
	if res := d.refuseStaleShutdown(k.Id); res != nil {
		return res
	}
	switch x := shutdownOf(d.s); {
	case k.Phase <= x.Phase, k.Phase > phaseHigh && x.Phase < phaseHigh:
		return refuse(pb.Code_CODE_STALE, catalog.ShutdownInOtherPhase.With(k.Id))
	case k.Phase == phaseDown:
		if running := RunningInShutdown(d.s); len(running) > 0 {
			return refuse(pb.Code_CODE_STALE, catalog.StillRuns.With(someNames(running)))
		}
		x.Phase, x.TookMs = phaseDown, max(c.AtMs-x.SinceMs, 1)
		// A drain with a deadline stops the VMs that it cannot save at this rate, so two clocks that differ must not set it.
		if plausible := c.AtMs >= x.SinceMs && !inFuture(c.AtMs, x.SinceMs); plausible || FormatOf(d.s) < clockFormat {
			d.s.Cluster.SaveRate = cmp.Or(measuredSaveRate(d.s), d.s.Cluster.SaveRate)
		}
		d.event(c, d.s.Cluster.Name, catalog.ClusterShutdownDone.With(seconds(time.Duration(x.TookMs)*time.Millisecond)))
	case k.Phase == phaseHigh:
		d.restartAfterShutdown(c, catalog.ServersHaveRestarted.With())
	case k.Phase >= phaseEnded:
		d.s.Cluster.Shutdown = nil
	default:
		x.Phase = k.Phase
	}
	return ok()
}

// shutdownNodeBack also ends the drain for the node's own shutdown. If all nodes lose their power at once, none gets a new epoch, by
// which the leader would recognize the restart.
func (d *Database) shutdownNodeBack(c *pb.Command, k *pb.ShutdownNodeBack) *pb.Result {
	if res := d.refuseStaleShutdown(k.Id); res != nil {
		return res
	}
	x := shutdownOf(d.s)
	delete(x.Awaited, k.Node)
	x.AnyBack = true
	if d.s.Nodes[k.Node].GetDrain().GetShutdown() {
		return d.nodeResume(c, &pb.NodeResume{Node: k.Node, Failback: true})
	}
	return ok()
}

// restartAfterShutdown requests the start of the groups that the shutdown has saved or stopped.
func (d *Database) restartAfterShutdown(c *pb.Command, why message.Text) {
	shutdownOf(d.s).Phase = phaseHigh
	d.event(c, d.s.Cluster.Name, catalog.ClusterShutdownEnded.With(why))
	for _, g := range d.groupsMatching(func(g *pb.Group) bool { return g.HeldByShutdown }) {
		g.HeldByShutdown = false
		d.cancelSave(c, g, why)
		if v := d.s.Volumes[ClosedVolume(d.s, g)]; v != nil {
			d.event(c, g.Name, catalog.GroupNotStartedMaintenance.With(g.Name, v.Name))
			continue
		}
		d.recordStart(g)
		d.allowStart(g)
		g.Desire = pb.Desire_DESIRE_STARTED
	}
}

// reportPowerOn reports that this node has restarted since the shutdown began. The start time of noded counts too: without noded,
// a node runs nothing, as after a reboot. That time is compared with another node's clock, so something else must confirm it: a new
// epoch, or a short uptime of noded. No node gets a new epoch if all restart at once.
func reportPowerOn(s *pb.State, l Local) []Action {
	x := shutdownOf(s)
	boot, awaited := x.GetAwaited()[l.Node]
	if !awaited || !shuttingDown(s) || !l.Lease {
		return nil
	}
	epoch, known := x.Epochs[l.Node]
	uptime := time.Duration(l.WallMS-l.KeeperStartedMS) * time.Millisecond
	nodedRestarted := l.KeeperStartedMS > x.SinceMs && (!known || l.KeeperEpoch != epoch || uptime < shortUptime)
	if !nodedRestarted && (boot == "" || l.BootID == "" || l.BootID == boot) {
		return nil
	}
	back := &pb.ShutdownNodeBack{Id: x.Id, Node: l.Node}
	return []Action{Report{What: "power-on", Command: &pb.Command{Kind: &pb.Command_ShutdownNodeBack{ShutdownNodeBack: back}}}}
}
