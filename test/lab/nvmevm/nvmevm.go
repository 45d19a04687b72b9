// Package nvmevm runs a test in a QEMU VM that is both Linux's target for NVMe over TCP and its hosts, connected over the loopback.
//
// Caveats: the kernel is downloaded once from the Debian 13 backports. There is no udev, so a test creates the names in /dev/disk/by-id.
package nvmevm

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
	"quorate/test/lab/minivm"
)

const (
	// outsideEnv makes the tests boot the VM, and insideEnv is set inside it.
	outsideEnv = "QUORATE_NVME"
	insideEnv  = "QUORATE_NVME_INSIDE"
	bootLimit  = 10 * time.Minute
)

// Mode says what the kernel makes of two connections to one namespace. It is a parameter of the kernel.
type Mode string

// With Hosts each connection has its own device. With Paths they are the paths of one device.
const (
	Hosts Mode = "nvme_core.multipath=N"
	Paths Mode = "nvme_core.multipath=Y"
)

// Inside reports whether the test runs in the VM. If not, it boots a VM that runs it, with the named programs of the product.
func Inside(t *testing.T, mode Mode, programs ...string) bool {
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
	kernel.Parameters = string(mode) + " loglevel=3" // the target logs each write that it refuses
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
