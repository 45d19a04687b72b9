// Package resources places groups on nodes by the nodes' capacity, and gives a reason for every node that was
// not chosen.
//
// The package is pure and is called by the controller in package cluster. It starts nothing; the adapters in
// its subdirectories do.
package resources

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Need describes a group's requirements on a node.
type Need struct {
	Group     string
	Volume    string // name, or empty
	MemoryMiB uint64
	// CPUs is the number of vCPUs, or 0 if unknown.
	CPUs uint64
}

// Candidate is a node that might take a group.
type Candidate struct {
	ID   uint64
	Name string
	// Up is true if the node is a cluster member and holds a lease.
	Up bool
	// Unfit says why the node cannot take this group, or is empty.
	Unfit string
	// Volumes that the node reaches directly.
	Volumes []string
	// MemoryMiB is the memory available to groups on the node (0: unknown, no limit), and CommittedMiB the
	// part already allocated.
	MemoryMiB, CommittedMiB uint64
	// CPUs is the node's vCPU limit (0: no limit), and CommittedCPUs the number already allocated.
	CPUs, CommittedCPUs uint64
	// Groups is the number of groups that the node owns.
	Groups int
	// Failed is true if the group recently failed on the node.
	Failed bool
	// Last is the reason why the node is used only as a last resort, or empty.
	Last string
	// Rank is the node's position among the group's preferred nodes, starting at 1; 0 if not preferred.
	Rank int
	// With lists the groups that would move along with this one. Their capacity is already committed.
	With []string
	// Apart lists the groups on the node with a soft anti-affinity to this group, and Together those with a
	// soft affinity.
	Apart, Together []string
}

// Rejection is why a node was not chosen.
type Rejection struct {
	Node string
	Why  string
}

// Placement is the chosen node and the reasons for the choice.
type Placement struct {
	Node     uint64 // 0 if no node can run the group
	Name     string
	Why      string
	Rejected []Rejection
}

// Place picks a node among those that can run a group. In order of priority it prefers: no recent failure of
// the group, not a last resort, fewest soft anti-affinity conflicts, the group's preferred nodes, most soft
// affinity matches, most free memory, fewest groups, lowest ID.
func Place(n Need, candidates []Candidate) Placement {
	var p Placement
	fit := make([]*Candidate, 0, len(candidates))
	for i := range candidates {
		c := &candidates[i]
		if l := c.lacks(n); l != nothing {
			p.Rejected = append(p.Rejected, Rejection{c.Name, l.describe(n, c)})
			continue
		}
		fit = append(fit, c)
	}
	if len(fit) == 0 {
		return p
	}
	slices.SortFunc(fit, compare)
	best := fit[0]
	p.Node, p.Name, p.Why = best.ID, best.Name, noOther
	for i, c := range fit[1:] {
		why, not := explainPreference(best, c)
		if i == 0 {
			p.Why = why // the advantage over the runner-up is the deciding reason
		}
		p.Rejected = append(p.Rejected, Rejection{c.Name, not})
	}
	if best.Last != "" {
		p.Why += ", though " + best.Last
	}
	return p
}

// noOther is the reason given when only one node qualifies.
const noOther = "no other node can run it"

// Best is like Place, but returns only the index of the chosen candidate, or -1. If no node qualifies, room
// reports whether one lacks only capacity.
func Best(n Need, candidates []Candidate) (best int, room bool) {
	best = -1
	for i := range candidates {
		switch candidates[i].lacks(n) {
		case memory, processors:
			room = true
		case nothing:
			if best < 0 || compare(&candidates[i], &candidates[best]) < 0 {
				best = i
			}
		}
	}
	return best, room && best < 0
}

// Take allocates a group's capacity on the node.
func (c *Candidate) Take(n Need) {
	c.CommittedMiB += n.MemoryMiB
	c.CommittedCPUs += n.CPUs
	c.Groups++
}

// Give releases the capacity that Take allocated.
func (c *Candidate) Give(n Need) {
	c.CommittedMiB -= min(c.CommittedMiB, n.MemoryMiB)
	c.CommittedCPUs -= min(c.CommittedCPUs, n.CPUs)
	c.Groups--
}

// lack identifies the requirement of a group that a node does not meet.
type lack int

const (
	nothing lack = iota
	power
	fitness
	volume
	memory
	processors
)

func (c *Candidate) lacks(n Need) lack {
	switch {
	case !c.Up:
		return power
	case c.Unfit != "":
		return fitness
	case n.Volume != "" && !slices.Contains(c.Volumes, n.Volume):
		return volume
	case c.MemoryMiB > 0 && n.MemoryMiB > 0 && c.freeMiB() < int64(n.MemoryMiB):
		return memory
	case c.CPUs > 0 && n.CPUs > 0 && c.CommittedCPUs+n.CPUs > c.CPUs:
		return processors
	}
	return nothing
}

