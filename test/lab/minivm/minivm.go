// Package minivm boots Debian's cloud kernel in QEMU with a custom RAM disk: busybox, the requested kernel
// modules, and a script. It is for tests that need a kernel other than the host's, such as the Linux iSCSI
// target and SCSI devices.
//
// test/lab and tests use it. It installs nothing: the kernel is downloaded with apt-get and unpacked into a
// cache.
//
// Caveats: without KVM a boot takes a few seconds. The script runs as process 1, and the VM powers off when
// it ends.
package minivm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// BootParameters begin the command line of an emulated Linux. Without no_timer_check, the kernel panics if a busy host
// delays QEMU's timer during its test (Linux, arch/x86/kernel/apic/io_apic.c, timer_irq_works).
const BootParameters = "console=ttyS0 quiet no_timer_check"

// Kernel describes an unpacked kernel package.
type Kernel struct {
	// Image is the kernel's file, and Modules the directory of its modules.
	Image, Modules string
	// Parameters are added to its command line.
	Parameters string
}

// Fetch finds the kernel in the cache, or downloads and unpacks it there.
func Fetch(ctx context.Context, cache string) (Kernel, error) {
	root := filepath.Join(cache, "kernel")
	// The guest's builder keeps the same package.
	for _, at := range []string{root, filepath.Join(cache, "guest", "debian")} {
		if k, err := locate(at); err == nil {
			return k, nil
		}
	}
	name, err := kernelPackage(ctx)
	if err != nil {
		return Kernel{}, err
	}
	if err := Unpack(ctx, root, name); err != nil {
		return Kernel{}, err
	}
	return locate(root)
}

// Unpack downloads Debian packages and unpacks them below root. An existing root is reused unchanged.
func Unpack(ctx context.Context, root string, packages ...string) error {
	if err := os.MkdirAll(filepath.Dir(root), 0o755); err != nil {
		return err
	}
	unlock, err := lock(root + ".lock")
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(root); err == nil {
		return nil
	}
	tmp, err := os.MkdirTemp(filepath.Dir(root), "unpack-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	// apt drops privileges for downloads when it can.
	if err := os.Chmod(tmp, 0o755); err != nil {
		return err
	}
	if _, err := run(ctx, tmp, "apt-get", append([]string{"-q", "download"}, packages...)...); err != nil {
		return fmt.Errorf("%w (is there a network, and was apt-get update run?)", err)
	}
	debs, err := filepath.Glob(filepath.Join(tmp, "*.deb"))
	if err != nil {
		return err
	}
	for _, d := range debs {
		if _, err := run(ctx, tmp, "dpkg-deb", "-x", d, "root"); err != nil {
			return err
		}
	}
	return os.Rename(filepath.Join(tmp, "root"), root)
}

// UnpackPrograms is Unpack with the libraries that the packages' programs need.
func UnpackPrograms(ctx context.Context, root string, packages ...string) error {
	direct, err := libraryPackages(ctx, packages...)
	if err != nil {
		return err
	}
	all, err := libraryPackages(ctx, append([]string{"--recurse"}, direct...)...)
	if err != nil {
		return err
	}
	return Unpack(ctx, root, append(packages, all...)...)
}

// libraryPackages returns the library packages that the given packages depend on.
func libraryPackages(ctx context.Context, args ...string) (names []string, err error) {
	out, err := run(ctx, "", "apt-cache", append([]string{"depends", "--important"}, args...)...)
	for line := range strings.Lines(out) {
		// "Depends: NAME" or "PreDepends: NAME"; with --recurse also each one's own name.
		name := line[strings.LastIndex(line, " ")+1:]
		if name = strings.TrimSpace(name); strings.HasPrefix(name, "lib") && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, err
}

func locate(root string) (Kernel, error) {
	images, _ := filepath.Glob(filepath.Join(root, "boot", "vmlinuz-*"))
	modules, _ := filepath.Glob(filepath.Join(root, "lib", "modules", "*"))
	if len(images) != 1 || len(modules) != 1 {
		return Kernel{}, fmt.Errorf("%s holds %d kernels and %d sets of modules", root, len(images), len(modules))
	}
	return Kernel{Image: images[0], Modules: modules[0]}, nil
}

func kernelPackage(ctx context.Context) (string, error) {
	out, err := run(ctx, "", "apt-cache", "depends", "linux-image-cloud-amd64")
	if err != nil {
		return "", err
	}
	for line := range strings.SplitSeq(out, "\n") {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "Depends: linux-image-"); ok {
			return "linux-image-" + name, nil
		}
	}
	return "", errors.New("apt does not know linux-image-cloud-amd64: run apt-get update")
}

func run(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

func lock(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		f.Close()
		return nil, err
	}
	return func() { f.Close() }, nil
}

// Missing returns an error that names missing prerequisites, or nil.
func Missing() error {
	var faults []error
	for program, pkg := range map[string]string{
		"qemu-system-x86_64": "qemu-system-x86", "apt-get": "apt", "dpkg-deb": "dpkg", "busybox": "busybox-static",
	} {
		if _, err := exec.LookPath(program); err != nil {
			faults = append(faults, fmt.Errorf("%s is not installed: apt-get install %s", program, pkg))
		}
	}
	return errors.Join(faults...)
}

// Args returns the QEMU arguments for a VM with this kernel and RAM disk, and its console on standard output.
// The caller adds devices.
func (k Kernel) Args(initrd string, memoryMiB int) []string {
	// With autogroups, a daemon in a session of its own starves beside a test of raised priority (sched(7), "The autogroup feature").
	const parameters = BootParameters + " panic=-1 mitigations=off noautogroup "
	return []string{
		"-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", "-serial", "stdio",
		"-machine", "q35", "-cpu", "max", "-accel", "tcg", "-m", fmt.Sprint(memoryMiB),
		"-kernel", k.Image, "-initrd", initrd, "-append", strings.TrimSpace(parameters + k.Parameters),
	}
}
