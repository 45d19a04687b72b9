package nfs

import (
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab/minivm"
)

const (
	// outsideEnv makes the tests boot the VM, and insideEnv is set inside it.
	outsideEnv = "QUORATE_NFS"
	insideEnv  = "QUORATE_NFS_INSIDE"
	// bootLimit is the timeout for the whole run of the VM.
	bootLimit = 25 * time.Minute
	memoryMiB = 2560
)

var modules = []string{"bridge", "veth", "fuse", "loop", "nfsd", "nfsv3", "nfsv4", "crc32c_generic", "md5"}

// TestOverNFS boots the VM, runs all cases in it, and relays their output.
func TestOverNFS(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		inside(t)
		return
	}
	if os.Getenv(outsideEnv) == "" {
		skip.OnRequest(t, "set %s=1 (make soak SUITE=nfs) to try NFS in a QEMU VM; it downloads Debian's cloud kernel", outsideEnv)
	}
	ctx, cancel := context.WithTimeout(t.Context(), bootLimit)
	defer cancel()
	kernel, cache := minivm.ForTest(ctx, t)
	chosen := cmp.Or(flag.Lookup("test.run").Value.String(), "^TestOverNFS$") // perhaps a single case
	args := "-test.v -test.run '" + chosen + "' -test.timeout 24m"
	kernel.Run(ctx, t, memoryMiB, minivm.Initrd{
		Modules: modules,
		Files:   files(ctx, t, cache),
		Script:  "ip link set lo up; cd /tmp; " + insideEnv + "=1 /bin/nfs.test " + args + "; echo " + minivm.Ended + " $?",
	})
}

// packages lists the Debian packages whose programs run in the VM.
var packages = []string{"nfs-kernel-server", "e2fsprogs"}

// files returns the VM's programs: the test binary, the product, QEMU, and the file server's tools.
func files(ctx context.Context, t *testing.T, cache string) map[string][]byte {
	t.Helper()
	root := filepath.Join(cache, "nfs")
	if err := minivm.UnpackPrograms(ctx, root, packages...); err != nil {
		t.Skip("the programs of a file server cannot be had: ", err)
	}
	m := minivm.Files{Roots: []string{root}}
	for _, p := range []string{"usr/sbin/exportfs", "usr/sbin/rpc.mountd", "sbin/mkfs.ext4", "sbin/e2fsck"} {
		must(t, m.Put("bin/"+filepath.Base(p), filepath.Join(root, p)))
	}
	must(t, m.Put("etc/netconfig", filepath.Join(root, "etc/netconfig")))
	m.All["etc/exports"] = nil
	putQEMU(t, &m)
	must(t, m.Build(ctx, "bin/nfs.test", "test", "-c", "."))
	for _, p := range []string{"clusterd", "noded", "clusterctl"} {
		must(t, m.Build(ctx, "bin/"+p, "build", "quorate/cmd/"+p))
	}
	return m.All
}

// putQEMU adds the host's QEMU, with what a VM needs that has a BIOS and no NIC.
func putQEMU(t *testing.T, m *minivm.Files) {
	t.Helper()
	for _, name := range []string{"qemu-system-x86_64", "qemu-img"} {
		path, err := exec.LookPath(name)
		must(t, err)
		must(t, m.Put("usr/bin/"+name, path))
	}
	for _, pattern := range []string{
		"/usr/lib/x86_64-linux-gnu/qemu/accel-tcg-x86_64.so", "/usr/share/seabios/*.bin", "/usr/share/qemu/kvmvapic.bin",
		"/usr/share/qemu/keymaps/en-us",
	} {
		paths, err := filepath.Glob(pattern)
		must(t, err)
		for _, path := range paths {
			must(t, m.Put(path[1:], path))
		}
	}
}