// describe explains the unmet requirement to operators.
func (l lack) describe(n Need, c *Candidate) string {
	switch l {
	case power:
		return "it is down"
	case fitness:
		return c.Unfit
	case volume:
		return "it does not reach " + n.Volume
	case memory:
		return fmt.Sprintf("%d MiB are free%s, %d are needed", max(c.freeMiB(), 0), c.companionsText(), n.MemoryMiB)
	case processors:
		return fmt.Sprintf("%d of %d CPUs are taken%s, %d are needed", c.CommittedCPUs, c.CPUs, c.companionsText(), n.CPUs)
	}
	return ""
}

// companionsText names the groups that would move along, for a message.
func (c *Candidate) companionsText() string {
	if len(c.With) == 0 {
		return ""
	}
	return " beside " + strings.Join(c.With, ", ") + ", which it must be together with"
}

// freeMiB returns the node's unallocated memory.
func (c *Candidate) freeMiB() int64 { return int64(c.MemoryMiB) - int64(c.CommittedMiB) }

// rank is Rank, with the nodes that are not preferred last.
func (c *Candidate) rank() int {
	if c.Rank == 0 {
		return math.MaxInt
	}
	return c.Rank
}

// compare orders two qualifying nodes. A negative result means that a is better.
func compare(a, b *Candidate) int {
	return cmp.Or(comparePreference(a, b), cmp.Compare(b.freeMiB(), a.freeMiB()), cmp.Compare(a.Groups, b.Groups), cmp.Compare(a.ID, b.ID))
}

// comparePreference is like compare, but considers only placement preferences and ignores capacity.
func comparePreference(a, b *Candidate) int {
	is := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	return cmp.Or(
		is(a.Failed)-is(b.Failed), is(a.Last != "")-is(b.Last != ""), cmp.Compare(len(a.Apart), len(b.Apart)), cmp.Compare(a.rank(), b.rank()),
		cmp.Compare(len(b.Together), len(a.Together)),
	)
}

// Instead reports whether c can run a group that is now on the node of, and is at least as preferred.
func (c *Candidate) Instead(of *Candidate, n Need) bool {
	return c.lacks(n) == nothing && comparePreference(c, of) <= 0
}

// explainPreference returns why best was chosen over c, and why c was rejected.
func explainPreference(best, c *Candidate) (why, not string) {
	switch {
	case c.Failed && !best.Failed:
		return "it has not failed there recently", "it has failed there recently"
	case c.Last != "" && best.Last == "":
		return noOther, c.Last
	case len(best.Apart) < len(c.Apart):
		return "there it is kept apart from " + c.Apart[0], "it has " + strings.Join(c.Apart, ", ") + ", from which it is kept apart"
	case best.rank() < c.rank():
		return "it is preferred there", "another node is preferred"
	case len(best.Together) > len(c.Together):
		return "there it is together with " + strings.Join(best.Together, ", "), "it would not be together with " + best.Together[0]
	case best.freeMiB() > c.freeMiB():
		return fmt.Sprintf("it has the most memory left, %d MiB", best.freeMiB()), "another node has more free memory"
	case best.Groups < c.Groups:
		return "it has the fewest VMs", "another node has fewer VMs"
	}
	return "it is the first of several equal nodes", "another equal node comes first"
}

// maxExplained limits the number of rejected nodes whose reasons are listed.
const maxExplained = 8

// Chosen is like Explain, for the event that a group moves: it names the chosen node, and leaves
// out the former one, whose reason the event already has.
func (p Placement) Chosen(former string) string {
	text := p.Name + " was chosen because " + p.Why
	if though, only := strings.CutPrefix(p.Why, noOther); only {
		text = p.Name + " is the only node that can run it" + though
	}
	return text + rejections(slices.DeleteFunc(slices.Clone(p.Rejected), func(r Rejection) bool { return r.Node == former }))
}

// Explain describes the placement in one line. It lists only some rejected nodes, because the text is stored
// with every group that moves.
func (p Placement) Explain() string {
	s := p.Why
	if p.Node == 0 {
		s = "no node can run it"
	}
	return s + rejections(p.Rejected)
}

func rejections(all []Rejection) (s string) {
	for i, r := range all {
		if i == maxExplained {
			return s + fmt.Sprintf("; nor %d others", len(all)-i)
		}
		s += fmt.Sprintf("; not %s: %s", r.Node, r.Why)
	}
	return s
}
