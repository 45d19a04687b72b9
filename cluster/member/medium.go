package member

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/resources/vm"
)

// ChangeMedium changes what is in the drive of a machine of this node: first in its settings,
// so that it never starts again with what was taken out, then where it runs. Nothing else is
// done with the machine meanwhile: one that moves would take the former medium along.
func (m *Member) ChangeMedium(ctx context.Context, name, folder, iso string, force bool) (running bool, err error) {
	release, err := m.takeLanes(ctx, name)
	if err != nil {
		return false, err
	}
	defer release()
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return false, err
	}
	if err := vm.SetMedium(folder, iso); err != nil {
		return false, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if mc == nil {
		return false, nil
	}
	if err := mc.ChangeMedium(ctx, iso, force); err != nil {
		return true, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("the change applies from the next start of %s, and not yet: %w", name, err))
	}
	m.Log.Info("medium changed", zap.String("machine", name), zap.String("medium", iso))
	return true, nil
}

// RunningMachine is the handle of a machine that has a process here, or nil. A clusterd that
// has just started may not have looked yet.
func (m *Member) RunningMachine(ctx context.Context, name string) (*vm.Machine, error) {
	if mc, is := m.Machine(name).(*vm.Machine); is && !mc.Gone() {
		return mc, nil
	}
	mc, err := m.Host.Lookup(ctx, name)
	if mc != nil {
		m.Adopt(mc)
	}
	return mc, err
}
