package nvme

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

const (
	// outsideEnv makes the tests boot the VM, and insideEnv is set inside it.
	outsideEnv = "QUORATE_NVME"
	insideEnv  = "QUORATE_NVME_INSIDE"
	bootLimit  = 10 * time.Minute
)

// TestHosts tests several hosts that share one NVMe namespace.
func TestHosts(t *testing.T) {
	if !inside(t, "nvme_core.multipath=N") {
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
	if inside(t, "nvme_core.multipath=Y") {
		pathIsLost(t)
	}
}

// TestCluster runs the product's programs on two nodes.
func TestCluster(t *testing.T) {
	if inside(t, "nvme_core.multipath=N", "clusterd", "noded", "clusterctl") {
		cluster(t)
	}
}

// inside reports whether the test runs in the VM. If not, it boots a VM that runs it.
func inside(t *testing.T, parameters string, programs ...string) bool {
	if os.Getenv(insideEnv) != "" {
		return true
	}
	if os.Getenv(outsideEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=nvme) to try NVMe over Fabrics in a QEMU VM; it downloads a kernel of Debian's", outsideEnv)
	}
	must(t, minivm.Missing())
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	cache, err := os.UserCacheDir()
	must(t, err)
	kernel, err := minivm.FetchRecent(ctx, filepath.Join(cache, "quorate"))
	must(t, err)
	kernel.Parameters = parameters + " loglevel=3" // the target logs each write that it refuses
	var m minivm.Files
	dmsetup, err := exec.LookPath("dmsetup")
	must(t, err)
	must(t, m.Put("bin/dmsetup", dmsetup))
	must(t, m.Build(ctx, "bin/nvme.test", "test", "-c", "."))
	for _, p := range programs {
		must(t, m.Build(ctx, "bin/"+p, "build", "quorate/cmd/"+p))
	}
	_, chosen, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/") // perhaps a single case
	kernel.Run(ctx, t, 1536, minivm.Initrd{
		Modules: []string{"configfs", "nvmet_tcp", "nvme_tcp", "dm_delay", "loop", "veth", "fuse"},
		Files:   m.All,
		Script: "ip link set lo up; mount -t configfs none /sys/kernel/config; cd /tmp; " +
			insideEnv + "=1 /bin/nvme.test -test.v -test.run '^" + t.Name() + "$/" + chosen + "' -test.timeout 9m; echo " + minivm.Ended + " $?",
	})
	return false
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
