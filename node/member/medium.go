package member

import (
	"context"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
)

// ChangeMedium changes the ISO image in the CD drive of a VM on this node. It changes the settings first, so
// that the VM never restarts with the ejected image, and then the running VM. Other actions on the VM are
// excluded meanwhile, because a migration would carry the old image along.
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
		return true, rpcerr.Refused(catalog.ChangeAtNextStart.Err(name, err))
	}
	m.Log.Info("ISO image changed", zap.String("machine", name), zap.String("medium", iso))
	return true, nil
}

// RunningMachine returns the handle of a VM that has a process on this node, or nil. It also finds VMs that a
// freshly started clusterd has not scanned yet.
func (m *Member) RunningMachine(ctx context.Context, name string) (*vm.Machine, error) {
	if mc, is := m.Agent.Machine(name).(*vm.Machine); is && !mc.Gone() {
		return mc, nil
	}
	mc, err := m.Agent.Host.Lookup(ctx, name)
	if mc != nil {
		m.Agent.Adopt(mc)
	}
	return mc, err
}
