package sysmon

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/test/kit/wait"
)

// TestOnlyTheMonitorIsRelaxed fails if a new version of Go starts its threads in another order. While a goroutine runs, the monitor
// is the one thread that waits in nanosleep; idle threads wait for a futex or in epoll.
func TestOnlyTheMonitorIsRelaxed(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for CAP_SYS_NICE")
	}
	all, err := threads()
	if err != nil {
		t.Fatal(err)
	}
	if err := Relax(); err != nil {
		t.Fatal(err)
	}
	var relaxed []string
	for _, thread := range all {
		if text, _ := os.ReadFile("/proc/" + thread + "/timerslack_ns"); string(text) == "1000000\n" {
			relaxed = append(relaxed, thread)
		}
	}
	if len(relaxed) != 1 {
		t.Fatalf("the threads %v have a slack of 1 ms, want one", relaxed)
	}
	go func() {
		for t.Context().Err() == nil {
			runtime.Gosched()
		}
	}()
	var call []byte
	if !wait.True(wait.Limit, func() bool {
		call, _ = os.ReadFile("/proc/" + relaxed[0] + "/syscall")
		return strings.HasPrefix(string(call), strconv.Itoa(unix.SYS_NANOSLEEP)+" ")
	}) {
		t.Errorf("the relaxed thread is in the system call %q, want nanosleep", call)
	}
}
