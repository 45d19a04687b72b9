package validate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/san"
	"quorate/internal/message"
	"quorate/quorum"
)

// lun combines the nodes' views of a LUN.
type lun struct {
	id   string
	seen []*node
	one  *apipb.Lun // as the first node sees it
	// able holds the capabilities that the target reported, or nil.
	able *apipb.ProbeLunResponse
	// taken reports that every node took the LUN over; took is the slowest takeover.
	taken bool
	took  time.Duration
	// unfit is why the cluster cannot use the LUN, or empty.
	unfit string
}

func (l *lun) name() string {
	out := l.one.Product
	if l.one.Serial != "" {
		out += " (serial " + l.one.Serial + ")"
	}
	if out = strings.TrimSpace(out); out == "" {
		out = l.id
	}
	return fmt.Sprintf("%s, %s", out, message.SizeText(l.one.Size))
}

func (r *run) storage(ctx context.Context) {
	r.begin("listing the LUNs that each node sees")
	faults := r.listLUNs(ctx)
	for _, n := range r.nodes {
		c := &apipb.Check{
			Category: Storage, Name: "SAN answers", Subject: n.Name,
			Advice: "Check that the node reaches the portal over the storage network, and that the SAN allows its initiator name and CHAP secret.",
		}
		c.Result, c.Text = grade(Failed, faults[n], fmt.Sprintf("%d LUNs found", len(n.luns)))
		r.add(c)
	}
	luns := r.gather()
	if len(luns) == 0 {
		r.add(&apipb.Check{
			Category: Storage, Name: "Shared storage", Subject: r.names(), Result: Warning, Text: "no node sees a LUN",
			Advice: "Name the SAN with --portal, or log in to it on every node with `clusterctl san login`. " +
				"`clusterctl san list` says why a LUN of the kernel is not offered.",
		})
		return
	}
	for _, l := range luns {
		if r.skipKernelLUN(l) {
			continue
		}
		r.checkSame(l)
		if !r.checkTwins(l) {
			continue
		}
		r.testLUN(ctx, l)
		r.tryLUN(ctx, l)
		if l.unfit == "" {
			r.checkLoad(ctx, l)
		}
	}
	r.checkTogether(ctx, luns)
	r.checkRoles(luns)
}

// listLUNs stores each node's LUNs, and returns the listing errors by node.
func (r *run) listLUNs(ctx context.Context) map[*node][]string {
	var mu sync.Mutex
	faults := map[*node][]string{}
	r.each(func(n *node) {
		fault := func(what string, err string) {
			mu.Lock()
			defer mu.Unlock()
			faults[n] = append(faults[n], what+": "+err)
		}
		bothWays := map[string]bool{} // LUNs that the node lists through iSCSI and then through its kernel
		take := func(what string, targets []*apipb.SanTarget, err error) {
			if err != nil {
				fault(what, oneLine(err))
			}
			for _, t := range targets {
				if t.Error != "" {
					fault("target "+t.Iqn, t.Error)
				}
				for _, l := range t.Luns {
					switch id := identity(l); {
					case n.luns[id] == nil:
						n.luns[id] = l
					case twins(n.luns[id], l):
						n.twins[id] = l
					case san.OfKernel(l.Url):
						if r.prefersKernel(l) {
							n.luns[id], bothWays[id] = l, true
						}
					case san.OfKernel(n.luns[id].Url) && !bothWays[id]: // the user has named the portal
						n.luns[id] = l
					}
				}
			}
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		kept, err := n.Node.SanList(ctx)
		take("its targets", kept, err)
		for _, p := range r.opt.Portals {
			found, err := n.Node.SanDiscover(ctx, p)
			take("portal "+p, found, err)
		}
		for _, d := range r.opt.Disks {
			found, err := kernelLUN(ctx, n, d)
			take("disk "+d, found, err)
			n.lacksNamed = n.lacksNamed || err != nil
		}
	})
	return faults
}

// prefersKernel reports whether a kernel device replaces the name by which a LUN was listed before: if the user
// has named it, or if a new disk would use it. A node lists it after an iSCSI URL only if it has more paths.
func (r *run) prefersKernel(l *apipb.Lun) bool {
	return slices.Contains(r.opt.Disks, l.Url) || !r.namedISCSI && r.usedAs(l.Id) == ""
}

// kernelLUN inspects a kernel-attached LUN of a node. It refuses cluster members: their volumes may use the
// same path, and would miss unit attentions, which the SAN reports only to the first command.
func kernelLUN(ctx context.Context, n *node, path string) ([]*apipb.SanTarget, error) {
	if n.desc.GetJoined() {
		return nil, errors.New("a node of a cluster does not test LUNs of its kernel")
	}
	return n.Node.SanDevice(ctx, path)
}

// identity returns the key that identifies a LUN across nodes.
func identity(l *apipb.Lun) string {
	switch {
	case l.Id != "":
		return l.Id
	case l.Serial != "":
		return l.Vendor + "/" + l.Product + "/" + l.Serial
	}
	return l.Url
}

// gather combines the nodes' views, sorted by identity.
func (r *run) gather() []*lun {
	by := map[string]*lun{}
	for _, n := range r.nodes {
		for id, l := range n.luns {
			if by[id] == nil {
				by[id] = &lun{id: id, one: l}
			}
			by[id].seen = append(by[id].seen, n)
			if by[id].one.Holds == "" {
				by[id].one = l
			}
		}
	}
	var out []*lun
	for _, l := range by {
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b *lun) int { return strings.Compare(a.id, b.id) })
	return out
}

