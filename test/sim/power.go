package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "quorate/cluster/clusterpb"
)

var errAgent = errors.New("the fence agent does not answer")

// power fences a node immediately, or configures a node's fence agent.
func (a *admin) power(c *clusterd) {
	n := a.w.nodes[a.w.e.rand.IntN(len(a.w.nodes))]
	if a.w.e.chance(2) {
		epoch := c.db.State().Nodes[n.id].GetEpoch()
		a.proposeAndLog(c, "has "+n.name+" fenced", &pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_PowerCut{PowerCut: &pb.PowerCut{
			Node: n.id, Epoch: epoch, Reason: "an administrator had it fenced",
		}}})
		return
	}
	p := &pb.PowerSwitch{Agent: "fence_sim", Options: map[string]string{"plug": n.name}, Always: a.w.e.chance(2), StayOff: a.w.e.chance(4)}
	a.proposeAndLog(c, fmt.Sprintf("has %s switched off by an agent, always: %v", n.name, p.Always),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_PowerSet{PowerSet: &pb.PowerSet{Node: n.id, Switch: p}}})
}

// powerSwitch is a node's power switch, behind a fence agent that is slow and often fails.
type powerSwitch struct {
	c *clusterd
	p *pb.PowerSwitch
}

func (s powerSwitch) node() *node {
	for _, n := range s.c.w.nodes {
		if n.name == s.p.Options["plug"] {
			return n
		}
	}
	return nil
}

// asked simulates one call of the fence agent.
func (s powerSwitch) asked(ctx context.Context) (*node, error) {
	if !s.c.w.quickSwitches {
		s.c.w.e.sleep(s.c.w.e.between(50*time.Millisecond, 4*time.Second))
	}
	n := s.node()
	if err := ctx.Err(); err != nil {
		return n, err
	}
	if s.c.w.e.chance(8) || n == nil {
		return n, errAgent
	}
	return n, nil
}

// IsOn implements agent.PowerSwitch.
func (s powerSwitch) IsOn(ctx context.Context) (bool, error) {
	n, err := s.asked(ctx)
	return err == nil && n.powered, err
}

// Off implements agent.PowerSwitch.
func (s powerSwitch) Off(ctx context.Context) error {
	n, err := s.asked(ctx)
	if err == nil {
		s.c.w.tell(s.c.n.name, "switches %s off", n.name)
		n.powerOff()
		if s.p.StayOff { // until an operator powers it on
			s.c.w.e.after(s.c.w.e.between(time.Second, time.Minute), nil, n.powerOn)
		}
	}
	return err
}

// On implements agent.PowerSwitch.
func (s powerSwitch) On(ctx context.Context) error {
	n, err := s.asked(ctx)
	if err == nil {
		n.powerOn()
	}
	return err
}
