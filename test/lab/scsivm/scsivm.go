// Package scsivm runs a test in a QEMU VM whose disks are paths to one LUN, each with a different initiator,
// as with a Fibre Channel or SAS adapter. The test inside can cut each path.
//
// Run, called on the host, starts the same test binary inside the VM.
//
// Caveats: it downloads Debian's cloud kernel and qemu-block-extra once. The CPU is emulated, so everything
// is many times slower than on the host. QEMU reconnects a path that was cut for fifteen seconds, and then
// retries the outstanding commands.
package scsivm

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/kit/wire"
	"quorate/test/lab/minivm"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

const (
	hostEnv   = "QUORATE_GUEST"    // set on the host to boot the VM
	insideEnv = "QUORATE_IN_GUEST" // set inside the VM
	iqn       = "iqn.2026-11.test.quorate:block"
	order     = "scsivm, please: " // prefix of the requests that the test in the VM prints for the host
)

// Options configures the VM.
type Options struct {
	// Test is the name of the test to run inside.
	Test string
	// Paths is the number of paths to the LUN.
	Paths int
	// Size of the LUN in bytes.
	Size int64
	// Modules are loaded in addition to the disk modules. Programs are copied from the host into /bin, with
	// their libraries.
	Modules, Programs []string
	MemoryMiB         int
	Limit             time.Duration
	// RecentKernel is that of Debian 13's backports, instead of Debian 12's.
	RecentKernel bool
}

// Inside skips the test unless it runs in the VM.
func Inside(t *testing.T) {
	t.Helper()
	if os.Getenv(insideEnv) == "" {
		skip.NotApplicable(t, "it runs inside a machine that another test boots")
	}
}

// Cut cuts or restores a path, counted from 0. It takes effect shortly after Cut returns.
func Cut(path int, cut bool) { fmt.Printf("\n%scut %d %v\n", order, path, cut) }

// Path is the device of a path, such as /dev/sda: the kernel names them as it finds them.
func Path(t *testing.T, path int) string {
	t.Helper()
	const limit = time.Minute
	for began := time.Now(); time.Since(began) < limit; time.Sleep(10 * time.Millisecond) {
		if found, err := filepath.Glob(fmt.Sprintf("/sys/bus/scsi/devices/*:0:%d:0/block/*", path)); err == nil && len(found) == 1 {
			return "/dev/" + filepath.Base(found[0])
		}
	}
	t.Fatalf("the kernel has no device for path %d", path)
	return ""
}

// Run boots the VM, and fails if the test inside fails.
func Run(t *testing.T, o Options) {
	t.Helper()
	if os.Getenv(hostEnv) == "" {
		skip.OnRequest(t, "set %s=1 to try a kernel's SCSI disks in a machine (downloads Debian's cloud kernel and qemu-block-extra)", hostEnv)
	}
	if err := errors.Join(minivm.Missing(), tgt.Missing()); err != nil {
		t.Skip(err)
	}
	// The limit of the test in the VM comes first, because it prints the goroutines.
	const buildAndBoot = 5 * time.Minute
	ctx, cancel := context.WithTimeout(t.Context(), buildAndBoot+o.Limit)
	defer cancel()
	cmd, wires, err := o.machine(ctx, t)
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	passed := listen(t, out, wires, "--- PASS: "+o.Test)
	if err := cmd.Wait(); err != nil || !passed {
		t.Errorf("%s did not pass in the VM (exit error: %v)", o.Test, err)
	}
}

// listen logs the VM's output and executes its requests until it powers off.
func listen(t *testing.T, out io.Reader, wires []*wire.Wire, pass string) (passed bool) {
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if line == "" {
			continue
		}
		t.Log(line)
		passed = passed || strings.HasPrefix(line, pass)
		if _, ask, ok := strings.Cut(line, order); ok {
			var path int
			var cut bool
			if _, err := fmt.Sscanf(ask, "cut %d %t", &path, &cut); err != nil || path >= len(wires) {
				t.Errorf("invalid request %q from the VM (parse error: %v)", ask, err)
				continue
			}
			wires[path].Cut(cut)
		}
	}
	return passed
}

func (o Options) machine(ctx context.Context, t *testing.T) (*exec.Cmd, []*wire.Wire, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, nil, err
	}
	cache = filepath.Join(cache, "quorate")
	fetch := minivm.Fetch
	if o.RecentKernel {
		fetch = minivm.FetchRecent
	}
	kernel, err := fetch(ctx, cache)
	if err != nil {
		return nil, nil, err
	}
	extra := filepath.Join(cache, "qemu-block-extra")
	if err := minivm.Unpack(ctx, extra, "qemu-block-extra"); err != nil {
		return nil, nil, err
	}
	initrd := filepath.Join(t.TempDir(), "initrd")
	content, err := o.content(ctx, initrd+".test")
	if err != nil {
		return nil, nil, err
	}
	cmd, err := kernel.Command(ctx, initrd, o.MemoryMiB, content)
	if err != nil {
		return nil, nil, err
	}
	_, portal := tgttest.Start(t, tgt.Options{IQN: iqn, LUNs: []tgt.LUN{{Number: 1, Name: "B", Size: o.Size, ID: "b1", Serial: "B0001"}}})
	cmd.Args = append(cmd.Args, "-device", "virtio-scsi-pci,id=s")
	var wires []*wire.Wire
	for n := range o.Paths {
		w := wire.To(t, portal)
		wires = append(wires, w)
		cmd.Args = append(cmd.Args,
			"-drive",
			fmt.Sprintf(
				"if=none,format=raw,cache=none,id=d%d,file.driver=iscsi,file.transport=tcp,file.portal=%s,"+
					"file.target=%s,file.lun=1,file.initiator-name=iqn.2026-11.test.quorate:%d", n, w.Addr(), iqn, n),
			"-device", fmt.Sprintf("scsi-block,bus=s.0,scsi-id=%d,share-rw=on,drive=d%d", n, n))
	}
	cmd.Env = append(os.Environ(), "QEMU_MODULE_DIR="+filepath.Join(extra, "usr/lib/x86_64-linux-gnu/qemu"))
	return cmd, wires, nil
}

// content returns the RAM disk with the calling test's binary, which it compiles to the path program, without cgo.
func (o Options) content(ctx context.Context, program string) (minivm.Initrd, error) {
	build := exec.CommandContext(ctx, "go", "test", "-c", "-o", program, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return minivm.Initrd{}, fmt.Errorf("build the test: %w: %s", err, out)
	}
	var files minivm.Files
	errs := []error{files.Put("bin/inside.test", program)}
	for _, p := range o.Programs {
		from, err := exec.LookPath(p)
		if err == nil {
			err = files.Put("bin/"+p, from)
		}
		errs = append(errs, err)
	}
	return minivm.Initrd{
		Modules: append([]string{"virtio_pci", "virtio_scsi", "sd_mod", "crc32c_generic", "crct10dif_generic"}, o.Modules...),
		Files:   files.All,
		Script:  "ip link set lo up; " + insideEnv + "=1 /bin/inside.test -test.run '^" + o.Test + "$' -test.v -test.timeout " + o.Limit.String(),
	}, errors.Join(errs...)
}
