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
	"quorate/internal/message"
	"quorate/node/noded/keeperpb"
	"quorate/resources"
	"quorate/resources/service"
)

// roles runs the resource groups on this node. resources.Role decides the steps; this type executes them and
// reports the results.
type roles struct {
	a    *Agent
	Host service.Host
	Err  error // why this node cannot run services

	mu  sync.Mutex
	all map[string]*role // by the group's name
}

// role is a resource group that this node owns.
type role struct {
	name      string
	machine   *resources.Role
	resources []*pb.Resource
	// nodeEpoch is the node's epoch in which the group's start was committed.
	nodeEpoch uint64
	// cancel cancels the steps in progress, by resource.
	cancel map[string]context.CancelFunc
}

var _ Services = (*roles)(nil)

// Populated implements Services.
func (r *roles) Populated() ([]string, error) { return r.Host.Populated() }

// End implements Services.
func (r *roles) End(ctx context.Context, group string) error { return r.Host.End(ctx, group) }

// poll advances the groups that the node owns, and returns their status. unknown lists the groups whose
// status is not known yet. No step starts without a lease.
func (r *roles) poll(l cluster.Local) (seen map[string]cluster.LocalMachine, unknown []string) {
	if l.Outage.GroupsStopped {
		return nil, nil
	}
	var owned []*pb.Group
	elsewhere := map[string]bool{}
	r.a.DB.Read(func(d *cluster.Database) {
		owned = d.Roles(l.Node)
		for _, g := range owned {
			elsewhere[g.Name] = cluster.OnlyElsewhere(d.State(), d.State().Groups[g.Name])
		}
	})
	populated, err := r.a.World.Services.Populated()
	r.a.recordResult("services", err)
	now := r.a.now()
	seen = map[string]cluster.LocalMachine{}
	r.mu.Lock()
	defer r.mu.Unlock()
	mine := map[string]bool{}
	for _, g := range owned {
		mine[g.Name] = true
		one := r.syncGroup(g, l.Node)
		one.machine.Elsewhere(elsewhere[g.Name])
		if l.Lease {
			for _, s := range one.machine.Next(now) {
				r.startStep(one, s)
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
			delete(r.all, g.Name) // the failure is committed, so the next attempt starts from scratch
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

// checkFailedDisks triggers an immediate health check of the disks for which noded reports a fault.
func (r *roles) checkFailedDisks(disks []*keeperpb.DiskStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range disks {
		group, name, _ := strings.Cut(d.Name, ":")
		if one := r.all[group]; one != nil && d.Fault != "" {
			one.machine.Suspect(name)
		}
	}
}

// syncGroup returns the state of a group, updated with its current resources. The caller holds mu.
func (r *roles) syncGroup(g *pb.Group, node uint64) *role {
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
			one.machine.Recall(res.Name, at, res.CodedFault.Text(res.Fault))
		}
	}
	return one
}

// startStep executes a step in the background, and reports its result to the state machine. The caller holds
// mu.
func (r *roles) startStep(one *role, s resources.Step) {
	if s.Op == resources.Cancel {
		one.cancel[s.Resource]()
		return
	}
	i := slices.IndexFunc(one.resources, func(res *pb.Resource) bool { return res.Name == s.Resource })
	res, nodeEpoch := one.resources[i], one.nodeEpoch
	it := withInterval(r.a.World.Services.Runner(one.name, res, one.resources, nodeEpoch), res, s.Op)
	ctx, cancel := r.a.withTimeout(r.a.Ctx, cluster.TimeoutOf(res))
	one.cancel[s.Resource] = cancel
	r.a.spawn(func() { // not waited for, because the step may block on an unresponsive disk
		defer cancel()
		runs, err := r.execute(ctx, s.Op, it, nodeEpoch)
		if r.a.Ctx.Err() != nil {
			return // the next clusterd checks the resource
		}
		if err != nil {
			r.a.Log.Warn("resource operation failed", zap.String("group", one.name), zap.String("resource", s.Resource),
				zap.String("op", string(s.Op)), zap.Error(err))
		}
		r.mu.Lock()
		one.machine.Done(s, runs, err, r.a.now())
		r.mu.Unlock()
		if s.Op != resources.LooksAlive && s.Op != resources.IsAlive || err != nil || !runs {
			r.a.Poke()
		}
	})
}

// execute performs one operation on a resource.
func (r *roles) execute(ctx context.Context, op resources.Op, it Runner, nodeEpoch uint64) (runs bool, err error) {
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

// start starts a resource while noded holds the node's epoch. If the epoch ends during the start, the
// resource is killed.
func (r *roles) start(ctx context.Context, it Runner, nodeEpoch uint64) error {
	defer r.a.starting.begin(nodeEpoch, func() {})() // forget cancels the start
	if err := r.a.checkEpoch(ctx, nodeEpoch); err != nil {
		return err
	}
	if err := it.Start(ctx); err != nil {
		return err
	}
	if err := r.a.checkEpoch(ctx, nodeEpoch); err != nil {
		return errors.Join(err, it.Force(ctx))
	}
	return nil
}

// run starts a group whose start was committed in the given epoch of the node.
func (r *roles) run(name string, nodeEpoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.all[name]; one != nil { // otherwise the group has moved to another node
		one.nodeEpoch = nodeEpoch
		one.machine.Want(true)
	}
}

// stop asks a group to stop; a later poll sees the result. It returns false if this node has no such group.
func (r *roles) stop(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.all[name]
	if one != nil {
		one.machine.Want(false)
	}
	return one != nil
}

// forget cancels all steps in progress and drops all groups, because noded has stopped them or is about to.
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

// IsRole reports whether a group is a resource group rather than a VM.
func (a *Agent) IsRole(group string) (is bool) {
	a.DB.View(func(s *pb.State) { is = s.Groups[group].GetType() == cluster.TypeRole })
	return is
}

// startRole commits that a group runs on this node, which authorizes the start, and starts the group. A group
// that was already online when clusterd started keeps its reported status.
func (a *Agent) startRole(ctx context.Context, act cluster.StartMachine) error {
	cmd := a.groupReport(act.Group, act.Epoch, pb.GroupState_GROUP_STATE_STARTING, message.Text{})
	a.DB.View(func(s *pb.State) {
		if st := s.Groups[act.Group].GetStatus(); st.GetEpoch() == act.Epoch && st.GetNode() == a.ID.NodeID &&
			st.State == pb.GroupState_GROUP_STATE_ONLINE {
			cmd.GetGroupReport().Status = proto.Clone(st).(*pb.GroupStatus)
		}
	})
	if _, err := a.Propose(ctx, cmd); err != nil {
		return err
	}
	a.Roles.run(act.Group, act.NodeEpoch)
	return nil
}
