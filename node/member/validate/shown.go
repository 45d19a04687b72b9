package validate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/san"
	"quorate/quorum"
)

// Shown is a LUN that a SAN presents to servers.
type Shown struct {
	// Candidate describes the LUN for the choice of a witness.
	quorum.Candidate
	// LUN is the LUN as the first of the servers sees it.
	LUN *apipb.Lun
}

// LUNs lists the LUNs that the members see at the portals and at their stored targets, sorted by identity. It
// fails if a member sees no LUN because of an error, but not if only one of several targets is unavailable.
//
// Kernel devices among named are inspected too, and every member must have them.
func LUNs(ctx context.Context, members []Member, portals []string, named ...string) ([]Shown, error) {
	disks := slices.DeleteFunc(slices.Clone(named), func(name string) bool { return !san.OfKernel(name) })
	r := &run{opt: Options{Portals: portals, Disks: disks}, report: &apipb.Report{}, update: func(*apipb.ValidateUpdate) {}}
	r.namedISCSI = slices.ContainsFunc(named, func(name string) bool { return strings.HasPrefix(strings.ToLower(name), "iscsi://") })
	for _, m := range members {
		r.nodes = append(r.nodes, &node{Member: m, luns: map[string]*apipb.Lun{}, twins: map[string]*apipb.Lun{}})
	}
	faults := r.listLUNs(ctx)
	for _, n := range r.nodes {
		if f := faults[n]; len(f) > 0 && len(n.luns) == 0 || n.lacksNamed {
			return nil, fmt.Errorf("node %s cannot list the LUNs of the SAN: %s", n.Name, strings.Join(f, "; "))
		}
	}
	var out []Shown
	for _, l := range r.gather() {
		lun := l.one
		if len(r.nodes) > 0 && r.nodes[0].luns[l.id] != nil {
			lun = r.nodes[0].luns[l.id]
		}
		c := quorum.Candidate{ID: l.id, Name: l.name(), Size: lun.Size, SeenBy: len(l.seen)}
		if l.ofKernel() && l.one.Holds != "" { // the LUN may be meant for another purpose
			c.Unsuitable = "it contains " + l.one.Holds
		}
		out = append(out, Shown{c, lun})
	}
	return out, nil
}
