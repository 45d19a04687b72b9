package agent

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/keeper/keeperpb"
	"quorate/resources"
	"quorate/resources/service"
)

// roles are the groups of resources on this node. What is done with them is decided by
// resources.Role; here it is carried out, and said what came of it.
type roles struct {
	a    *Agent
	Host service.Host
	Err  error // why no services run here

	mu  sync.Mutex
	all map[string]*role // by the group's name
}

// role is one that this node owns.
type role struct {
	name      string
	machine   *resources.Role
	resources []*pb.Resource
	// NodeEpoch is the node's by which it was told to run.
	nodeEpoch uint64
	// cancel gives up the starts that are under way, by resource.
	cancel map[string]context.CancelFunc
}

var _ Services = (*roles)(nil)

// Populated implements Services.
func (r *roles) Populated() ([]string, error) { return r.Host.Populated() }

// End implements Services.
func (r *roles) End(ctx context.Context, group string) error { return r.Host.End(ctx, group) }

// look goes on with the roles that the node owns, and says how they stand. Of a role in
// unknown it is not known yet what runs. Without a lease nothing is begun.
func (r *roles) look(l cluster.Local) (seen map[string]cluster.LocalMachine, unknown []string) {
	var owned []*pb.Group
	elsewhere := map[string]bool{}
	r.a.DB.Read(func(d *cluster.Database) {
		owned = d.Roles(l.Node)
		for _, g := range owned {
			elsewhere[g.Name] = cluster.OnlyElsewhere(d.State(), d.State().Groups[g.Name])
		}
	})
	populated, err := r.a.World.Services.Populated()
	r.a.complain("services", err)
	now := r.a.now()
	seen = map[string]cluster.LocalMachine{}
	r.mu.Lock()
	defer r.mu.Unlock()
	mine := map[string]bool{}
	for _, g := range owned {
		mine[g.Name] = true
		one := r.known(g, l.Node)
		one.machine.Elsewhere(elsewhere[g.Name])
		if l.Lease {
			for _, s := range one.machine.Next(now) {
				r.begin(one, s)
			}
		}
		if !one.machine.State(now).Known {
			unknown = append(unknown, g.Name)
			continue
		}
		local := cluster.RoleSeen(one.machine, now)
		if local == nil {
			continue
		}
		if st := g.Status; local.Ended != "" && st.GetState() == pb.GroupState_GROUP_STATE_FAILED && st.Epoch == g.Epoch && st.Node == l.Node {
			delete(r.all, g.Name) // it was said: what is next begins anew
			continue
		}
		seen[g.Name] = cluster.LocalMachine{Running: true, Role: local}
	}
	for name := range r.all {
		if !mine[name] {
			delete(r.all, name)
		}
	}
	for _, name := range populated {
		if !mine[name] {
			seen[name] = cluster.LocalMachine{Running: true, Role: &cluster.LocalRole{}}
		}
	}
	return seen, unknown
}

// suspect has disks that have failed looked at at once.
func (r *roles) suspect(disks []*keeperpb.DiskStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range disks {
		group, name, _ := strings.Cut(d.Name, ":")
		if one := r.all[group]; one != nil && d.Fault != "" {
			one.machine.Suspect(name)
		}
	}
}

// known is a role with its resources as they are now; mu is held.
func (r *roles) known(g *pb.Group, node uint64) *role {
	one := r.all[g.Name]
	isNew := one == nil
	if isNew {
		one = &role{name: g.Name, machine: resources.NewRole(nil), cancel: map[string]context.CancelFunc{}}
		r.all[g.Name] = one
	}
	one.resources = g.Resources
	var all []resources.Resource
	for _, res := range g.Resources {
		all = append(all, cluster.ResourceOf(res))
	}
	one.machine.Set(all)
	if st := g.Status; isNew && st.GetEpoch() == g.Epoch && st.GetNode() == node {
		for _, res := range st.Resources {
			var at []time.Time
			for _, ms := range res.FailedMs {
				at = append(at, time.UnixMilli(ms))
			}
			one.machine.Recall(res.Name, at, res.Fault)
		}
	}
	return one
}

