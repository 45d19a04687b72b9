package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A drill is a claim of another node than the one that it tests. The end of that claim gives the node back, so that no crash can leave it
// reserved.

// The results of a drill. DrillPassed and DrillFailed are also those of a line.
const (
	DrillRunning     = "running"
	DrillPassed      = "passed"
	DrillFailed      = "failed"
	DrillCancelled   = "cancelled"
	DrillInterrupted = "interrupted"
)

const (
	keptDrills       = 12
	minDrillInterval = 24 * time.Hour
)

// LastDrill returns the latest drill, which may be in progress, or nil.
func LastDrill(s *pb.State) *pb.Drill {
	if len(s.Drills) == 0 {
		return nil
	}
	return s.Drills[len(s.Drills)-1]
}

// isSetAside reports whether a node takes no VMs, volumes or addresses on purpose.
func isSetAside(n *pb.Node) bool { return draining(n) || n.GetInDrill() }

// DrillVolume returns a shared volume that every node reaches directly, or an empty string.
func DrillVolume(s *pb.State) string {
	found := ""
	for name, v := range s.Volumes {
		if IsLocal(v) || wantsClosed(v) {
			continue
		}
		for id := range s.Nodes {
			if v.Status[id].GetState() != "direct" {
				return "" // the VMs of that volume have less than one node to spare
			}
		}
		if !v.Full && (found == "" || name < found) {
			found = name
		}
	}
	return found
}

// DrillObstacle returns why the cluster might not survive the loss of a node unharmed. The caller checks the votes.
func DrillObstacle(s *pb.State, node uint64, now time.Time) message.Text {
	if len(s.Nodes) < 2 {
		return catalog.DrillNeedsNodes.With()
	}
	if why := othersUnready(s, 0); !why.IsZero() {
		return why
	}
	if DrillVolume(s) == "" {
		return catalog.DrillNeedsVolume.With()
	}
	if s.Nodes[node].GetPower().GetStayOff() {
		return catalog.DrillLeavesOff.With()
	}
	for _, t := range s.Claims {
		if t.Node == node || t.Operation == opDrill && LastDrill(s).GetTask() == t.Id {
			return catalog.DrillEndsTask.With(TaskTitle(t))
		}
	}
	for _, l := range DrainPlan(s, node, now) {
		if l.How == LeaveNot {
			return catalog.DrillStrands.With(l.Name, l.CodedWhy)
		}
	}
	return message.Text{}
}

// othersUnready returns what keeps the nodes, except one, from carrying the cluster.
func othersUnready(s *pb.State, except uint64) message.Text {
	if u := s.Cluster.GetUpdate(); disarmed(s) != nil || shuttingDown(s) || u != nil && u.State == pb.UpdateState_UPDATE_STATE_GOES_ON {
		return catalog.DrillNeedsCalm.With()
	}
	for _, n := range SortedNodes(s) {
		if n.Id != except && (!accepting(n) || quarantined(n) || n.Unmonitored) {
			return catalog.DrillNeedsAll.With(n.Name)
		}
	}
	return message.Text{}
}

// FaultObstacle returns why a node must not be given a fault now. It is asked before each one.
func FaultObstacle(s *pb.State, node uint64) message.Text {
	if !s.Nodes[node].GetInDrill() {
		return catalog.DrillIsOver.With()
	}
	for _, g := range s.Groups {
		if !g.IsProbe && g.Type != TypeCluster && (g.Owner == node && mayHaveProcess(g) || g.Migration.GetTo() == node) {
			return catalog.DrillStrands.With(g.Name, catalog.InState.With(GroupStateOf(g.Status.GetState())))
		}
	}
	if DrillVolume(s) == "" {
		return catalog.DrillNeedsVolume.With()
	}
	return othersUnready(s, node)
}

// NextToDrill returns the node whose last drill is the oldest.
func NextToDrill(s *pb.State) *pb.Node {
	began := map[string]int64{}
	for _, drill := range s.Drills {
		began[drill.Node] = drill.BeganMs
	}
	return slices.MinFunc(SortedNodes(s), func(a, b *pb.Node) int { return cmp.Compare(began[a.Name], began[b.Name]) })
}

func (d *Database) applyDrill(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_DrillNote:
		return d.drillNote(c, k.DrillNote)
	case *pb.Command_DrillSchedule:
		return d.scheduleDrills(c, k.DrillSchedule)
	}
	return nil
}

