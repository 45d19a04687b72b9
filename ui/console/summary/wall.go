package summary

import (
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

// A cluster with more nodes than maxColumns is shown as a wall: nodes as cards, VMs as squares.
const maxColumns = 8

// perRow is how many squares a card has in a row, each of 8 by 8 in a grid of 10.
const perRow = 15

// card is a node on the wall.
type card struct {
	*apipb.NodeInfo
	Class, Sign string
	Machines    int
	Percent     int64 // share of the node's memory assigned to VMs
	Height      int
	// Cells holds one SVG path per shade instead of one element per VM, because 4,000 elements are slow.
	Cells []cells
}

type cells struct{ Class, Path string }

// wall makes the cards of all nodes.
func wall(s *apipb.StatusResponse) (out []card) {
	at := map[string]int{}
	for i, n := range s.Nodes {
		at[n.Name] = i
		c := card{NodeInfo: n, Sign: kit.SignOf(n.State)}
		if unheard(s, n.Name) {
			c.Sign = "bad"
		}
		if c.Sign != "" {
			c.Class = "is-" + c.Sign
		}
		out = append(out, c)
	}
	paths := make([]map[string]*strings.Builder, len(out))
	memory := make([]uint64, len(out))
	for _, g := range s.Groups {
		i, is := at[g.Owner]
		if !is || !kit.IsMachine(g) || kit.IsOff(g) {
			continue
		}
		class := "l1"
		if sign := kit.SignOf(g.State); sign != "" {
			class = "cell-" + sign
		} else if g.MigratingTo != "" {
			class = "cell-busy"
		}
		if paths[i] == nil {
			paths[i] = map[string]*strings.Builder{}
		}
		b := paths[i][class]
		if b == nil {
			b = &strings.Builder{}
			paths[i][class] = b
		}
		n := out[i].Machines
		fmt.Fprintf(b, "M%d %dh8v8h-8z", n%perRow*10, n/perRow*10)
		out[i].Machines++
		memory[i] += g.MemoryMib
	}
	for i := range out {
		out[i].Height = max(1, (out[i].Machines+perRow-1)/perRow) * 10
		if out[i].MemoryMib > 0 {
			out[i].Percent = int64(memory[i] * 100 / out[i].MemoryMib)
		}
		for _, class := range []string{"l1", "cell-busy", "cell-risk", "cell-bad"} {
			if b := paths[i][class]; b != nil {
				out[i].Cells = append(out[i].Cells, cells{class, b.String()})
			}
		}
	}
	return out
}
