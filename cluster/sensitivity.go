package cluster

import (
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// defaultSensitivity is the profile if the database names none.
const defaultSensitivity = "normal"

// formerNormal is the entry in a node's profiles for the normal profile as it was before LeaseFormat.
const formerNormal = "normal with the former lease"

// ProfileOf returns the profile of the cluster, or an error if the database names none.
func ProfileOf(s *pb.State) (Profile, error) { return profileIn(s, s.GetCluster().GetSensitivity()) }

// profileIn returns the profile that a name in the database stands for.
func profileIn(s *pb.State, name string) (Profile, error) {
	if name == formerNormal {
		return ProfileNamed(defaultSensitivity)
	}
	p, err := ProfileNamed(name)
	return p.At(FormatOf(s)), err
}

// Timings are the profiles in use while the sensitivity changes: nodes switch one after the other,
// and no node knows how far the others are. Timeouts are taken from Long, and intervals of
// heartbeats and renewals from Short. Outside a change both are the same.
type Timings struct {
	// Short is the shortest profile that any node may still use, and Long the longest one of any
	// node that may hold a lease.
	Short, Long Profile
}

// TimingsOf returns the current timings. otherwise is the profile if the database names none.
func TimingsOf(s *pb.State, otherwise Profile) Timings {
	now, err := ProfileOf(s)
	if err != nil {
		return Timings{otherwise, otherwise}
	}
	t := Timings{now, now}
	for _, n := range s.Nodes {
		over := n.State == pb.NodeState_NODE_STATE_DOWN && (n.Fence.GetDoneMs() != 0 || DoesNotAnswer(n.Fence))
		for _, name := range n.Profiles {
			p, err := profileIn(s, name)
			if err != nil {
				continue
			}
			if p.Lease < t.Short.Lease {
				t.Short = p
			}
			if p.Lease > t.Long.Lease && !over { // over means that the node's lease has expired
				t.Long = p
			}
		}
	}
	return t
}

// Longest returns the profile with the longest timings.
func Longest() Profile {
	return slices.MaxFunc(Profiles(), func(a, b Profile) int { return int(a.Tick - b.Tick) })
}

func (d *Database) setSensitivity(c *pb.Command, name string) *pb.Result {
	p, err := ProfileNamed(name)
	if err == nil {
		err = p.Validate()
	}
	if err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	cl := d.s.Cluster
	old := message.Plain(cl.Sensitivity)
	if old.IsZero() {
		old = message.Plain(defaultSensitivity)
		if FormatOf(d.s) >= LeaseFormat {
			old = catalog.NormalWithFormerLease.With() // a database that names no profile still uses the former timings
		}
	}
	for _, n := range d.s.Nodes {
		// The node may use any of these profiles until it reports the new one.
		n.Profiles = slices.Compact(slices.Sorted(slices.Values(append(n.Profiles, old.String(), name))))
	}
	cl.Sensitivity = name
	cl.SensitivityEpoch++
	d.event(c, cl.Name, catalog.SensitivitySet.With(name, old))
	return ok()
}

// shortenLeases begins the change to the shorter lease that the normal profile has since LeaseFormat. As in
// any change of timings, the longer lease applies until each node has reported that it no longer holds one.
func (d *Database) shortenLeases() {
	cl := d.s.Cluster
	for _, n := range d.s.Nodes {
		if cl.Sensitivity == defaultSensitivity || slices.Contains(n.Profiles, defaultSensitivity) {
			n.Profiles = slices.Sorted(slices.Values(append(n.Profiles, formerNormal)))
		}
	}
	cl.SensitivityEpoch++ // a report in flight may refer to the longer lease
}

// profileReport records that a node uses only the current profile.
func (d *Database) profileReport(c *pb.Command, k *pb.ProfileReport) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil:
		return refuse(pb.Code_CODE_NOT_FOUND, catalog.NodeUnknown.With(k.Node))
	case k.SensitivityEpoch != d.s.Cluster.SensitivityEpoch:
		return stale(catalog.TheSensitivity.With(), d.s.Cluster.SensitivityEpoch, k.SensitivityEpoch)
	}
	before := len(Unsettled(d.s))
	n.Profiles = nil
	if before > 0 && len(Unsettled(d.s)) == 0 {
		d.event(c, d.s.Cluster.Name, catalog.SensitivitySettled.With(d.s.Cluster.Sensitivity))
	}
	return ok()
}

// Unsettled returns the nodes that may still use other timings than those of the cluster.
func Unsettled(s *pb.State) []string {
	var out []string
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if n := s.Nodes[id]; len(n.Profiles) > 0 {
			out = append(out, n.Name+" ("+strings.Join(n.Profiles, ", ")+")")
		}
	}
	return out
}

// settledAfter is the number of election timeouts for which a voter must have used its new timings
// before it reports that: its promises to a leader by shorter timings have then expired.
const settledAfter = 2

// reportProfile reports that the node uses the sensitivity of the cluster: noded has the new
// settings, its current lease is no longer than they allow, and the voters have used them for long
// enough.
func reportProfile(s *pb.State, me *pb.Node, l Local) []Action {
	p, err := ProfileOf(s)
	if err != nil || len(me.Profiles) == 0 || l.KeeperLease != p.Lease || l.LeaseSpan > p.Lease || l.Ticked < settledAfter*p.Election {
		return nil
	}
	return []Action{Report{What: "sensitivity", Command: &pb.Command{Kind: &pb.Command_ProfileReport{ProfileReport: &pb.ProfileReport{
		Node: me.Id, SensitivityEpoch: s.Cluster.SensitivityEpoch,
	}}}}}
}
