package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"quorate/resources/vm"
	"quorate/test/lab/minivm"

	"github.com/prometheus/procfs"
)

// bench holds a running VM and the measurements.
type bench struct {
	dataMiB int64
	rate    int
	rounds  int
	phase   time.Duration
	dir     string
	files   string
	volume  string

	work     string // a private directory in dir
	home     string // a directory in volume or dir that holds the VM's directory
	settings vm.Settings
	machine  *vm.Machine
	rows     []row
	// rests holds the guest's write latencies for each period without a backup.
	rests [][]time.Duration
}

type row struct {
	what   string
	took   time.Duration
	busy   time.Duration
	space  int64
	writes []time.Duration
	// rest is the index of the next idle period. The host's load varies, so a row is compared with the idle
	// periods before and after it.
	rest int
}

func (b *bench) path(parts ...string) string { return filepath.Join(b.work, filepath.Join(parts...)) }

func (b *bench) disk() string { return filepath.Join(b.home, "machine", b.settings.Disks[0].Path) }

func (b *bench) start(ctx context.Context) (err error) {
	if b.work, err = os.MkdirTemp(b.dir, "bench-backup-"); err != nil {
		return err
	}
	if b.home, err = os.MkdirTemp(cmp.Or(b.volume, b.dir), "bench-machine-"); err != nil {
		return err
	}
	if b.settings, err = vm.Create(ctx, b.home, vm.Spec{Name: "machine", MemoryMiB: 256, CPUs: 1, DiskSize: 2 * b.dataMiB << 20}); err != nil {
		return err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	kernel, err := minivm.Fetch(ctx, filepath.Join(cache, "quorate"))
	if err != nil {
		return err
	}
	var files minivm.Files
	if err := errors.Join(files.Build(ctx, "bin/writer", "build", "quorate/test/bench/backup/writer"), b.fill()); err != nil {
		return err
	}
	b.settings.Kernel, b.settings.Initrd = kernel.Image, b.path("initrd")
	b.settings.Append = minivm.BootParameters
	script := fmt.Sprintf("until [ -b /dev/vda ]; do sleep 0.1; done; /bin/writer random /dev/vda %d %d", b.dataMiB, b.rate)
	if err := kernel.Write(b.settings.Initrd,
		minivm.Initrd{Modules: []string{"virtio_pci", "virtio_blk"}, Files: files.All, Script: script}); err != nil {
		return err
	}
	host, err := vm.NewHost(vm.Options{RunDir: b.path("run"), QMPTimeout: time.Minute})
	if err != nil {
		return err
	}
	if b.machine, err = host.Start(ctx, b.settings, filepath.Join(b.home, "machine")); err != nil {
		return err
	}
	for began := time.Now(); len(b.writes()) < b.rate; {
		if err := wait(ctx, time.Second); err != nil || time.Since(began) > 3*time.Minute {
			return errors.Join(errors.New("the guest did not start writing"), err)
		}
	}
	return nil
}

// fill writes the files below a directory of the host to the disk, each beginning at a page as in a file system.
func (b *bench) fill() error {
	const page = 4096
	f, err := os.OpenFile(b.disk(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	at, end := int64(0), b.dataMiB<<20
	err = filepath.WalkDir(b.files, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if err == nil {
			_, err = f.WriteAt(content[:min(int64(len(content)), end-at)], at)
		}
		if at += (int64(len(content)) + page - 1) / page * page; at >= end && err == nil {
			return fs.SkipAll
		}
		return err
	})
	if err == nil && at < end {
		err = fmt.Errorf("%s has only %d MiB of files: lower -data, or name another directory with -files", b.files, at>>20)
	}
	return errors.Join(err, f.Sync())
}

func (b *bench) end() (err error) {
	if b.machine != nil {
		err = b.machine.Kill(context.Background())
	}
	return errors.Join(err, os.RemoveAll(b.work), os.RemoveAll(b.home))
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

var tookLine = regexp.MustCompile(`took ([\d ]+)\r?\n`)

// writes returns the latency of each of the guest's writes so far.
func (b *bench) writes() (all []time.Duration) {
	text, _ := os.ReadFile(b.machine.ConsoleLog()) // none: there are no writes
	for _, line := range tookLine.FindAllStringSubmatch(string(text), -1) {
		for field := range strings.FieldsSeq(line[1]) {
			n, _ := strconv.Atoi(field)
			all = append(all, time.Duration(n)*time.Microsecond)
		}
	}
	return all
}

// space returns the disk usage of a directory, in bytes.
func space(folder string) (bytes int64) {
	_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, _ error) error { // a missing directory uses no space
		var st syscall.Stat_t
		if syscall.Lstat(path, &st) == nil {
			bytes += st.Blocks * 512
		}
		return nil
	})
	return bytes
}

// busy returns the CPU time of this program, its children, and QEMU with its guest.
func (b *bench) busy() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		_ = syscall.Getrusage(who, &u) // Getrusage fails only for invalid arguments
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	if qemu, err := procfs.NewProc(b.machine.PID()); err == nil {
		stat, _ := qemu.Stat()
		sum += time.Duration(stat.CPUTime() * float64(time.Second))
	}
	return sum
}

// measure adds a row for a job that writes to a directory.
func (b *bench) measure(what, folder string, job func() error) error {
	first := len(b.writes())
	before := space(folder)
	wasBusy := b.busy()
	began := time.Now()
	if err := job(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	b.rows = append(b.rows, row{what, time.Since(began), b.busy() - wasBusy, space(folder) - before, b.writes()[first:], len(b.rests)})
	return nil
}

// rest lets the guest write without a backup.
func (b *bench) rest(ctx context.Context) error {
	first := len(b.writes())
	err := wait(ctx, b.phase)
	b.rests = append(b.rests, b.writes()[first:])
	return err
}

func mean(all []time.Duration) (sum time.Duration) {
	for _, d := range all {
		sum += d
	}
	return sum / time.Duration(max(1, len(all)))
}

// without returns the mean write latency in the idle periods before and after a row.
func (b *bench) without(r row) time.Duration {
	return mean(slices.Concat(b.rests[r.rest-1 : min(r.rest+1, len(b.rests))]...))
}

func (b *bench) slowdown(r row) float64 { return float64(mean(r.writes)) / float64(b.without(r)) }

func (b *bench) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\tseconds\tCPU s\tMiB\twrites\tmedian ms\tmean ms\t99% ms\tlongest ms\tbaseline mean ms\tratio")
	for _, r := range b.rows {
		fmt.Fprintf(w, "%s\t%.1f\t%.1f\t%d\t%d", r.what, r.took.Seconds(), r.busy.Seconds(), r.space>>20, len(r.writes))
		if sorted := slices.Sorted(slices.Values(r.writes)); len(sorted) > 0 {
			for _, d := range []time.Duration{sorted[len(sorted)/2], mean(sorted), sorted[len(sorted)*99/100], sorted[len(sorted)-1]} {
				fmt.Fprintf(w, "\t%.1f", d.Seconds()*1000)
			}
			fmt.Fprintf(w, "\t%.1f\t%.2f", b.without(r).Seconds()*1000, b.slowdown(r))
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush() // an output error cannot be reported anywhere
	b.printRounds()
}
