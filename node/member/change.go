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
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/claim"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// changeTimeout is how long a change may take. A guest may need some seconds to release a device.
const changeTimeout = 2 * time.Minute

// How long a change waits for its VM's lane, and how often it polls.
const (
	laneTimeout = 10 * time.Second
	lanePoll    = 10 * time.Millisecond
)

// ChangeMachine changes a VM on this node, excluding other actions on the VM meanwhile. saved means that the
// VM has a saved state, from which it will resume with its previous settings.
func (m *Member) ChangeMachine(ctx context.Context, name, folder string, saved bool, c changes.Change) (changes.Result, error) {
	var out changes.Result
	release, err := m.takeLanes(ctx, name)
	if err != nil {
		return out, err
	}
	defer release()
	// A cancelled request must not leave a partial change.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return out, err
	}
	grown, err := m.admitGrowth(ctx, name, mc, c)
	if err != nil {
		return out, err
	}
	defer grown()
	var asked []changes.Difference
	out, err = changes.Run(ctx, m.Agent.Host, folder, mc, c, func(was, next vm.Settings) error {
		asked = changes.Differences(was, next)
		if err := cmp.Or(m.mayChange(name, folder, was, next), m.mayChangeDisks(name, folder, was, next, c)); err != nil {
			return err
		}
		if err := m.Agent.ClaimVolumes(ctx, name, next); err != nil || mc == nil || len(next.Networks) <= len(was.Networks) {
			return err
		}
		// Claim the MAC address before the NIC is plugged in: another VM may be starting with it, or adding
		// it too.
		running := mc.Settings()
		running.Networks = slices.Concat(running.Networks, next.Networks[len(was.Networks):])
		if err := m.Agent.ClaimIdentity(ctx, name, running); err != nil {
			return cmp.Or(m.mayChange(name, folder, was, next), err) // the replica now has the other claim
		}
		return nil
	})
	if saved && !changes.OnlyLimits(c) {
		out.Waits = asked
	}
	if errors.Is(err, changes.ErrRefused) {
		err = connect.NewError(connect.CodeFailedPrecondition, err)
	}
	m.settleVolumes(ctx, folder, mc)
	if mc != nil { // frees the MAC address of a NIC that was removed or not added
		_ = m.Agent.ClaimIdentity(ctx, name, mc.Settings()) // the agent retries on failure
	}
	if err == nil {
		m.Log.Info("VM changed", zap.String("machine", name), zap.String("change", fmt.Sprintf("%T", c)),
			zap.Int("at its next start", len(out.Waits)))
	}
	return out, err
}

// takeLanes keeps this node's agent from working on a VM until release is called. Under a claim, only an
// action that is just finishing can still hold the VM's lane, so takeLanes waits for it. The claim itself
// excludes conflicting disk operations.
func (m *Member) takeLanes(ctx context.Context, name string) (release func(), err error) {
	machine, storage := cluster.StartMachine{Group: name}.Lane(), cluster.MoveStorage{Group: name}.Lane()
	backup := cluster.RunBackup{Group: name}.Lane()
	claimed := claim.ID(ctx) != 0
	for deadline := time.Now().Add(laneTimeout); !m.Agent.Busy.Begin(machine); time.Sleep(lanePoll) {
		if !claimed || time.Now().After(deadline) {
			return nil, m.errBusy(ctx, name)
		}
	}
	if claimed {
		return func() { m.Agent.Busy.End(machine) }, nil
	}
	if !m.Agent.Busy.Begin(storage) {
		m.Agent.Busy.End(machine)
		return nil, m.errBusy(ctx, name)
	}
	if !m.Agent.Busy.Begin(backup) {
		m.Agent.Busy.End(storage)
		m.Agent.Busy.End(machine)
		return nil, m.errBusy(ctx, name)
	}
	return func() { m.Agent.Busy.End(backup); m.Agent.Busy.End(storage); m.Agent.Busy.End(machine) }, nil
}

// errBusy refuses a change of a VM that this node's agent is working on. It names the operation, if the
// database has one.
func (m *Member) errBusy(ctx context.Context, name string) error {
	why := message.Text{}
	m.DB.View(func(s *pb.State) {
		// A rename conflicts with every operation, so this finds whichever one holds the VM.
		why = cluster.WaitsFor(s, name, pb.Operation_OPERATION_RENAME, claim.ID(ctx))
	})
	if why.IsZero() {
		why = catalog.ProcessStillBusy.With(name)
	}
	return rpcerr.Refused(catalog.CannotChangeNow.Err(name, why))
}

// formatFor returns the oldest format of the database in which all nodes know these settings.
func formatFor(s vm.Settings) uint32 {
	format := uint32(cluster.OldestFormat)
	for format < cluster.Format && !reflect.DeepEqual(s, resources.AsOf(s, format)) {
		format++
	}
	return format
}

// mayChange refuses new settings that older nodes could not read, and NICs with the MAC address of another
// VM.
func (m *Member) mayChange(name, folder string, was, next vm.Settings) (err error) {
	m.DB.View(func(s *pb.State) {
		if formatFor(was) <= cluster.FormatOf(s) {
			err = cluster.Has(s, formatFor(next))
		}
	})
	if err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if len(next.Networks) <= len(was.Networks) {
		return nil
	}
	for other, place := range m.Agent.Machines() {
		if both := (vm.Place{Settings: next, Folder: folder}).Shares(place); other != name && both != "" &&
			(vm.Place{Settings: was, Folder: folder}).Shares(place) == "" {
			return rpcerr.Refused(catalog.MACAddressTaken.Err(other, both))
		}
	}
	if other, shared := m.Agent.RunsWithIdentityOf(name, next); other != "" {
		return rpcerr.Refused(catalog.MACAddressRunning.Err(other, shared))
	}
	return nil
}
