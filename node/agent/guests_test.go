package agent

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/host/qemu/qga"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// guestAgent starts the real QEMU guest agent on the test host instead of in a guest.
func guestAgent(t *testing.T, more ...string) (w *watchedGuest, reconnect func()) {
	t.Helper()
	program, err := exec.LookPath("qemu-ga")
	if err != nil {
		t.Skip("qemu-ga is not here: Debian's qemu-guest-agent has it")
	}
	dir, err := os.MkdirTemp("", "qga")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "s")
	agent := exec.Command(program, append([]string{"-m", "unix-listen", "-p", path, "-t", dir, "-f", filepath.Join(dir, "pid")}, more...)...)
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	w = &watchedGuest{}
	t.Cleanup(func() { w.disconnect(); _ = agent.Process.Kill(); _ = agent.Wait(); _ = os.RemoveAll(dir) })
	reconnect = func() {
		w.disconnect()
		wait.For(t, "qemu-ga listens", func() bool {
			c, err := qga.Dial(t.Context(), path)
			if err == nil {
				w.agent = c
			}
			return err == nil
		})
	}
	reconnect()
	return w, reconnect
}

// TestServiceHealthFollowsItsCheck checks that the exit status decides a service's health, that a hung check
// is a failure, and that no second check starts meanwhile.
func TestServiceHealthFollowsItsCheck(t *testing.T) {
	skip.IfShort(t)
	w, reconnect := guestAgent(t)
	for service, want := range map[string]cluster.ServiceSight{
		"/bin/true": cluster.ServiceWell, "/bin/false": cluster.ServiceDown, "/bin/test -d /": cluster.ServiceWell,
		"/nowhere/check": cluster.ServiceDown, "no-such-unit": cluster.ServiceDown,
	} {
		if got, blind := w.checkService(t.Context(), service); got != want || blind != "" {
			t.Errorf("%s: %v %s, want %v", service, got, blind, want)
		}
	}
	lock, err := os.Create(filepath.Join(t.TempDir(), "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err == nil {
		w.check, err = w.agent.Start(t.Context(), "/usr/bin/flock", lock.Name(), "/bin/true") // it hangs until the lock is closed
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if got, _ := w.checkService(ctx, "/bin/true"); got != cluster.ServiceDown || w.check == 0 {
		t.Errorf("checkService with a check that is still running = %v with process %d, want ServiceDown and the process remembered",
			got, w.check)
	}
	lock.Close()
	reconnect() // the timeout may have interrupted a call, which ends the connection
	if got, _ := w.checkService(t.Context(), "/bin/false"); got != cluster.ServiceWell || w.check != 0 {
		t.Errorf("next checkService = %v with process %d, want ServiceWell from the earlier check and no process", got, w.check)
	}
}

// TestDisabledGuestExecIsNotAFailure checks that a guest agent that cannot run commands makes the service's
// health unknown, with a reason.
func TestDisabledGuestExecIsNotAFailure(t *testing.T) {
	skip.IfShort(t)
	w, _ := guestAgent(t, "-b", "guest-exec")
	if got, blind := w.checkService(t.Context(), "/bin/true"); got != cluster.ServiceUnseen || blind == "" {
		t.Errorf("service check without guest-exec = %v, %q; want ServiceUnseen and a reason", got, blind)
	}
}
