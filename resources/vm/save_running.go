package vm

import (
	"context"
	"errors"
	"io"
	"time"

	"quorate/host/qemu/qmp"
)

const (
	// savePause is QEMU's downtime limit for saving a running VM.
	savePause = 30 * time.Millisecond
	// saveRounds is after how many rounds a guest that changes its memory too fast is paused for the rest.
	saveRounds = 10
	// saveSizePercent is the size of the state, relative to the memory, from which the guest is paused too. Ten
	// rounds of a large, busy VM would write terabytes. States below minSaveLimit bytes are not limited.
	saveSizePercent = 125
	minSaveLimit    = 8 << 30
	// savePoll is how often QEMU is asked whether it has paused the VM, which adds to the pause.
	savePoll = 2 * time.Millisecond
)

// SaveRunning is like Save, but pauses the VM only for the last part of its memory, and then resumes it.
// paused is called during that pause, when the disks are consistent with the saved memory. After an error the
// VM may be paused.
func (m *Machine) SaveRunning(ctx context.Context, path string, paused func(context.Context) error) (StateInfo, error) {
	return m.saveTo(path, func(f io.Writer) (StateInfo, error) {
		mon, err := m.Monitor(ctx)
		if err != nil {
			return StateInfo{}, err
		}
		kvm, err := mon.QueryKVM(ctx)
		if err == nil && mon.Version().LosesChanges(kvm) {
			err = m.Pause(ctx)
		}
		if err != nil {
			return StateInfo{}, err
		}
		info, err := m.send(ctx, mon, f, func(ctx context.Context) error {
			if err := untilSwitchover(ctx, mon); err != nil {
				return err
			}
			if err := paused(ctx); err != nil {
				return err
			}
			return mon.MigrateContinue(ctx, qmp.MigrationPreSwitchover)
		})
		if err != nil {
			return info, err
		}
		return info, mon.Cont(ctx) // before the file is made durable
	})
}

// precopyMonitor is the part of qmp.Monitor that untilSwitchover uses.
type precopyMonitor interface {
	QueryMigrate(context.Context) (qmp.MigrationInfo, error)
	Stop(context.Context) error
}

// untilSwitchover waits until QEMU has paused the VM for the last part of its memory.
func untilSwitchover(ctx context.Context, mon precopyMonitor) error {
	tick := time.NewTicker(savePoll)
	defer tick.Stop()
	for {
		i, err := mon.QueryMigrate(ctx)
		switch {
		case errors.Is(err, qmp.ErrTimeout):
			// QEMU does not respond while it searches a large VM for changed pages. If it hangs, its stream
			// stalls, which ends ctx.
		case err != nil || i.Status == qmp.MigrationPreSwitchover:
			return err
		case i.Status == qmp.MigrationFailed, i.Status == qmp.MigrationCancelled:
			return errors.New("QEMU aborted it: " + i.ErrorDesc)
		case i.RAM.DirtySyncCount > saveRounds, i.RAM.Transferred > max(i.RAM.Total*saveSizePercent/100, minSaveLimit):
			_ = mon.Stop(ctx) // the command fails if QEMU has just paused the VM itself
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
}
