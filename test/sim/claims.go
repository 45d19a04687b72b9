package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/provision"
)

// claimsTheme makes administrators restore and change VMs under claims, on any node, while others start,
// migrate and cancel.
var claimsTheme = theme{"claims", []chance{
	{"clusterd restarts", 6, ""},
	{"clusterd hangs", 8, ""},
	{"clusterd crashes", 3, ""},
	{"noded crashes", 3, ""},
	{"node hangs", 5, ""},
	{"power fails", 5, ""},
	{"node is cut off", 8, ""},
	{"node is not heard", 6, ""},
	{"path to a LUN is lost", 3, ""},
	{"network is slow", 3, ""},
	{"QEMU crashes", 3, ""},
}, []chance{{"wish", 15, ""}, {"move", 5, ""}, {"storage", 20, ""}, {"restore", 40, ""}, {"change", 10, ""}, {"cancel a task", 8, ""}}}

// claimCheck verifies that a claim's holder changes a VM's files only while the log has that claim and no
// conflicting operation.
type claimCheck struct {
	w *world
	// These are as of the newest entry of the log: the volume of each VM, the tokens of the claims, and the VMs being copied.
	volumes map[string]string
	tokens  map[uint64]bool
	copying map[string]bool
}

// applied follows the log.
func (c *claimCheck) applied(s *pb.State) {
	if err := cluster.CheckTasks(s); err != nil {
		c.w.fail("claims", "%v", err)
	}
	if c.w.opt.Theme != claimsTheme.name {
		return
	}
	c.volumes = map[string]string{}
	c.tokens = map[uint64]bool{}
	c.copying = map[string]bool{}
	for name, g := range s.Groups {
		c.volumes[name], c.copying[name] = g.Volume, g.StorageMove.GetStep() == pb.StorageStep_STORAGE_STEP_COPYING
	}
	for _, t := range s.Claims {
		c.tokens[t.Ref] = true
	}
}

// replaces is called when a node replaces a VM's disks on a volume with restored ones.
func (c *claimCheck) replaces(n *node, claim *pb.TaskBegin, volume string) {
	g := claim.Machine
	switch {
	case !c.tokens[claim.Token]:
		c.w.fail("claims", "%s replaces the disks of %s after its claim has ended", n.name, g)
	case c.volumes[g] != volume || c.copying[g]:
		c.w.fail("claims", "%s replaces the disks of %s on %s, which has moved or is moving", n.name, g, volume)
	}
	for _, other := range c.w.nodes {
		runs := func(m *machine) bool {
			return m.group == g && !m.p.dead && other.noded != nil && other.noded.permit() == nil
		}
		if slices.ContainsFunc(other.machines, runs) {
			c.w.fail("claims", "%s replaces the disks of %s, which runs on %s", n.name, g, other.name)
		}
	}
	c.w.done.Replaced++
}

// left describes any claims or leftovers that remain after the cluster has settled.
func (c *claimCheck) left(s *pb.State) string {
	if len(s.Claims)+len(s.Leftovers) > 0 && c.w.incarnation == 0 {
		return fmt.Sprintf("claims or leftovers remain: %v %v", s.Claims, s.Leftovers)
	}
	return ""
}

// needsClaims reports whether the theme needs a database of today's format from its beginning.
func (w *world) needsClaims() bool {
	return w.opt.Theme == claimsTheme.name || w.opt.Theme == fillsTheme.name || w.triesVerdict()
}

// switchPower starts a VM or cuts its power, and records that in the history of desired states.
func (a *admin) switchPower(c *clusterd, client int, g string, desire pb.Desire) {
	i := a.w.checks.history.begin(client, wish{group: g, in: c.incarnation, write: true, value: desire})
	res, err := c.propose(&pb.Command{
		Kind: &pb.Command_GroupDesire{GroupDesire: &pb.GroupDesire{Name: g, Desire: desire, Hard: desire == pb.Desire_DESIRE_STOPPED}},
	})
	if res != nil {
		a.w.checks.history.end(i, desire, err != nil)
	}
}

// restore is `backup restore --replace`.
func (a *admin) restore(c *clusterd, client int, g string) {
	claim := &pb.TaskBegin{Operation: pb.Operation_OPERATION_RESTORE, Machine: g}
	p := &provisioning{a: a, c: c, client: client}
	err := p.replace(claim, false, builder(func(ctx context.Context, to provision.Target, commit func() error) error {
		err := c.pass(ctx, a.w.e.between(time.Second, 10*time.Second), to.Volume)
		if err == nil {
			err = commit()
		}
		if err == nil { // a volume may be slow
			err = c.pass(context.WithoutCancel(ctx), a.w.e.between(100*time.Millisecond, 5*time.Second), to.Volume)
		}
		if err == nil {
			err = c.n.noded.permit() // as for every write to a volume
		}
		if err == nil {
			a.w.checks.claims.replaces(c.n, claim, to.Volume)
		}
		return err
	}))
	a.w.tell("admin", "restores %s, at %s: %v", g, c.n.name, err)
}

// change holds a claim for a change of settings, which may run beside a storage move.
func (a *admin) change(c *clusterd, g string) {
	claim := &pb.TaskBegin{Operation: pb.Operation_OPERATION_SETTINGS_CHANGE, Machine: g}
	err := c.agent.Claims.Run(c.agent.Ctx, claim, func(ctx context.Context) error {
		volume := c.db.State().Groups[g].GetVolume()
		ctx, err := c.agent.Claims.Commit(ctx)
		if err == nil {
			err = c.pass(ctx, a.w.e.between(100*time.Millisecond, 5*time.Second), volume)
		}
		if err == nil && c.n.noded.permit() == nil && a.w.checks.claims.volumes[g] != volume {
			a.w.fail("claims", "%s writes the settings of %s to %s, from which it has moved", c.n.name, g, volume)
		}
		return err
	})
	a.w.tell("admin", "changes %s, at %s: %v", g, c.n.name, err)
}

// cancelTask cancels a random task. It skips starts and stops, because the history of desired states would
// not record the cancellation.
func (a *admin) cancelTask(c *clusterd) {
	tasks := slices.DeleteFunc(cluster.OpenTasks(c.db.State()), func(t *pb.Task) bool {
		return t.Operation == pb.Operation_OPERATION_START || t.Operation == pb.Operation_OPERATION_STOP
	})
	if len(tasks) > 0 {
		t := tasks[a.w.e.rand.IntN(len(tasks))]
		cancel := &pb.TaskCancel{Id: t.Id, Force: a.w.e.chance(2)}
		a.proposeAndLog(c, "cancels "+cluster.TaskTitle(t).String(), &pb.Command{Kind: &pb.Command_TaskCancel{TaskCancel: cancel}})
	}
}
