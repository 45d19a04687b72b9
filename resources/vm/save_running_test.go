package vm

import (
	"context"
	"testing"
	"testing/synctest"

	"quorate/host/qemu/qmp"
)

// busyPrecopy is a QEMU that saves a VM of 1 TiB, whose guest changes half of its memory in each round. Every
// second query times out.
type busyPrecopy struct {
	info    qmp.MigrationInfo
	queries int
}

func (b *busyPrecopy) QueryMigrate(context.Context) (qmp.MigrationInfo, error) {
	b.queries++
	if b.queries%2 == 1 {
		return qmp.MigrationInfo{}, qmp.ErrTimeout
	}
	if b.info.Status == qmp.MigrationActive {
		b.info.RAM.DirtySyncCount++
		b.info.RAM.Transferred += b.info.RAM.Total / 2
	}
	return b.info, nil
}

func (b *busyPrecopy) Stop(context.Context) error {
	b.info.Status = qmp.MigrationPreSwitchover
	return nil
}

func TestSavingLargeRunningVMEndsWithBoundedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &busyPrecopy{info: qmp.MigrationInfo{Status: qmp.MigrationActive, RAM: qmp.MigrationRAM{Total: 1 << 40}}}
		if err := untilSwitchover(t.Context(), q); err != nil || q.info.RAM.Transferred > 2<<40 {
			t.Errorf("untilSwitchover = %v after %d GiB, want success within twice the memory", err, q.info.RAM.Transferred>>30)
		}
	})
}
