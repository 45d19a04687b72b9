package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
)

// FailoverPart is one finished part of a failover.
type FailoverPart struct {
	// What is arbitrate, detect, fence, place, start or whole; Group is empty if the part concerns
	// the node.
	What, Group string
	// Took is the measured duration, and Target the duration that the profile allows.
	Took, Target time.Duration
	// Clocks is true if the start and end were measured by different nodes' clocks.
	Clocks bool
}

// FailoverParts returns the finished parts of a failover, in order. otherwise is the current profile of
// the cluster.
func FailoverParts(r *pb.FailoverRecord, otherwise Profile) []FailoverPart {
	b := FailoverProfile(r, otherwise).Budget()
	silent, led := time.Duration(r.SilentMs)*ms, time.Duration(r.LedMs)*ms
	whole := b.Fence + b.Place + b.Start
	var out []FailoverPart
	if led < silent { // another leader had to be elected first
		out = append(out, FailoverPart{What: "arbitrate", Took: silent - led, Target: b.Arbitrate})
		whole += b.Arbitrate
	}
	if silent > 0 { // else quorum was forced, and no leader had measured it
		out = append(out, FailoverPart{What: "detect", Took: min(silent, led), Target: b.Detect})
		whole += b.Detect
	}
	add := func(what, group string, from, to *pb.Stamp, before, target time.Duration) {
		if from != nil && to != nil {
			out = append(out, FailoverPart{what, group, before + time.Duration(to.AtMs-from.AtMs)*ms, target, from.By != to.By})
		}
	}
	add("fence", "", r.Found, r.Fenced, 0, b.Fence)
	for _, g := range r.Groups {
		add("place", g.Name, r.Fenced, g.Placed, 0, b.Place)
		add("start", g.Name, g.Starting, g.Online, 0, b.Start)
		add("whole", g.Name, r.Found, g.Online, silent, whole)
	}
	return out
}

// FailoverProfile returns the profile that the cluster used when the node was lost. otherwise is the
// cluster's current profile.
func FailoverProfile(r *pb.FailoverRecord, otherwise Profile) Profile {
	if p, err := ProfileNamed(r.Profile); err == nil && p.Name != otherwise.Name {
		return p
	}
	return otherwise
}

// FailoverStanding returns the state of a group in the record of a failover.
func FailoverStanding(s *pb.State, f *pb.FailoverGroup) string {
	g := s.Groups[f.Name]
	switch {
	case f.Online != nil:
		return "online"
	case f.Epoch == 0 || g == nil:
		return "stopped before it ran"
	case g.Epoch != f.Epoch:
		return "moved to another node before it ran"
	case f.Starting != nil:
		return "starting"
	}
	return "waiting to start"
}
