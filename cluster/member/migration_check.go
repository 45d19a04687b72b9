package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	migrator "quorate/migration/agent"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/qmp"
	"quorate/migration"
)

// Compare adds findings on whether another node meets a VM's requirements.
func (m *Member) Compare(ctx context.Context, mc agent.Machine, to uint64, res *apipb.MigrationCheckResponse) error {
	var volume string
	m.DB.View(func(s *pb.State) { volume = s.Groups[mc.Name()].GetVolume() })
	settings, err := mc.Now(ctx)
	if err != nil {
		return err
	}
	found, err := m.Suits(ctx, settings, volume, to)
	for _, f := range found {
		res.Findings = append(res.Findings, Finding(f.Severity, f.What, f.Text))
	}
	return err
}

// Finding builds one finding of a migration check.
func Finding(s migration.Severity, what, text string) *apipb.MigrationFinding {
	word := "warning"
	if s == migration.Fault {
		word = "error"
	}
	return &apipb.MigrationFinding{Severity: word, What: what, Text: text}
}

// Check fills in the obstacles to a migration, and a forecast.
func (m *Member) Check(ctx context.Context, mc agent.Machine, to uint64, res *apipb.MigrationCheckResponse) error {
	var volume string
	var ways []agent.Route
	var port uint64
	var opts *pb.MigrationOptions
	m.DB.View(func(s *pb.State) {
		g, dst := s.Groups[mc.Name()], s.Nodes[to]
		volume, port = g.GetVolume(), dst.GetApiPort()
		ways, opts = agent.MigrationRoutes(s, s.Nodes[m.ID.NodeID], dst), agent.OptionsOf(s, nil)
		if st := g.GetStatus().GetState(); st != pb.GroupState_GROUP_STATE_ONLINE {
			res.Findings = append(res.Findings, Finding(migration.Fault,
				"machine", fmt.Sprintf("%s is not running (it is %s): only a running VM can be migrated live", mc.Name(), cluster.GroupStateOf(st))))
		}
		if why := cluster.Barred(s, g, to); why != "" {
			res.Findings = append(res.Findings,
				Finding(migration.Fault, "policy", fmt.Sprintf("%s must not run on %s: %s", mc.Name(), dst.GetName(), why)))
		}
		if dst.GetState() != pb.NodeState_NODE_STATE_UP {
			res.Findings = append(res.Findings, Finding(migration.Fault, "node", fmt.Sprintf("%s is down", dst.GetName())))
		}
	})
	settings, err := mc.Now(ctx)
	if err != nil {
		return err
	}
	found, err := m.Suits(ctx, settings, volume, to)
	if err != nil {
		res.Findings = append(res.Findings, Finding(migration.Fault, "path", err.Error()))
	}
	for _, f := range found {
		res.Findings = append(res.Findings, Finding(f.Severity, f.What, f.Text))
	}
	way, dial, skipped, err := m.FindRoute(ctx, to, port, ways)
	for _, text := range skipped {
		res.Findings = append(res.Findings, Finding(migration.Warning, "path", text))
	}
	if err != nil {
		res.Findings = append(res.Findings, Finding(migration.Fault, "path", err.Error()))
		return nil
	}
	c, seen, why, err := m.CarriageTo(ctx, mc, to, settings.MemoryMiB, true, opts, dial)
	if err != nil {
		return err
	}
	res.Network, res.Carriage, res.Rate = way.Network, c.String(), seen.Link
	if why != "" {
		res.Carriage += " (" + why + ")"
	}
	return m.forecast(ctx, mc, seen, opts, res)
}

// forecast estimates the duration of a migration from the VM's current dirty rate. The rate is measured only
// with KVM, because without KVM the measurement can crash QEMU.
func (m *Member) forecast(
	ctx context.Context, mc agent.Machine, seen migration.Measured, opts *pb.MigrationOptions, res *apipb.MigrationCheckResponse,
) error {
	bytes, err := agent.Resident(mc.PID())
	if err != nil {
		return err
	}
	res.Bytes = bytes
	mon, err := mc.(migrator.QEMU).Monitor(ctx)
	if err != nil {
		return err
	}
	kvm, err := mon.QueryKVM(ctx)
	if err != nil {
		return err
	}
	still := mon.Version().LosesChanges(kvm)
	if kvm.Enabled {
		if res.DirtyRate, err = mon.DirtyRate(ctx, dirtyRatePeriod); errors.Is(err, qmp.ErrNoDirtyRate) {
			res.Findings = append(res.Findings, Finding(migration.Warning, "machine",
				fmt.Sprintf("QEMU could not measure how fast %s changes its memory, so the migration may take longer than forecast", mc.Name())))
		} else if err != nil {
			return err
		}
	}
	rate := seen.Link
	if seen.Limit > 0 {
		rate = min(rate, seen.Limit)
	}
	limits, err := agent.Bounds(opts)
	if err != nil {
		return err
	}
	pause := cmp.Or(limits.PauseLimit, agent.DefaultPause)
	expected := migration.Expected(bytes, rate, res.DirtyRate, pause)
	if still { // the VM is paused for the whole copy
		pause = expected
		res.Findings = append(res.Findings, Finding(migration.Warning, "qemu", fmt.Sprintf("%s is paused while it is copied, "+
			"because QEMU %v without KVM misses memory changes of a running VM; use KVM, or QEMU 9.0 or later", mc.Name(), mon.Version())))
	}
	if seen.Link <= 0 {
		res.Findings = append(res.Findings, Finding(migration.Warning, "path",
			"the speed of the network could not be measured: the journal of clusterd on the source node has the reason"))
		return nil
	}
	if expected < 0 {
		res.Findings = append(res.Findings, Finding(migration.Warning, "machine", fmt.Sprintf("%s changes %d MiB/s of its memory, "+
			"and the network path carries %d: the copy cannot finish while the VM runs at full speed", mc.Name(), res.DirtyRate>>20, rate>>20)))
		return nil
	}
	res.ExpectedMs, res.ExpectedPauseMs = expected.Milliseconds(), pause.Milliseconds()
	return nil
}

// dirtyRatePeriod is how long a VM's dirty rate is measured.
const dirtyRatePeriod = time.Second
