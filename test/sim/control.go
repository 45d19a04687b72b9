package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/migration"
)

// Pause stops the vCPUs once the VM's pending write has completed.
func (h *handle) Pause(ctx context.Context) error {
	if err := h.answers(ctx); err != nil {
		return err
	}
	m := h.m
	m.mig.settling = true
	for m.busy && !m.p.dead && ctx.Err() == nil {
		h.c.w.e.sleep(20 * time.Millisecond)
	}
	m.mig.settling = false
	if m.busy || m.p.dead {
		return errMachine
	}
	if m.running {
		m.pause("paused")
		m.mig.run = migration.Paused
	}
	return nil
}

// control restarts, resets, pauses or resumes a VM.
func (a *admin) control(c *clusterd, g string) {
	op := pb.Operation_OPERATION_RESTART + pb.Operation(a.w.e.rand.IntN(4))
	a.proposeAndLog(c, fmt.Sprintf("asks for a %s of %s", cluster.OperationName(op), g),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_GroupControl{GroupControl: &pb.GroupControl{Name: g, Operation: op}}})
}

// shutdown shuts the cluster down, or calls that off.
func (a *admin) shutdown(c *clusterd) {
	if a.w.e.chance(2) {
		a.proposeAndLog(c, "calls the shutdown off",
			&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_ShutdownCancel{ShutdownCancel: &pb.ShutdownCancel{}}})
		return
	}
	begin := &pb.ShutdownBegin{Stop: a.w.e.chance(3)}
	a.proposeAndLog(c, "shuts the cluster down", &pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_ShutdownBegin{ShutdownBegin: begin}})
}

// checkShutdown fails if a group starts or begins to migrate in a cluster that is shut down.
func (c *drainCheck) checkShutdown(s *pb.State, cmd *pb.Command) {
	if x := s.Cluster.Shutdown; x == nil || x.Phase > pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN || c.seen[cmd.Id] {
		return
	}
	r := cmd.GetGroupReport()
	if r.GetStatus().GetState() == pb.GroupState_GROUP_STATE_STARTING && r.Name != cluster.ClusterGroup || cmd.GetMigrationStart() != nil {
		c.w.fail("drain", "the cluster is shut down, and has accepted %v", cmd)
	}
}

// executes reports whether a process of a group runs on any node.
func (c *drainCheck) executes(group string) bool {
	return slices.ContainsFunc(c.w.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.machines, func(m *machine) bool { return m.group == group && m.executes() })
	})
}