func (d *Database) scheduleDrills(c *pb.Command, k *pb.DrillSchedule) *pb.Result {
	if k.EveryMs != 0 && k.EveryMs < minDrillInterval.Milliseconds() {
		return refuse(pb.Code_CODE_INVALID, catalog.DrillTooOften.With())
	}
	if k.EveryMs != d.s.DrillSchedule.GetEveryMs() {
		d.event(c, "", catalog.DrillScheduled.With())
	}
	d.s.DrillSchedule = nil
	if k.EveryMs != 0 {
		d.s.DrillSchedule = &pb.DrillSchedule{EveryMs: k.EveryMs, NextMs: cmp.Or(k.NextMs, c.AtMs+k.EveryMs)}
	}
	return ok()
}

func (d *Database) drillNote(c *pb.Command, k *pb.DrillNote) *pb.Result {
	if k.BeginOn != 0 {
		return d.drillBegin(c, k)
	}
	at := slices.IndexFunc(d.s.Drills, func(drill *pb.Drill) bool { return drill.Task == k.Task })
	if at >= 0 && k.ProbeDeleted {
		d.s.Drills[at].Probe = ""
		return ok()
	}
	if at < 0 || d.s.Drills[at].Result != DrillRunning {
		return refuse(pb.Code_CODE_REFUSED, catalog.DrillIsOver.With())
	}
	drill := d.s.Drills[at]
	if k.Reserve {
		n, g := d.drilledNode(drill), d.s.Groups[drill.Probe]
		if !drained(n) || g == nil {
			return refuse(pb.Code_CODE_REFUSED, catalog.NodeNotDrained.With(drill.Node))
		}
		drill.Drain, n.Drain, n.InDrill, g.IsProbe = n.Drain, nil, true, true
	}
	drill.Lines = append(drill.Lines, k.Lines...)
	return ok()
}

func (d *Database) drilledNode(drill *pb.Drill) *pb.Node {
	for _, n := range d.s.Nodes {
		if n.Name == drill.Node {
			return n
		}
	}
	return nil
}

// drillBegin also begins the drain, so that the drill ends only a drain of its own.
func (d *Database) drillBegin(c *pb.Command, k *pb.DrillNote) *pb.Result {
	t, n := claimByID(d.s, k.Task), d.s.Nodes[k.BeginOn]
	switch {
	case t.GetOperation() != opDrill || LastDrill(d.s).GetTask() == k.Task:
		return refuseLostClaim(d.s, k.Task)
	case n == nil:
		return notFound(catalog.NodeUnknown.With(k.BeginOn))
	}
	probe := ProbeName(k.Task)
	if why := DrillObstacle(d.s, n.Id, time.UnixMilli(c.AtMs)); !why.IsZero() {
		return refuse(pb.Code_CODE_REFUSED, catalog.DrillRefused.With(n.Name, why))
	} else if d.s.Groups[probe] != nil {
		return refuse(pb.Code_CODE_REFUSED, catalog.NameOfVMOrGroupTaken.With(probe))
	}
	if res := d.nodeDrain(c, &pb.NodeDrain{Node: n.Id, Why: "drill"}); res.Code != pb.Code_CODE_OK {
		return res
	}
	d.s.Drills = append(d.s.Drills[max(0, len(d.s.Drills)-keptDrills+1):],
		&pb.Drill{Task: k.Task, Node: n.Name, BeganMs: c.AtMs, Result: DrillRunning, Probe: probe, Lines: k.Lines})
	d.event(c, n.Name, catalog.DrillBegan.With(n.Name))
	return ok()
}

// ProbeName returns the name of a drill's guest.
func ProbeName(task uint64) string { return "drill-probe-" + strconv.FormatUint(task, 10) }

// endDrill gives the node of a claim's drill back.
func (d *Database) endDrill(c *pb.Command, t *pb.Task, outcome pb.TaskOutcome) {
	drill := LastDrill(d.s)
	if t.Operation != opDrill || drill.GetTask() != t.Id {
		return
	}
	drill.EndedMs = c.AtMs
	switch {
	case slices.ContainsFunc(drill.Lines, func(l *pb.DrillLine) bool { return l.Result == DrillFailed }):
		drill.Result = DrillFailed
	case outcome == taskDone:
		drill.Result = DrillPassed
	case outcome == taskCancelled:
		drill.Result = DrillCancelled
	default:
		drill.Result = DrillInterrupted
		drill.Lines = append(drill.Lines, &pb.DrillLine{Category: "Steps", Name: "Interruption", Result: "skipped", Text: t.Reason})
	}
	if drill.Result == DrillPassed {
		d.event(c, drill.Node, catalog.DrillPassed.With(drill.Node))
	} else {
		d.event(c, drill.Node, catalog.DrillEnded.With(drill.Node, drill.Result))
	}
	if n := d.drilledNode(drill); n != nil {
		if n.InDrill {
			n.Drain, n.InDrill = drill.Drain, false
		}
		if draining(n) {
			d.nodeResume(c, &pb.NodeResume{Node: n.Id, Failback: true})
		}
	}
	drill.Drain = nil
}
