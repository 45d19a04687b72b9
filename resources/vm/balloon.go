package vm

import (
	"context"
	"fmt"

	"quorate/host/qemu/qmp"
)

const (
	balloonID = "balloon"
	// balloonPlace is a slot of the root bus behind the fixed ones, so that the other devices keep theirs.
	balloonPlace = "0x1e"
	// balloonPollSeconds is how often QEMU asks the guest for its statistics.
	balloonPollSeconds = 20
)

// balloonArgs returns the options for the balloon device. Quorate never inflates it, so the guest keeps all its memory.
func (s Settings) balloonArgs() []string {
	if s.Revision < revisionBalloon {
		return nil
	}
	return []string{
		"-device", fmt.Sprintf("virtio-balloon-pci,id=%s,addr=%s,guest-stats-polling-interval=%d", balloonID, balloonPlace, balloonPollSeconds),
	}
}

// GuestMemory returns what the guest has reported about its memory. That is the zero value if the VM has no balloon device.
func (m *Machine) GuestMemory(ctx context.Context) (memory qmp.GuestMemory, err error) {
	if m.Settings().Revision < revisionBalloon {
		return memory, nil
	}
	err = m.withMonitor(ctx, func(q *qmp.Monitor) error {
		memory, err = q.QueryGuestMemory(ctx, balloonID)
		return err
	})
	return memory, err
}
