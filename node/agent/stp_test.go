package agent

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/test/kit/skip"
)

func TestBridgeWithSTPIsAWarning(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("ip"); err != nil || os.Getuid() != 0 {
		t.Skip("needs Debian's iproute2, and root to create a network namespace")
	}
	runtime.LockOSThread() // the thread ends with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	for _, args := range []string{"link add br0 up type bridge", "link add br1 up type bridge stp_state 1"} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	if why, err := stpWarning("s2", "br0"); !why.IsZero() || err != nil {
		t.Errorf("stpWarning without STP = %q, %v; want none", why, err)
	}
	if why, err := stpWarning("s2", "br1"); !strings.Contains(why.String(), "30s") ||
		!strings.Contains(why.String(), "br1 type bridge stp_state 0") {
		t.Errorf("stpWarning = %q, %v; want the delay and the remedy", why, err)
	}
}
