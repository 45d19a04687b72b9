package vm_test

import (
	"os"
	"testing"

	"quorate/host/qemu/qmp"
	"quorate/test/kit/wait"
)

// TestSleepingGuestIsWoken covers a VM that has booted with S3.
func TestSleepingGuestIsWoken(t *testing.T) {
	dir, labs := plain(t, "web")
	l := labs[0]
	l.settings.Revision = 0
	// The boot sector writes SLP_EN and the type of S3 to the ACPI register PM1a_CNT, at the port 0x604.
	sector := make([]byte, 1<<20)
	copy(sector, "\xba\x04\x06\xb8\x00\x24\xef\xf4\xeb\xfd")
	copy(sector[510:], "\x55\xaa")
	check(t, os.WriteFile(l.disk(), sector, 0o600))
	m := start(t, newHost(t, dir), l)
	wait.For(t, "the guest sleeps", func() bool {
		status, err := m.Status(t.Context())
		return err == nil && status.Status == qmp.RunStateSuspended
	})
	q, err := m.Monitor(t.Context())
	check(t, err)
	woken := q.Subscribe("WAKEUP")
	defer woken.Cancel()
	check(t, m.Wake(t.Context()))
	wait.For(t, "QEMU reports that the guest has woken", func() bool { return len(woken.C()) > 0 })
}