// begin carries a step out, and says what came of it when it is over; mu is held.
func (r *roles) begin(one *role, s resources.Step) {
	if s.Op == resources.Cancel {
		one.cancel[s.Resource]()
		return
	}
	i := slices.IndexFunc(one.resources, func(res *pb.Resource) bool { return res.Name == s.Resource })
	res, nodeEpoch := one.resources[i], one.nodeEpoch
	it := recurring(r.a.World.Services.Runner(one.name, res, one.resources, nodeEpoch), res, s.Op)
	ctx, cancel := r.a.within(r.a.Ctx, cluster.TimeoutOf(res))
	one.cancel[s.Resource] = cancel
	r.a.beside(func() { // nobody waits for it: it may wait for a disk that does not answer
		defer cancel()
		runs, err := r.carryOut(ctx, s.Op, it, nodeEpoch)
		if r.a.Ctx.Err() != nil {
			return // the next clusterd looks
		}
		if err != nil {
			r.a.Log.Warn("not so", zap.String("group", one.name), zap.String("resource", s.Resource), zap.String("op", string(s.Op)), zap.Error(err))
		}
		r.mu.Lock()
		one.machine.Done(s, runs, err, r.a.now())
		r.mu.Unlock()
		if s.Op != resources.LooksAlive && s.Op != resources.IsAlive || err != nil || !runs {
			r.a.Poke()
		}
	})
}

// carryOut does one thing with a resource.
func (r *roles) carryOut(ctx context.Context, op resources.Op, it Runner, nodeEpoch uint64) (runs bool, err error) {
	switch op {
	case resources.Start:
		return true, r.start(ctx, it, nodeEpoch)
	case resources.Stop:
		return false, it.Stop(ctx)
	case resources.Force:
		return false, it.Force(ctx)
	}
	return it.Check(ctx, op == resources.LooksAlive)
}

// start starts a resource while noded keeps the node's epoch; it is ended again where that
// was over before it ran.
func (r *roles) start(ctx context.Context, it Runner, nodeEpoch uint64) error {
	defer r.a.starting.begin(nodeEpoch, func() {})() // forget cancels it
	if err := r.a.keeps(ctx, nodeEpoch); err != nil {
		return err
	}
	if err := it.Start(ctx); err != nil {
		return err
	}
	if err := r.a.keeps(ctx, nodeEpoch); err != nil {
		return errors.Join(err, it.Force(ctx))
	}
	return nil
}

// run tells a role to run, as was committed by this epoch of the node.
func (r *roles) run(name string, nodeEpoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.all[name]; one != nil { // else it is another node's by now
		one.nodeEpoch = nodeEpoch
		one.machine.Want(true)
	}
}

// stop tells a role to stop; it is seen when it has. It returns false where there is none.
func (r *roles) stop(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.all[name]
	if one != nil {
		one.machine.Want(false)
	}
	return one != nil
}

// forget gives up whatever is under way: noded has ended it all, or is about to.
func (r *roles) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.all)) {
		one := r.all[name]
		for _, resource := range slices.Sorted(maps.Keys(one.cancel)) {
			one.cancel[resource]()
		}
		delete(r.all, name)
	}
}

// IsRole tells whether a group is one of resources.
func (a *Agent) IsRole(group string) (is bool) {
	a.DB.View(func(s *pb.State) { is = s.Groups[group].GetType() == cluster.TypeRole })
	return is
}

// startRole commits that a role runs here, which is what authorises it, and tells it to. One
// that was found running when clusterd started stays what it is to everybody.
func (a *Agent) startRole(ctx context.Context, act cluster.StartMachine) error {
	cmd := a.groupReport(act.Group, act.Epoch, pb.GroupState_GROUP_STATE_STARTING, "")
	a.DB.View(func(s *pb.State) {
		if st := s.Groups[act.Group].GetStatus(); st.GetEpoch() == act.Epoch && st.GetNode() == a.ID.NodeID && st.State == pb.GroupState_GROUP_STATE_ONLINE {
			cmd.GetGroupReport().Status = proto.Clone(st).(*pb.GroupStatus)
		}
	})
	if _, err := a.Propose(ctx, cmd); err != nil {
		return err
	}
	a.Roles.run(act.Group, act.NodeEpoch)
	return nil
}
