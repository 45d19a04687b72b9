package sim

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"

	pb "quorate/cluster/clusterpb"
)

// historyCheck verifies that the clients' reads and writes of desired states are linearizable, so that an
// acknowledged write is visible to later reads.
type historyCheck struct {
	w   *world
	ops []porcupine.Operation
}

// wish is a read or write of a group's desired state.
type wish struct {
	group string
	in    uint64 // the cluster incarnation in which the operation ran
	write bool
	value pb.Desire
}

// maxOps limits the length of the history that is checked.
const maxOps = 4000

// never is the return time of an operation whose outcome is unknown.
const never = int64(1) << 62

func (c *historyCheck) begin(client int, in wish) int {
	if len(c.ops) >= maxOps {
		return -1
	}
	c.ops = append(c.ops, porcupine.Operation{ClientId: client, Input: in, Call: int64(c.w.e.now), Return: never})
	return len(c.ops) - 1
}

// end records the result of an operation. An operation that definitely failed is dropped from the history.
func (c *historyCheck) end(i int, value pb.Desire, failed bool) {
	if i < 0 {
		return
	}
	c.ops[i].Return, c.ops[i].Output = int64(c.w.e.now), value
	if failed {
		c.ops[i].Input = nil
	}
}

// begins records the initial desired states of a new incarnation.
func (c *historyCheck) begins(s *pb.State) {
	for _, name := range c.w.groups {
		if g := s.Groups[name]; g != nil {
			in := s.Cluster.Incarnation
			c.end(c.begin(clients+1+len(c.w.incarnations), wish{group: name, in: in, write: true, value: g.Desire}), g.Desire, false)
		}
	}
}

var model = porcupine.Model{
	Partition: func(h []porcupine.Operation) [][]porcupine.Operation {
		by := map[string][]porcupine.Operation{}
		for _, op := range h {
			k := fmt.Sprintf("%d/%s", op.Input.(wish).in, op.Input.(wish).group)
			by[k] = append(by[k], op)
		}
		var out [][]porcupine.Operation
		for _, k := range sorted(by) {
			out = append(out, by[k])
		}
		return out
	},
	Init: func() any { return pb.Desire_DESIRE_UNSPECIFIED },
	Step: func(state, input, output any) (bool, any) {
		in := input.(wish)
		if in.write {
			return true, in.value
		}
		// A read without a response may have returned any value.
		return output == nil || output.(pb.Desire) == state.(pb.Desire), state
	},
}

func (c *historyCheck) judge() {
	var h []porcupine.Operation
	for _, op := range c.ops {
		if op.Input == nil || op.Output == nil && !op.Input.(wish).write {
			continue
		}
		h = append(h, op)
	}
	if res := porcupine.CheckOperationsTimeout(model, h, 20*time.Second); res == porcupine.Illegal {
		c.w.fail("history", "the history of %d operations is not linearizable", len(h))
	}
}
