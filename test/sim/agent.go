package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/options"
	"quorate/resources"
)

// storageDir is where volumes are mounted.
const storageDir = "/ClusterStorage"

// startAgent runs the product's agent on this node's simulated noded, VMs and clock.
func (c *clusterd) startAgent(db *replica) error {
	a, err := agent.New(newContext(context.Background()), agent.Config{
		Cluster: clusterAdapter{c}, Server: &agent.Server{Opt: options.Node{Name: c.n.name, StorageDir: storageDir}},
		ID: &trust.Identity{ClusterID: c.w.id, NodeID: c.n.id, NodeName: c.n.name}, DB: db.Database, Profile: c.w.profile, Log: zap.NewNop(),
		World: agent.World{
			Clock: clock{c}, Machines: machines{c}, Transfers: transfers{c}, Services: services{c}, Commands: updateCommands{c}, Guest: guestOf,
			Checkpoints: folders{c}, FillDisks: folders{c}.fill, Backups: backupData{c}, Networks: serverNetworks{c},
			Power: func(p *pb.PowerSwitch) agent.PowerSwitch { return powerSwitch{c, p} },
		},
	})
	if err != nil {
		return err
	}
	if c.w.changesImages() {
		a.World.Images = serverImages{c.n}
	}
	a.Keeper = keeperClient{c: c}
	c.agent = a
	c.p.spawn(a.Run)
	return nil
}

// clusterAdapter gives the agent access to the simulated cluster. It implements agent.Cluster.
type clusterAdapter struct{ c *clusterd }

// Propose implements agent.Cluster.
func (p clusterAdapter) Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	cmd.Id = p.c.w.e.rand.Uint64() | 1
	return p.ProposeAgain(ctx, cmd)
}

// ProposeAgain implements agent.Cluster.
func (p clusterAdapter) ProposeAgain(ctx context.Context, cmd *pb.Command) (*pb.Result, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return p.c.proposeWithin(ctx, cmd)
}

// Barrier implements agent.Cluster.
func (p clusterAdapter) Barrier(context.Context) error { return p.c.barrier() }

// Ticked implements agent.Cluster: the length of a tick never changes here.
func (p clusterAdapter) Ticked() time.Duration { return p.c.w.e.now }

var errNoWay = errors.New("nothing is asked of other nodes here")

// RemoteTo implements agent.Cluster.
func (clusterAdapter) RemoteTo(uint64) (*peer.Node, func(), error) { return nil, nil, errNoWay }

// Dial implements agent.Cluster.
func (clusterAdapter) Dial(context.Context, uint64, string, string) (net.Conn, error) {
	return nil, errNoWay
}

// clock is the node's simulated clock, as its clusterd sees it.
type clock struct{ c *clusterd }

// Now implements agent.Clock.
func (k clock) Now() time.Time { return k.c.n.now() }

// WallMS implements agent.Clock.
func (k clock) WallMS() int64 { return k.c.n.wall() }

// WithTimeout implements agent.Clock.
func (k clock) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return k.c.p.withTimeout(ctx, k.c.n.real(d))
}

// largeClusterPoll is the minimum interval between an agent's reconcile passes in a large cluster.
const largeClusterPoll = 300 * time.Millisecond

// Wait implements agent.Clock.
func (k clock) Wait(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error {
	if or != nil && k.c.many() { // the agent's loop
		k.c.w.e.sleep(largeClusterPoll)
		d *= 5
	}
	k.c.p.await(k.c.n.real(d), changed, or, ctx.Done())
	return ctx.Err()
}

// Go implements agent.Clock.
func (k clock) Go(f func()) { k.c.p.spawn(f) }

// guestOf returns the observed state of a VM's guest.
func guestOf(mc agent.Machine, lm cluster.LocalMachine, _ bool) *cluster.LocalGuest {
	m := mc.(*handle).m
	if lm.Hung {
		return &cluster.LocalGuest{Unseen: true, Hung: m.n.w.e.now - m.stopped}
	}
	g := &cluster.LocalGuest{Agent: m.running}
	if m.silent != 0 {
		g.Silent = m.n.w.e.now - m.silent
	}
	return g
}

var (
	errKeeper  = errors.New("noded does not answer")
	errMachine = errors.New("the machine could not be started")
)

// services runs the resources of groups. A service is a process without a cluster volume. For a LUN, only
// reachability is simulated.
type services struct{ c *clusterd }

// Populated implements agent.Services.
func (s services) Populated() (groups []string, _ error) {
	for _, m := range s.c.n.machines {
		if m.isRole() {
			groups = append(groups, m.group)
		}
	}
	slices.Sort(groups)
	return groups, nil
}

// End implements agent.Services.
func (s services) End(_ context.Context, group string) error {
	if m := s.c.n.machine(group); m != nil {
		m.quit()
	}
	return nil
}

// Runner implements agent.Services.
func (s services) Runner(group string, res *pb.Resource, _ []*pb.Resource, _ uint64) agent.Runner {
	if res.Type == resources.TypeDisk {
		return ownDisk{s.c.n, group}
	}
	return daemon{s, group}
}

// daemon is a group's service.
type daemon struct {
	services
	group string
}

// Start implements agent.Runner.
func (d daemon) Start(ctx context.Context) error {
	d.c.w.e.sleep(d.c.w.e.between(20*time.Millisecond, 400*time.Millisecond) + d.c.n.slowStart)
	if err := ctx.Err(); err != nil {
		return err
	}
	// Without a lease, noded keeps the cgroup of services frozen, and kills what starts in it (Keeper.enforceServiceLease).
	isShut := d.c.n.noded != nil && (d.c.n.noded.state != "active" || d.c.n.noded.groupsStopped)
	if d.c.w.e.chance(40) || d.c.n.cutOff || isShut || d.c.n.machine(d.group) == nil && d.c.n.launch(d.group, "", false) == nil {
		return errMachine
	}
	return nil
}

// Stop implements agent.Runner.
func (d daemon) Stop(ctx context.Context) error {
	d.c.w.e.sleep(d.c.w.e.between(10*time.Millisecond, time.Second))
	return d.Force(ctx)
}

// Force implements agent.Runner.
func (d daemon) Force(ctx context.Context) error { return d.End(ctx, d.group) }

// Check implements agent.Runner.
func (d daemon) Check(context.Context, bool) (bool, error) { return d.c.n.machine(d.group) != nil, nil }

// ownDisk is a group's own LUN.
type ownDisk struct {
	n     *node
	group string
}

// Start implements agent.Runner.
func (d ownDisk) Start(context.Context) error {
	if d.n.cutOff {
		return fmt.Errorf("%s is not reached", ownLUN(d.group))
	}
	d.n.ownMounts[d.group] = true
	return nil
}

// Stop implements agent.Runner.
func (d ownDisk) Stop(context.Context) error {
	delete(d.n.ownMounts, d.group)
	return nil
}

// Force implements agent.Runner.
func (d ownDisk) Force(ctx context.Context) error { return d.Stop(ctx) }

// Check implements agent.Runner.
func (d ownDisk) Check(context.Context, bool) (bool, error) {
	if d.n.ownMounts[d.group] && d.n.cutOff {
		return true, fmt.Errorf("%s is not reached", ownLUN(d.group))
	}
	return d.n.ownMounts[d.group], nil
}
