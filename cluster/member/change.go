package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/claim"
	"quorate/internal/shell"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// changeTimeout is how long a change may take. A guest may need some seconds to release a device.
const changeTimeout = 2 * time.Minute

// How long a change waits for the lane of its machine, and how often it polls.
const (
	laneTimeout = 10 * time.Second
	lanePoll    = 10 * time.Millisecond
)

// ChangeMachine changes a machine of this node. Nothing else is done with the machine meanwhile.
// saved: it has a saved state, from which it continues with its former settings.
func (m *Member) ChangeMachine(ctx context.Context, name, folder string, saved bool, c changes.Change) (changes.Result, error) {
	var out changes.Result
	release, err := m.takeLanes(ctx, name)
	if err != nil {
		return out, err
	}
	defer release()
	// A caller who gives up does not leave half a change.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return out, err
	}
	var asked []changes.Difference
	out, err = changes.Run(ctx, m.Host, folder, mc, c, func(was, next vm.Settings) error {
		asked = changes.Differences(was, next)
		if err := m.mayChange(name, folder, was, next); err != nil || mc == nil || len(next.Networks) <= len(was.Networks) {
			return err
		}
		// The address is claimed before the NIC is plugged in: another machine may be starting with it, or getting it too.
		running := mc.Settings()
		running.Networks = slices.Concat(running.Networks, next.Networks[len(was.Networks):])
		if err := m.ClaimIdentity(ctx, name, running); err != nil {
			return cmp.Or(m.mayChange(name, folder, was, next), err) // the replica now has the other claim
		}
		return nil
	})
	if saved {
		out.Waits = asked
	}
	if errors.Is(err, changes.ErrRefused) {
		err = connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if mc != nil { // another machine may next get the address of a NIC that was removed, or was not added
		_ = m.ClaimIdentity(ctx, name, mc.Settings()) // the agent repeats it
	}
	if err == nil {
		m.Log.Info("machine changed", zap.String("machine", name), zap.String("change", fmt.Sprintf("%T", c)), zap.Int("at its next start", len(out.Waits)))
	}
	return out, err
}

// takeLanes keeps this node's agent from working on a machine until release. Under a claim, only an action that has just ended can
// still have the machine's lane, so takeLanes waits for it; the operations on the disks are kept away by the claim, if they conflict.
func (m *Member) takeLanes(ctx context.Context, name string) (release func(), err error) {
	machine, storage := cluster.StartMachine{Group: name}.Lane(), cluster.MoveStorage{Group: name}.Lane()
	backup := cluster.RunBackup{Group: name}.Lane()
	claimed := claim.ID(ctx) != 0
	for deadline := time.Now().Add(laneTimeout); !m.Busy.Begin(machine); time.Sleep(lanePoll) {
		if !claimed || time.Now().After(deadline) {
			return nil, m.errBusy(ctx, name)
		}
	}
	if claimed {
		return func() { m.Busy.End(machine) }, nil
	}
	if !m.Busy.Begin(storage) {
		m.Busy.End(machine)
		return nil, m.errBusy(ctx, name)
	}
	if !m.Busy.Begin(backup) {
		m.Busy.End(storage)
		m.Busy.End(machine)
		return nil, m.errBusy(ctx, name)
	}
	return func() { m.Busy.End(backup); m.Busy.End(storage); m.Busy.End(machine) }, nil
}

// errBusy refuses a change of a VM on which this node's agent works. It names the operation, if the database has one.
func (m *Member) errBusy(ctx context.Context, name string) error {
	why := ""
	m.DB.View(func(s *pb.State) {
		// A rename can run beside no operation, so each one that holds the VM is in its way.
		why = cluster.WaitsFor(s, name, pb.Operation_OPERATION_RENAME, claim.ID(ctx))
	})
	if why == "" {
		why = fmt.Sprintf("its node is still working on its process, which may not answer. Check `clusterctl vm show %s`, and repeat the command",
			shell.Quote(name))
	}
	return refusal("%s cannot be changed now: %s", name, why)
}

// mayChange refuses new settings that nodes of an older version could not read, and cards with the
// address of another machine's.
func (m *Member) mayChange(name, folder string, was, next vm.Settings) (err error) {
	m.DB.View(func(s *pb.State) {
		older := func(v vm.Settings) bool { return reflect.DeepEqual(v, resources.AsOf(v, cluster.FormatOf(s))) }
		if older(was) && !older(next) {
			err = cluster.Has(s, cluster.MachineFormat)
		}
	})
	if err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if len(next.Networks) <= len(was.Networks) {
		return nil
	}
	for other, place := range m.Machines() {
		if both := (vm.Place{Settings: next, Folder: folder}).Shares(place); other != name && both != "" && (vm.Place{Settings: was, Folder: folder}).Shares(place) == "" {
			return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s already has %s: choose another address, or leave it out for a new one (`clusterctl vm show %s`)", other, both, shell.Quote(other)))
		}
	}
	if other, shared := m.RunsWithIdentityOf(name, next); other != "" {
		return refusal("%s still runs with %s: stop and start it first, or choose another address", other, shared)
	}
	return nil
}
