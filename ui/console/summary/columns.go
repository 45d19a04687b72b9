package summary

import (
	"cmp"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// maxRows is the maximum height of a node's column, in rows of the style sheet (classes g1 to g24).
const maxRows = 24

// column shows a node with its VMs. Its height is proportional to the node's memory.
type column struct {
	*apipb.NodeInfo
	Sign       string // empty if the node is up
	Away       bool   // the node accepts no VMs
	Unheard    bool   // the node was up when quorum was lost and is unreachable now
	Used, Free uint64 // MiB
	Rows       int    // rows of free memory
	Tiles      []tile
	More       int // number of VMs that do not fit in the column
}

// tile shows a VM. Its height is proportional to the VM's memory.
type tile struct {
	*apipb.GroupInfo
	Rows  int
	Class string // is-busy, is-risk or is-bad; empty if the VM is running
	Sign  string
}

// columns returns one column per node, with the VMs that run on it.
func columns(s *apipb.StatusResponse) (out []column) {
	most := uint64(1)
	for _, n := range s.Nodes {
		most = max(most, n.MemoryMib)
	}
	unit := max(1024, (most+maxRows-1)/maxRows) // MiB of a row
	for _, n := range s.Nodes {
		c := column{NodeInfo: n, Sign: kit.SignOf(n.State)}
		if n.State == "up" && unheard(s, n.Name) {
			c.Unheard, c.Sign = true, "bad"
		}
		c.Away = c.Sign == "bad" || n.Drain != nil
		left := max(1, int((n.MemoryMib+unit-1)/unit))
		for _, g := range s.Groups {
			if !kit.IsMachine(g) || g.Owner != n.Name || kit.IsOff(g) {
				continue
			}
			c.Used += g.MemoryMib
			t := tile{GroupInfo: g, Rows: max(1, int((g.MemoryMib+unit/2)/unit)), Sign: kit.SignOf(g.State)}
			if t.Sign != "" {
				t.Class = "is-" + t.Sign
			}
			if g.MigratingTo != "" {
				t.Class, t.Sign = "is-busy", "busy"
			}
			c.Tiles = append(c.Tiles, t)
		}
		slices.SortStableFunc(c.Tiles, func(a, b tile) int { return cmp.Or(cmp.Compare(b.Rows, a.Rows), strings.Compare(a.Name, b.Name)) })
		for i, t := range c.Tiles {
			if left -= t.Rows; left < 0 {
				c.More, c.Tiles = len(c.Tiles)-i, c.Tiles[:i]
				left = 0
				break
			}
		}
		c.Rows = left
		if n.MemoryMib > c.Used {
			c.Free = n.MemoryMib - c.Used
		}
		out = append(out, c)
	}
	return out
}

// unheard reports whether a node is unreachable while there is no quorum that could declare it down.
func unheard(s *apipb.StatusResponse, node string) bool {
	return s.Stale && slices.ContainsFunc(s.Quorum.GetVotes(), func(v *apipb.Vote) bool { return v.Name == node && !v.Here })
}
