// Package sanpath builds a node's report on its paths to LUNs with several portals, and the events for lost
// and restored paths.
//
// clusterd calls it when it reports its node's facts. It uses no clock and does no I/O.
//
// Caveats: each change of a report is a commit, so a latency is only updated after a large change.
package sanpath

import (
	"cmp"
	"maps"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notes"
	"quorate/host/disk"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/noded/keeperpb"
)

// Report returns the paths of noded, and those of clusterd to other LUNs, in the order of LUNs and
// portals. before is the last report.
func Report(before []*pb.SanPath, noded []*keeperpb.LunPath, clusterd []disk.Path) (out []*pb.SanPath) {
	for _, p := range noded {
		out = append(out, &pb.SanPath{Lun: p.Lun, Portal: p.Portal, State: p.State, Access: p.Access, LatencyUs: p.LatencyUs, Reason: p.Reason})
	}
	for _, p := range clusterd {
		if !slices.ContainsFunc(noded, func(q *keeperpb.LunPath) bool { return q.Lun == p.LUN }) {
			out = append(out, &pb.SanPath{
				Lun: p.LUN, Portal: p.Portal, State: string(p.State), Access: p.Access, LatencyUs: p.Latency.Microseconds(), Reason: p.Reason,
			})
		}
	}
	order := func(a, b *pb.SanPath) int { return cmp.Or(cmp.Compare(a.Lun, b.Lun), cmp.Compare(a.Portal, b.Portal)) }
	slices.SortFunc(out, order)
	for i, p := range out {
		j, found := slices.BinarySearchFunc(before, p, order)
		if !found {
			continue
		}
		old := before[j]
		if p.State == string(disk.PathConnecting) || p.State == old.State && p.Access == old.Access && similar(p.LatencyUs, old.LatencyUs) {
			out[i] = old
		}
	}
	return out
}

// similar reports whether two latencies differ by less than a factor of two, or by at most half a millisecond.
func similar(a, b int64) bool { return max(a, b) < 2*min(a, b) || max(a, b)-min(a, b) <= 500 }

// Events returns a note for each portal over which a node has lost its first LUN, or has got the last
// one back, between its report in the database and a new one.
func Events(s *pb.State, node uint64, now []*pb.SanPath) (out []*pb.Command) {
	name := cluster.NodeName(s, node)
	was, is := lost(s, s.Nodes[node].GetFacts().GetSanPaths()), lost(s, now)
	for _, portal := range slices.Sorted(maps.Keys(is)) {
		if was[portal] == nil {
			out = append(out, notes.Command(name, catalog.SANPathLost.With(name, portal, message.ListOf(is[portal], ", "))))
		}
	}
	for _, portal := range slices.Sorted(maps.Keys(was)) {
		works := func(p *pb.SanPath) bool {
			return p.Portal == portal && (p.State == string(disk.PathActive) || p.State == string(disk.PathReady))
		}
		if is[portal] == nil && slices.ContainsFunc(now, works) {
			out = append(out, notes.Command(name, catalog.SANPathRestored.With(name, portal)))
		}
	}
	return out
}

// lost returns the names of the disks to which a path is lost, by its portal.
func lost(s *pb.State, paths []*pb.SanPath) map[string][]string {
	out := map[string][]string{}
	for _, p := range paths {
		if p.State == string(disk.PathLost) {
			out[p.Portal] = append(out[p.Portal], cmp.Or(s.Disks[p.Lun].GetName(), p.Lun))
		}
	}
	for _, names := range out {
		slices.Sort(names)
	}
	return out
}
