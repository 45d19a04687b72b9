package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/resources"
)

// Loss describes the outcome for one group or volume of a lost node.
type Loss struct {
	Group, Volume string // exactly one is set
	From, To      uint64 // nodes; To is 0 if no other node takes it
	Why           string // why To was chosen, or why there is none
	// Starts is true if the group will run on the new node. A stopped group only gets another owner.
	Starts bool
	// CodedWhy is Why with its code.
	CodedWhy message.Text
}

// maxPlanned is the highest number of steps of a plan. Each step places at most maxAssigned groups.
const maxPlanned = 4096

// Try returns the result that a command would have. It applies the command to a copy: nothing is
// changed.
func Try(s *pb.State, c *pb.Command) *pb.Result { return trial(s).apply(c) }

// trial returns a copy on which commands can be tried.
func trial(s *pb.State) *Database { return newDatabase(proto.Clone(withoutPast(s)).(*pb.State)) }

// shallowTrial is like trial, but shares the groups with the state and copies each on write (planned.do),
// because a plan changes few of the thousands of groups.
func shallowTrial(s *pb.State) *Database {
	rest := withoutPast(s)
	rest.Groups = nil
	own := proto.Clone(rest).(*pb.State)
	own.Groups = maps.Clone(s.Groups)
	return newDatabase(own)
}

// PlanLoss returns what would happen to the groups and volumes of nodes, in order, if the nodes
// were lost now and fenced. It runs the controller and the database on a copy: nothing is changed.
// The error names a node that does not exist or is not up.
func PlanLoss(s *pb.State, lost []uint64, now time.Time) ([]Loss, error) {
	d := shallowTrial(s)
	var alive uint64
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		if d.s.Nodes[id].State == pb.NodeState_NODE_STATE_UP && !slices.Contains(lost, id) {
			alive = id
			break
		}
	}
	if alive == 0 {
		return nil, catalog.NoNodeLeft.Err()
	}
	for _, id := range lost {
		switch n := d.s.Nodes[id]; {
		case n == nil:
			return nil, catalog.NodeUnknown.Err(id)
		case n.State != pb.NodeState_NODE_STATE_UP:
			return nil, catalog.PlanWithDownNode.Err(n.Name)
		}
	}
	p := planned{
		d: d, own: map[string]bool{}, in: Input{Now: now, WallMS: now.UnixMilli(), Self: alive, State: d.s, Term: 1, Holdings: d.holdings},
		c: NewController(Profile{}),
	}
	for _, id := range lost {
		n := d.s.Nodes[id]
		reason := catalog.IsLost.With()
		p.must(&pb.Command{
			Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{
				Node: id, Epoch: n.Epoch, Fencer: alive, Reason: reason.String(),
				CodedReason: messagepb.Of(reason), SaidStopped: true,
			}},
		})
	}
	out := p.volumes()
	out = append(out, p.groups()...)
	return append(out, p.left(lost)...), nil
}

// withoutPast returns a state without events and results, which a plan does not need. It shares
// everything else.
func withoutPast(s *pb.State) *pb.State {
	out := &pb.State{}
	s.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if f.Name() != "recent" && f.Name() != "events" {
			out.ProtoReflect().Set(f, v)
		}
		return true
	})
	return out
}

// planned is a copy of the database on which a plan is made.
type planned struct {
	d    *Database
	c    *Controller
	in   Input
	next uint64
	own  map[string]bool // groups that were copied
}

func (p *planned) do(c *pb.Command) *pb.Result {
	names, all := p.d.holdings.changes(c)
	if all {
		names = slices.Collect(maps.Keys(p.d.s.Groups))
	}
	for _, name := range names {
		if !p.own[name] {
			p.own[name] = true
			p.d.s.Groups[name] = proto.CloneOf(p.d.s.Groups[name])
			p.d.holdings.follow(p.d.s, name)
		}
	}
	p.next++
	c.Id = p.next
	c.AtMs = p.in.WallMS
	c.Term = 0
	res := p.d.execute(c)
	p.in.Holdings = p.d.holdings
	return res
}

// must applies a command that cannot be refused.
func (p *planned) must(c *pb.Command) {
	if res := p.do(c); res.Code != pb.Code_CODE_OK {
		panic(fmt.Sprintf("cluster: the controller's own %v is refused: %s", c, res.Message))
	}
}

func (p *planned) volumes() []Loss {
	var out []Loss
	for _, cmd := range p.c.reassignVolumes(p.in) {
		k := cmd.GetVolumeAssign()
		why := k.CodedReason.Text(k.Reason)
		out = append(out, Loss{Volume: k.Name, From: p.d.s.Volumes[k.Name].Coordinator, To: k.To, Why: why.String(), CodedWhy: why})
		p.must(cmd)
	}
	return out
}

func (p *planned) groups() []Loss {
	var out []Loss
	for range maxPlanned {
		cmds := p.c.reassignGroups(p.in)
		if len(cmds) == 0 {
			break
		}
		for _, cmd := range cmds {
			k := cmd.GetGroupAssign()
			g := p.d.s.Groups[k.Name]
			why := k.CodedReason.Text(k.Reason)
			l := Loss{Group: k.Name, From: g.Owner, To: k.To, Why: why.String(), CodedWhy: why}
			if res := p.do(cmd); res.Code != pb.Code_CODE_OK {
				why := res.CodedMessage.Text(res.Message)
				l.To = 0
				l.Why, l.CodedWhy = why.String(), why
			}
			l.Starts = g.Desire == pb.Desire_DESIRE_STARTED || g.Type == TypeCluster
			out = append(out, l)
		}
	}
	return out
}

// left returns the groups that could not be placed on any node.
func (p *planned) left(lost []uint64) []Loss {
	var out []Loss
	for _, g := range p.d.holdings.needingOwner(p.d.s) {
		if !slices.Contains(lost, g.Owner) {
			continue
		}
		why := catalog.BecauseDisarmed.With()
		if disarmed(p.d.s) == nil {
			why = (placing{s: p.d.s, wallMS: p.in.WallMS}).placed(g, needNow(g), candidatesOf(p.d.s, p.d.holdings)).Explain()
		}
		out = append(out, Loss{Group: g.Name, From: g.Owner, Why: why.String(), CodedWhy: why, Starts: g.Desire == pb.Desire_DESIRE_STARTED})
	}
	return out
}

// ExplainGroup returns the node that placement would choose if a group started now, and why it
// would not choose the others.
func ExplainGroup(s *pb.State, g *pb.Group, now time.Time) resources.Placement {
	set := Candidates(s)
	for i := range set {
		if set[i].ID == g.Owner && g.Desire == pb.Desire_DESIRE_STARTED { // the capacity that the group uses now is available to it
			set[i].Give(needOf(g))
		}
		if set[i].Unfit == "" && g.Type == TypeCluster {
			set[i].SetUnfit(addressUnfit(s, g, set[i].ID))
		}
	}
	return (placing{s: s, wallMS: now.UnixMilli()}).placed(g, needOf(g), set)
}
