package sim

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// balanceCheck verifies that load balancing migrates no VM twice within an hour (by command timestamps), and
// that an update command runs exactly once per attempt, on a node without running VMs.
type balanceCheck struct {
	w     *world
	moved map[inGroup]int64
	ran   map[[4]uint64]bool // incarnation, update, node, run
	seen  map[uint64]bool    // commands
}

// applied is called with the database after each entry that is applied for the first time
// and was not refused.
func (c *balanceCheck) applied(incarnation uint64, cmd *pb.Command) {
	k := cmd.GetMigrationStart()
	if k.GetBalance() == "" || c.seen[cmd.Id] {
		return
	}
	c.seen[cmd.Id] = true
	c.w.done.Balanced++
	key := inGroup{incarnation, k.Group}
	if last, is := c.moved[key]; is && max(cmd.AtMs-last, last-cmd.AtMs) < time.Hour.Milliseconds() {
		c.w.fail("balance", "load balancing migrates %s at %d ms, and already did at %d", k.Group, cmd.AtMs, last)
	}
	c.moved[key] = cmd.AtMs
}

// balances reports whether load balancing is migrating the VM, which may happen at any time.
func balances(g *pb.Group) bool {
	return g.Migration != nil && g.BalancedMs != 0 && g.Migration.StartedMs == g.BalancedMs
}

// justBalanced reports whether load balancing began to migrate a VM so recently that its paused source may not have exited yet.
func justBalanced(g *pb.Group, nowMs int64) bool {
	const migrationMs = 30_000
	return g.BalancedMs != 0 && nowMs >= g.BalancedMs && nowMs-g.BalancedMs < migrationMs
}

// begins is called when a node begins the command of an update.
func (c *balanceCheck) begins(by *clusterd, update uint64, run uint32) {
	c.w.done.Commands++
	key := [4]uint64{by.incarnation, update, by.n.id, uint64(run)}
	if c.ran[key] {
		c.w.fail("update", "%s runs the command of update %d again, as run %d", by.n.name, update, run)
	}
	c.ran[key] = true
	for _, m := range by.n.machines {
		if m.in == by.incarnation && m.executes() {
			c.w.fail("update", "%s runs the command of update %d while it runs %s, process %d", by.n.name, update, m.group, m.pid)
		}
	}
}

// loads returns the simulated load of each node. The CPU load of each VM changes every few minutes.
func (c *clusterd) loads() map[uint64]cluster.NodeLoad {
	out := map[uint64]cluster.NodeLoad{}
	for _, n := range c.w.nodes {
		if n.clusterd == nil {
			continue
		}
		l := cluster.NodeLoad{Machines: map[string]resources.Load{}}
		for _, m := range n.machines {
			if m.in != c.incarnation || !m.executes() {
				continue
			}
			h := fnv.New32a()
			fmt.Fprint(h, m.group, c.w.e.now/(3*time.Minute))
			use := resources.Load{CPUMilli: int64(h.Sum32() % 6000)}
			l.Machines[m.group], l.Used = use, l.Used.Plus(use)
		}
		out[n.id] = l
	}
	return out
}

// balance changes the load-balancing level, or turns load balancing off.
func (a *admin) balance(c *clusterd) {
	levels := []pb.BalanceLevel{
		pb.BalanceLevel_BALANCE_LEVEL_HIGH, pb.BalanceLevel_BALANCE_LEVEL_HIGH, pb.BalanceLevel_BALANCE_LEVEL_MEDIUM,
		pb.BalanceLevel_BALANCE_LEVEL_OFF,
	}
	set := &pb.BalanceSettings{Level: levels[a.w.e.rand.IntN(len(levels))], AfterMs: 10_000}
	a.proposeAndLog(c, fmt.Sprintf("sets the level of the balance to %s", cluster.BalanceLevelOf(set.Level)), &pb.Command{
		AtMs: c.n.wall(), Kind: &pb.Command_BalanceSet{BalanceSet: &pb.BalanceSet{Settings: set, Fields: []string{"level", "after"}}},
	})
}

// update starts, resumes or cancels a rolling update.
func (a *admin) update(c *clusterd) {
	switch r := a.w.e.rand.IntN(8); {
	case r == 0:
		a.proposeAndLog(c, "cancels the update", &pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_UpdateEnd{UpdateEnd: &pb.UpdateEnd{}}})
	case r < 4:
		a.proposeAndLog(c, "goes on with the update",
			&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_UpdateResume{UpdateResume: &pb.UpdateResume{Skip: r == 1}}})
	default:
		u := &pb.Update{Command: "upgrade", LimitMs: 30_000, PatienceMs: 60_000, Force: pb.DrainForce(a.w.e.rand.IntN(3))}
		for _, i := range a.w.e.rand.Perm(len(a.w.nodes))[:1+a.w.e.rand.IntN(len(a.w.nodes))] {
			u.Nodes = append(u.Nodes, &pb.UpdateNode{Node: a.w.nodes[i].id})
		}
		a.proposeAndLog(c, fmt.Sprintf("updates %d nodes", len(u.Nodes)),
			&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: u}}})
	}
}

// command is a node's on-disk record of an update command.
type command struct {
	id    uint64
	run   uint32
	boot  int
	until time.Duration
	exit  int32
}

// updateCommands simulates update commands. It implements agent.Commands.
type updateCommands struct{ c *clusterd }

// BootID implements agent.Commands.
func (k updateCommands) BootID() string { return strconv.Itoa(k.c.n.boots) }

// Start implements agent.Commands.
func (k updateCommands) Start(update uint64, run uint32, _ string) error {
	c := k.c
	c.w.checks.balance.begins(c, update, run)
	c.n.command = command{id: update, run: run, boot: c.n.boots, until: c.w.e.now + c.w.e.between(100*time.Millisecond, 20*time.Second)}
	if c.w.e.chance(6) {
		c.n.command.exit = 1
	}
	return nil
}

// Wait implements agent.Commands.
func (k updateCommands) Wait(ctx context.Context, update uint64, run uint32, limit time.Duration) error {
	if n := k.c.n; n.command.id == update && n.command.run == run && n.command.boot == n.boots {
		k.c.p.await(min(n.command.until-k.c.w.e.now, limit), ctx.Done())
	}
	return ctx.Err()
}

// Exit implements agent.Commands.
func (k updateCommands) Exit(update uint64, run uint32) (int32, error) {
	if n := k.c.n; n.command.id != update || n.command.run != run || n.command.boot != n.boots {
		return 0, errors.New("there is no exit status")
	}
	return k.c.n.command.exit, nil
}

// Output implements agent.Commands.
func (updateCommands) Output(uint64, uint32) string { return "" }
