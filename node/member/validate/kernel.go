package validate

import (
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/san"
)

// ofKernel reports whether a node accesses the LUN through its kernel.
func (l *lun) ofKernel() bool {
	return slices.ContainsFunc(l.seen, func(n *node) bool { return san.OfKernel(n.luns[l.id].Url) })
}

// skipKernelLUN reports whether a kernel-attached LUN must not be tested, and if so adds a check that says
// why.
//
// A LUN that only some nodes offer may be local to them, or in use on the others. A LUN that the cluster uses
// shares its paths with the test, which would consume unit attentions that are meant for the cluster.
func (r *run) skipKernelLUN(l *lun) bool {
	if !l.ofKernel() {
		return false
	}
	use := r.usedAs(l.id)
	switch {
	case use != "":
		r.checkSame(l)
		l.unfit = "the cluster uses it"
		r.add(&apipb.Check{
			Category: Storage, Name: "Reservations", Subject: l.name(), Result: Skipped,
			Text: fmt.Sprintf("the cluster uses the LUN as %s, over the same paths of the kernel as a test would, so no command was sent to it",
				use),
		})
	case len(l.seen) < len(r.nodes) && !slices.Contains(r.opt.Disks, l.one.Url):
		var others []string
		for _, n := range r.nodes {
			if n.luns[l.id] == nil {
				others = append(others, n.Name)
			}
		}
		l.unfit = "not every node sees it"
		r.add(&apipb.Check{
			Category: Storage, Name: "Same LUNs", Subject: l.name(), Result: Warning,
			Text: fmt.Sprintf("%s was not tested: it is missing or in use on %s", l.one.Url, strings.Join(others, ", ")),
			Advice: "If the LUN is meant for the cluster, map it to every node on the SAN. `clusterctl san list` on a node says why a LUN is not " +
				"offered there.",
		})
	default:
		return false
	}
	return true
}