// checkSame requires that every node sees the LUN, and sees it alike.
func (r *run) checkSame(l *lun) {
	c := &apipb.Check{
		Category: Storage, Name: "Same LUNs", Subject: l.name(),
		Advice: "Allow every node's initiator name for the LUN on the SAN, and log in to its target on every node.",
	}
	var faults []string
	for _, n := range r.nodes {
		switch have := n.luns[l.id]; {
		case have == nil:
			faults = append(faults, n.Name+" does not see it")
		case have.Size != l.one.Size || have.BlockSize != l.one.BlockSize:
			faults = append(faults, fmt.Sprintf("%s sees %d bytes in blocks of %d, but other nodes see %d in blocks of %d",
				n.Name, have.Size, have.BlockSize, l.one.Size, l.one.BlockSize))
		}
	}
	c.Result, c.Text = grade(Failed, faults, fmt.Sprintf("every node sees it, %s", l.id))
	if c.Result == Passed && l.one.Id == "" {
		c.Result, c.Text = Warning, "the LUN has no identity (VPD page 0x83), so nodes cannot verify that it is the same LUN"
		c.Advice, l.unfit = "Configure an identity for the LUN on the SAN.", "it has no identity"
	}
	if len(faults) > 0 {
		l.unfit = strings.Join(faults, "; ")
	}
	r.add(c)
}

// checkRoles chooses a witness and a LUN for VMs among the suitable LUNs.
func (r *run) checkRoles(luns []*lun) {
	if slices.ContainsFunc(r.nodes, func(n *node) bool { return n.desc.Joined }) {
		for _, name := range []string{"Witness", "Volume"} {
			r.add(&apipb.Check{
				Category: Storage, Name: name, Subject: r.names(), Result: Skipped,
				Text: "the cluster already exists; see `clusterctl quorum show` and `clusterctl csv list`",
			})
		}
		return
	}
	var candidates []quorum.Candidate
	for _, l := range luns {
		candidates = append(candidates, quorum.Candidate{ID: l.id, Name: l.name(), Size: l.one.Size, SeenBy: len(l.seen), Unsuitable: l.unfit})
	}
	c := &apipb.Check{
		Category: Storage, Name: "Witness", Subject: r.names(),
		Advice: fmt.Sprintf("Create an empty LUN of at least %s that every node sees: with an even number of nodes, "+
			"the cluster needs it to survive the loss of one.", message.SizeText(quorum.MinWitnessSize)),
	}
	best, err := quorum.PickWitness(len(r.nodes), candidates)
	chosen := ""
	switch {
	case best != nil:
		chosen = best.ID
		c.Result = Passed
		c.Subject = best.Name
		c.Text = "it is the smallest LUN that is suitable as the witness"
	case err != nil:
		c.Result, c.Text = Warning, "no LUN is suitable as the witness: "+oneLine(err)
	default:
		c.Result, c.Text = Warning, "there is no LUN for the witness"
	}
	r.add(c)
	r.checkVolume(luns, chosen)
}

// minVolume is the smallest useful size of a shared volume, in bytes.
const minVolume = 1 << 30

func (r *run) checkVolume(luns []*lun, witness string) {
	c := &apipb.Check{
		Category: Storage, Name: "Volume", Subject: r.names(), Result: Warning,
		Text:   "besides the witness, no LUN is suitable as a shared volume for VMs",
		Advice: "Create an empty LUN for VMs that every node sees, of at least " + message.SizeText(minVolume) + ".",
	}
	var best *lun
	for _, l := range luns {
		if l.unfit == "" && l.id != witness && len(l.seen) == len(r.nodes) && l.one.Size >= minVolume &&
			(best == nil || l.one.Size > best.one.Size) {
			best = l
		}
	}
	if best != nil {
		c.Result = Passed
		c.Subject = best.name()
		c.Text = "it is the largest LUN that is suitable as a shared volume"
	}
	r.add(c)
}
