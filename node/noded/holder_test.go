package noded

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"quorate/node/noded/holder"
	"quorate/test/kit/wait"
)

// TestHolderHangs checks that a hung holder is killed and replaced before it can wake up and assume that
// noded is gone. The VMs keep running, and the new holder is fully functional.
func TestHolderHangs(t *testing.T) {
	p := newDaemon(t)
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	path := p.attach(1)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("survives"), 0o600))
	m := p.machine()
	hung := p.holderPID()
	must(t, syscall.Kill(hung, syscall.SIGSTOP))
	t.Cleanup(func() { _ = syscall.Kill(hung, syscall.SIGKILL) })
	wait.For(t, "another holder has the mount", func() bool {
		if p.holderPID() == hung {
			return false
		}
		h, err := holder.Dial(p.run())
		if err != nil {
			return false
		}
		defer h.Close()
		names, lease, err := h.List()
		return err == nil && len(names) == 1 && lease.Until > 0
	})
	_ = syscall.Kill(hung, syscall.SIGCONT) // if the old holder still existed, it would freeze the VMs
	got, err := os.ReadFile(filepath.Join(path, "x"))
	if err != nil || string(got) != "survives" {
		t.Fatalf("ReadFile after the holder was replaced = %q, %v, want \"survives\"", got, err)
	}
	p.kill()
	p.start()
	if is, _ := p.attached(); !is {
		t.Fatal("noded did not take the volume over from the second holder")
	}
	must(t, m.Process.Signal(syscall.Signal(0)))
	p.coordinate(1)
	p.checkVolume()
}

// holderPID returns the PID of the process listening on the holder's socket, even if it hangs, or 0 if there
// is none.
func (p *daemon) holderPID() int {
	p.r.t.Helper()
	h, err := holder.Dial(p.run())
	if err != nil {
		return 0
	}
	defer h.Close()
	return h.PID()
}

// TestHolderIsReplacedAfterAnUpgrade checks that the holder is replaced when a package has replaced its
// program, and that the new holder can hand the mounts to the next noded.
func TestHolderIsReplacedAfterAnUpgrade(t *testing.T) {
	p := newDaemon(t)
	program, err := os.ReadFile(p.self)
	must(t, err)
	must(t, os.Remove(p.bin))
	must(t, os.WriteFile(p.bin, program, 0o755))
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	p.attach(1)
	m := p.machine()
	previous := p.holderPID()

	p.upgrade()
	p.kill()
	p.start()
	wait.For(t, "a new holder has the mount, and the previous one has ended", func() bool {
		h, err := holder.Dial(p.run())
		if err != nil {
			return false
		}
		defer h.Close()
		names, lease, err := h.List()
		_, gone := os.Readlink(fmt.Sprintf("/proc/%d/exe", previous))
		return err == nil && h.PID() != previous && len(names) == 1 && lease.Until > 0 && gone != nil
	})
	successor := p.holderPID()

	p.kill()
	p.start()
	if is, _ := p.attached(); !is {
		t.Fatal("noded did not take the volume over from the new holder")
	}
	must(t, m.Process.Signal(syscall.Signal(0)))
	p.coordinate(1)
	p.checkVolume()
	if now := p.holderPID(); now != successor {
		t.Errorf("the holder is process %d, want %d: it was up to date", now, successor)
	}
}
