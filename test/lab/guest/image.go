package guest

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"quorate/test/lab/minivm"
)

// Packages are the Debian packages that must be installed for Build.
var Packages = []string{"apt", "dpkg", "busybox-static"}

// Downloaded are the Debian packages that Build downloads and unpacks without
// installing them, with the kernel that linux-image-cloud-amd64 names.
var Downloaded = []string{"syslinux", "syslinux-common", "mtools"}

//go:embed counter/main.go
var counterSource []byte

//go:embed counter/agent.go
var agentSource []byte

//go:embed init.sh
var initScript []byte

// Options of an image.
type Options struct {
	// Dir caches images and their inputs. Empty means $XDG_CACHE_HOME/quorate/guest.
	Dir string
	// The guest dirties DirtyMiB per second of a working set of HotMiB. Both are 0 for an idle guest.
	DirtyMiB, HotMiB int
	// FillMiB is how much memory the guest fills with distinct, compressible lines of text before it begins
	// to count.
	FillMiB int
	// EveryMS is how many milliseconds pass between two writes; 0 for 20.
	EveryMS int
	// Busy keeps the guest's vCPUs busy at the lowest priority.
	Busy bool
	// Pulse makes the guest write an empty line to its console every millisecond.
	Pulse bool
	// Program is an additional program for the guest's /bin. It must be statically linked.
	Program string
	// Script is a script for busybox's shell, which runs beside the counter.
	Script string
	// Early is a script that runs before everything but the drivers. The boot waits for it.
	Early string
	// Address is the address of eth0, as in 192.168.100.50/24. If it is empty and there is a NIC, the guest
	// uses DHCP.
	Address string
}

// Validate lists everything that is wrong with the options.
func (o Options) Validate() error {
	var faults []error
	if o.DirtyMiB < 0 || o.HotMiB < 0 || o.FillMiB < 0 || o.EveryMS < 0 {
		faults = append(faults, fmt.Errorf("guest: DirtyMiB %d, HotMiB %d, FillMiB %d and EveryMS %d must not be negative",
			o.DirtyMiB, o.HotMiB, o.FillMiB, o.EveryMS))
	}
	if o.DirtyMiB > 0 && o.HotMiB == 0 {
		faults = append(faults, errors.New("guest: DirtyMiB without HotMiB changes nothing; set both"))
	}
	return errors.Join(faults...)
}

// quickBoot leaves out what the guest never uses and emulation makes slow, a quarter of a boot's CPU time: self-tests,
// patching for one CPU, certificates for modules, and tracing (Linux, Documentation/admin-guide/kernel-parameters.txt).
const quickBoot = " cryptomgr.notests noreplace-smp nokaslr edd=off" +
	" initcall_blacklist=crypto_kdf108_init,load_system_certificate_list,slab_sysfs_init,init_kprobe_trace,trace_eval_init"

// cmdline is the kernel's command line.
func (o Options) cmdline() string {
	line := minivm.BootParameters + " loglevel=3 panic=5 mitigations=off random.trust_cpu=on tsc=unstable init_on_free=1" + quickBoot
	if o.HotMiB > 0 {
		line += fmt.Sprintf(" quorate.dirty=%d quorate.hot=%d", o.DirtyMiB, o.HotMiB)
	}
	if o.FillMiB > 0 {
		line += fmt.Sprintf(" quorate.fill=%d", o.FillMiB)
	}
	if o.EveryMS > 0 {
		line += fmt.Sprintf(" quorate.every=%d", o.EveryMS)
	}
	if o.Busy {
		line += " quorate.busy=1"
	}
	if o.Pulse {
		line += " quorate.pulse=1"
	}
	if o.Address != "" {
		line += " quorate.address=" + o.Address
	}
	return line
}

// Image describes the output of Build. Copy the disk image before booting it.
type Image struct {
	// Path is the raw disk image, 80 MiB and sparse.
	Path string
	// Kernel and Initrd boot the same guest without its boot sector, with
	// Append as the command line.
	Kernel, Initrd, Append string
}

// Build creates an image, or returns the cached one. It needs network access the first time. If a package is
// missing, the error names it.
func Build(ctx context.Context, o Options) (Image, error) {
	if err := o.Validate(); err != nil {
		return Image{}, err
	}
	if o.Dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return Image{}, fmt.Errorf("guest: no place for the image; set Options.Dir: %w", err)
		}
		o.Dir = filepath.Join(cache, "quorate", "guest")
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return Image{}, fmt.Errorf("guest: %w", err)
	}
	unlock, err := lock(filepath.Join(o.Dir, "lock"))
	if err != nil {
		return Image{}, err
	}
	defer unlock()

	parts, err := unpack(ctx, o.Dir)
	if err != nil {
		return Image{}, err
	}
	initrd, err := makeInitrd(ctx, o, parts)
	if err != nil {
		return Image{}, err
	}
	img := Image{Kernel: parts.kernel, Initrd: initrd, Append: o.cmdline()}
	img.Path = filepath.Join(o.Dir, "guest-"+digest([]byte(initrd), []byte(img.Append))+".raw")
	if _, err := os.Stat(img.Path); err == nil {
		return img, nil
	}
	return img, makeDisk(ctx, img, parts)
}

// digest returns a cache key for the given inputs.
func digest(parts ...[]byte) string {
	h := sha256.New()
	for _, p := range parts {
		_, _ = fmt.Fprintf(h, "%d:", len(p)) // a hash never fails
		_, _ = h.Write(p)
	}
	return hex.EncodeToString(h.Sum(nil))[:16]
}

// run executes a tool and puts its output into the error.
func run(ctx context.Context, dir string, env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return out, fmt.Errorf("guest: %s %q: %w: %s", name, args, err, out)
	}
	return out, nil
}

// commit renames a finished file to its final name, durably enough for a cache.
func commit(tmp, path string) error {
	if err := os.Rename(tmp, path); err != nil {
		return fmt.Errorf("guest: %w", err)
	}
	return nil
}
