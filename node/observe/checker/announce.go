package checker

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/promise"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// Every is the interval at which Step should be called.
	Every = 30 * time.Second
	// patience is how long a problem must have lasted, or stayed away. It lets an administrator finish a change of several steps, and
	// spans five of the slowest checks.
	patience = 5 * time.Minute
	// maxAtOnce limits the events of one command. The others follow with the next.
	maxAtOnce = 20
)

// announced are the problems that no other event reports, and that planned work does not cause.
var announced = []*message.Entry{
	catalog.VMCannotStart, catalog.VMCannotFailOver, catalog.VMCannotRestart, catalog.VMWouldLoseISO, catalog.VMNetworkLacking,
	catalog.NodeRunsNoVMs, catalog.NodeChecksExpired, catalog.TargetUnusable, catalog.LatestPointLost,
	catalog.ReplicaUnusable, catalog.ReplicaUnchecked, catalog.ReplicaAbandoned, catalog.NodeCertificateEnds, catalog.UserCertificateEnds,
	catalog.TargetNearlyFull, catalog.SystemDiskNearlyFull, catalog.TimeSourceLost, catalog.ClockDiffers,
	catalog.RecordNotWritten, catalog.SyslogNotReached, catalog.HistoryNotWritten, catalog.SettingsNotApplied, catalog.NetworksDiffer,
	catalog.HardwareFailed, catalog.HardwareAtRisk, catalog.HardwareUnchecked, catalog.UPSOnBattery, catalog.UPSHasAlarm,
	catalog.UPSUnreadable, catalog.ConsoleCertificateEnds, catalog.ConsoleCertificateNotRenewed, catalog.BootDiskLost, catalog.ImageIsOld,
	catalog.VMCutOff,
}

// Announcer decides when a problem that only the checks find becomes an event, so that the recipients of notifications hear of it. It is
// the memory of one leader. The zero value is ready for use.
type Announcer struct {
	// differs says for each ID since when the verdict has had the problem and the database has not, or the other way round.
	differs map[string]time.Time
}

// Step returns the command that is due, or nil. now is monotonic, and wall is the date.
//
// The loss of a node is an incident of its own. A problem that it explains is not announced, and one that it hides has not ended.
func (a *Announcer) Step(s *pb.State, now, wall time.Time) *pb.Command {
	before := a.differs
	a.differs = map[string]time.Time{}
	if s.Cluster.Shutdown != nil {
		return nil
	}
	hasLasted := func(id string) bool {
		since, known := before[id]
		if !known {
			since = now
		}
		a.differs[id] = since
		return now.Sub(since) >= patience
	}
	change := &pb.ProblemsAnnounce{}
	found, absence := problems(s, wall), absenceIn(s, wall)
	inMaintenance := anyNode(s, func(n *pb.Node) bool { return n.Drain != nil })
	for _, p := range found {
		_, isKnown := s.AnnouncedProblems[p.Id]
		isIntended := p.Acknowledged != nil || inMaintenance && promise.OfKind(p.Kind) == "failover"
		if !isKnown && !isIntended && !absence.explains(p) && hasLasted(p.Id) && len(change.Found) < maxAtOnce {
			change.Found = append(change.Found, &pb.LastingProblem{Id: p.Id, Text: p.Text, CodedText: p.CodedText})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.AnnouncedProblems)) {
		if !hasID(found, id) && !absence.hides(id, s.AnnouncedProblems[id]) && hasLasted(id) {
			change.Ended = append(change.Ended, id)
		}
	}
	if len(change.Found)+len(change.Ended) == 0 {
		return nil
	}
	return &pb.Command{Kind: &pb.Command_ProblemsAnnounce{ProblemsAnnounce: change}}
}

// problems returns those of the verdict that are announced.
func problems(s *pb.State, wall time.Time) []*apipb.ProblemInfo {
	status := &apipb.StatusResponse{}
	answer.AddVerdict(status, s, wall)
	return slices.DeleteFunc(status.Problems, func(p *apipb.ProblemInfo) bool {
		return !slices.Contains(announced, catalog.Lookup(p.CodedText.GetCode()))
	})
}

func hasID(all []*apipb.ProblemInfo, id string) bool {
	return slices.ContainsFunc(all, func(p *apipb.ProblemInfo) bool { return p.Id == id })
}

// absence has the nodes that are away, and the problems that the cluster would have if their last reports were current.
type absence struct {
	nodes  []string
	ifBack []*apipb.ProblemInfo
}

func absenceIn(s *pb.State, wall time.Time) (a absence) {
	if !anyNode(s, isAway) {
		return a
	}
	whole := proto.CloneOf(s)
	for _, n := range whole.Nodes {
		if isAway(n) {
			a.nodes = append(a.nodes, n.Name)
			n.State, n.Unmonitored, n.Silence = pb.NodeState_NODE_STATE_UP, false, nil
		}
	}
	a.ifBack = problems(whole, wall)
	return a
}

func (a absence) explains(p *apipb.ProblemInfo) bool {
	existsAnyway := slices.ContainsFunc(a.ifBack, func(other *apipb.ProblemInfo) bool {
		return other.Subject == p.Subject && other.CodedText.GetCode() == p.CodedText.GetCode()
	})
	return len(a.nodes) > 0 && (!existsAnyway || slices.Contains(a.nodes, p.Subject) || promise.OfKind(p.Kind) == "failover")
}

func (a absence) hides(id, code string) bool {
	entry := catalog.Lookup(code)
	return len(a.nodes) > 0 && (hasID(a.ifBack, id) || entry == nil || promise.OfKind(entry.Kind) == "failover")
}

func isAway(n *pb.Node) bool {
	return n.State != pb.NodeState_NODE_STATE_UP || n.Unmonitored || n.Silence != nil
}

func anyNode(s *pb.State, is func(*pb.Node) bool) bool {
	return slices.ContainsFunc(cluster.SortedNodes(s), is)
}
