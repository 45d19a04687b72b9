package child

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// The test uses a positive adjustment, because a negative one needs CAP_SYS_RESOURCE.
func TestOnlyTheParentKeepsItsOOMAdjustment(t *testing.T) {
	before, err := os.ReadFile(scoreFile)
	if err == nil {
		err = os.WriteFile(scoreFile, []byte("777"), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.WriteFile(scoreFile, before, 0)
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			var out strings.Builder
			cmd := exec.Command("sh", "-c", "cat "+scoreFile+" & wait")
			cmd.Stdout = &out
			if err := Run(cmd); err != nil || out.String() != "0\n" {
				t.Errorf("OOM adjustment of a grandchild = %q, %v, want 0", out.String(), err)
			}
		})
	}
	all.Wait()
	if err := Run(exec.Command("/nonexistent")); err == nil {
		t.Error("Run of a missing program succeeded")
	}
	if own, _ := os.ReadFile(scoreFile); string(own) != "777\n" {
		t.Errorf("OOM adjustment of the parent = %q, want 777", own)
	}
}

func TestRaiseFileLimit(t *testing.T) {
	cmd := exec.Command("cat")
	in, _ := cmd.StdinPipe()
	if err := Start(cmd); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer in.Close()
	var own, got unix.Rlimit
	unix.Getrlimit(unix.RLIMIT_NOFILE, &own)
	if err := unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 100, Max: own.Max}, nil); err != nil {
		t.Fatal(err)
	}
	if err := RaiseFileLimit(cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if err := unix.Prlimit(cmd.Process.Pid, unix.RLIMIT_NOFILE, nil, &got); err != nil || got.Cur != own.Max {
		t.Errorf("the limit is %d, want %d: %v", got.Cur, own.Max, err)
	}
}
