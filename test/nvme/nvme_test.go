package nvme

import (
	"context"
	"testing"
	"time"

	"quorate/test/kit/wait"
	"quorate/test/lab/nvmevm"
)

// TestHosts tests several hosts that share one NVMe namespace.
func TestHosts(t *testing.T) {
	if !nvmevm.Inside(t, nvmevm.Hosts) {
		return
	}
	t.Run("reads, writes and reservations", basics)
	t.Run("no write lands after a fence", lateWrites)
	t.Run("the witness changes hands", witnessMoves)
	t.Run("a target that restarts", restarts)
	t.Run("what is refused", refusals)
}

// TestPaths tests one host with two paths.
func TestPaths(t *testing.T) {
	if nvmevm.Inside(t, nvmevm.Paths) {
		pathIsLost(t)
	}
}

// TestCluster runs the product's programs on two nodes.
func TestCluster(t *testing.T) {
	if nvmevm.Inside(t, nvmevm.Hosts, "clusterd", "noded", "clusterctl") {
		cluster(t)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until waits until try succeeds, and reports how long that took.
func until(t *testing.T, what string, try func() error) time.Duration {
	t.Helper()
	began := time.Now()
	if err := wait.Poll(context.Background(), 2*time.Minute, try); err != nil {
		t.Fatalf("wait for %s: %v", what, err)
	}
	return time.Since(began).Round(time.Millisecond)
}
