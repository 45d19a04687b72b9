package cluster

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/evidence"
	"quorate/internal/catalog"
)

// Nodes report what they have checked, and the verdict rests on those reports (cluster/rules/promise). The leader measures their age
// by its monotonic clock, so that no wrong date makes one look recent.

// applyChecks applies commands about the evidence for the verdict.
func (d *Database) applyChecks(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_ChecksReport:
		return d.checksReport(c, k.ChecksReport)
	case *pb.Command_ChecksAge:
		return d.checksAge(k.ChecksAge)
	case *pb.Command_ProblemsAnnounce:
		return d.problemsAnnounce(c, k.ProblemsAnnounce)
	case *pb.Command_ReplicaChecks:
		return d.replicaChecks(k.ReplicaChecks)
	}
	return nil
}

func (d *Database) checksReport(c *pb.Command, k *pb.ChecksReport) *pb.Result {
	n := d.s.Nodes[k.Node]
	if n == nil {
		return notFound(catalog.NodeUnknown.With(k.Node))
	}
	n.Checks = &pb.NodeChecks{
		Found: k.Found, Serial: n.Checks.GetSerial() + 1, Epoch: k.Epoch, AtMs: c.AtMs, ClockAheadMs: n.Checks.GetClockAheadMs(),
		HadTimeSource: n.Checks.GetHadTimeSource() || k.Found.GetTimeFault() == "",
	}
	for name, check := range k.Machines {
		if g := d.s.Groups[name]; g.GetOwner() == k.Node {
			g.Check = check
		}
	}
	return ok()
}

// checksAge ignores the judgement of a report that was renewed meanwhile.
func (d *Database) checksAge(k *pb.ChecksAge) *pb.Result {
	if checks := d.s.Nodes[k.Node].GetChecks(); checks != nil && checks.Serial == k.Serial {
		checks.Expired = k.Expired
		checks.ClockAheadMs = k.ClockAheadMs
	}
	return ok()
}

func (d *Database) replicaChecks(k *pb.ReplicaChecks) *pb.Result {
	p := d.s.Peers[k.Peer]
	if p == nil {
		return noPeer(k.Peer)
	}
	fromPeer := k.PeerChecks != nil
	if fromPeer {
		p.ChecksReplicas = k.PeerChecks
	}
	for name, check := range k.Machines {
		if r := d.s.Replicas[name]; r.GetPeer() == k.Peer && Sends(r) == fromPeer {
			r.Check = check
		}
	}
	return ok()
}

// seenChecks is a node's latest report as the leader has seen it.
type seenChecks struct {
	serial       uint64
	at           time.Time
	clockAheadMS int64
}

// ageChecks marks the reports that were not renewed in time, and the nodes whose clocks differ from the leader's.
func (c *Controller) ageChecks(in Input) (out []*pb.Command) {
	now := map[uint64]seenChecks{}
	for _, id := range slices.Sorted(maps.Keys(in.State.Nodes)) {
		checks := in.State.Nodes[id].Checks
		if checks == nil {
			continue
		}
		seen, known := c.checks[id]
		switch {
		case !known: // the report may be old, so its date says nothing about the node's clock
			seen = seenChecks{checks.Serial, in.Now, checks.ClockAheadMs}
		case seen.serial != checks.Serial:
			seen = seenChecks{checks.Serial, in.Now, notableOffset(checks.AtMs - in.WallMS)}
		}
		now[id] = seen
		expired := checks.Expired || in.Now.Sub(seen.at) > evidence.MaxAge
		if expired != checks.Expired || seen.clockAheadMS != checks.ClockAheadMs {
			age := &pb.ChecksAge{Node: id, Serial: checks.Serial, Expired: expired, ClockAheadMs: seen.clockAheadMS}
			out = append(out, &pb.Command{Kind: &pb.Command_ChecksAge{ChecksAge: age}})
		}
	}
	c.checks = now
	return out
}

// maxClockOffset is the difference between two clocks that Kerberos tolerates by default, and so a guest in a domain that fails over
// (RFC 4120, section 1.6).
const maxClockOffset = 5 * time.Minute

// notableOffset rounds the difference between two clocks to minutes, so that the delay of a report does not change it.
func notableOffset(offsetMS int64) int64 {
	if max(offsetMS, -offsetMS) <= maxClockOffset.Milliseconds() {
		return 0
	}
	return time.UnixMilli(offsetMS).Round(time.Minute).UnixMilli()
}

// problemsAnnounce makes one event for each change, also if two leaders report it. A problem that has spread or shrunk has a new ID
// and the same code, and has not ended.
func (d *Database) problemsAnnounce(c *pb.Command, k *pb.ProblemsAnnounce) *pb.Result {
	if d.s.AnnouncedProblems == nil {
		d.s.AnnouncedProblems = map[string]string{}
	}
	for _, p := range k.Found {
		if _, announced := d.s.AnnouncedProblems[p.Id]; !announced {
			d.s.AnnouncedProblems[p.Id] = p.CodedText.GetCode()
			d.event(c, d.s.Cluster.Name, catalog.ProblemFound.With(p.CodedText.Text(p.Text), p.Id, p.CodedText.GetCode()))
		}
	}
	for _, id := range k.Ended {
		code, announced := d.s.AnnouncedProblems[id]
		delete(d.s.AnnouncedProblems, id)
		if announced && !slices.Contains(slices.Collect(maps.Values(d.s.AnnouncedProblems)), code) {
			d.event(c, d.s.Cluster.Name, catalog.ProblemEnded.With(id, code))
		}
	}
	return ok()
}
