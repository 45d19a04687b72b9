package member

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// changeTimeout is how long a change may take. A guest may need some seconds to release a device.
const changeTimeout = 2 * time.Minute

// ChangeMachine changes a machine of this node. Nothing else is done with the machine meanwhile.
// saved: it has a saved state, from which it continues with its former settings.
func (m *Member) ChangeMachine(ctx context.Context, name, folder string, saved bool, c changes.Change) (changes.Result, error) {
	var out changes.Result
	for _, lane := range []string{cluster.StartMachine{Group: name}.Lane(), cluster.MoveStorage{Group: name}.Lane()} {
		if !m.Busy.Begin(lane) {
			return out, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is being started, stopped, moved or backed up: run the command again when that has finished", name))
		}
		defer m.Busy.End(lane)
	}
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
		return m.mayChange(name, folder, was, next)
	})
	if saved {
		out.Waits = asked
	}
	if errors.Is(err, changes.ErrRefused) {
		err = connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err == nil {
		m.Log.Info("machine changed", zap.String("machine", name), zap.String("change", fmt.Sprintf("%T", c)), zap.Int("at its next start", len(out.Waits)))
	}
	return out, err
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
	return nil
}
