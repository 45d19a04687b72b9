package capture_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/host/qemu/qmp"
	"quorate/protection"
	"quorate/protection/capture"
	"quorate/protection/store"
	"quorate/resources/vm"
)

const (
	name  = "Почта 1"
	block = protection.BlockSize
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("running %s failed: %v\n%s", strings.Join(command, " "), err, out)
	}
	return string(out)
}

// lab is a VM with a backup target.
type lab struct {
	t        *testing.T
	host     *vm.Host
	settings vm.Settings
	folder   string
	m        *vm.Machine
	store    *store.Store
	points   int
	// restricted makes QEMU refuse the block drivers that Red Hat's build lacks.
	restricted bool
	proxy      *dying
}

// withEachQEMU runs a test with QEMU as it is, and with one that forbids the copy-before-write filter.
func withEachQEMU(t *testing.T, test func(t *testing.T, restricted bool)) {
	t.Run("filter", func(t *testing.T) { test(t, false) })
	t.Run("jobs", func(t *testing.T) { test(t, true) })
}

// machine is the VM for a snapshot.
func (l *lab) machine() capture.Machine {
	if !l.restricted {
		return l.m
	}
	return proxied{l.m, l.dyingAfter(func(string) bool { return false }).q}
}

// proxied is a VM whose commands pass through a proxy.
type proxied struct {
	*vm.Machine
	q *qmp.Monitor
}

func (p proxied) Monitor(ctx context.Context) (*qmp.Monitor, error) {
	_, err := p.Machine.Monitor(ctx) // fails if QEMU has exited
	return p.q, err
}

// newLab creates a VM in root with one disk of 64 MiB. Without an operating system, the VM only runs its
// firmware.
func newLab(t *testing.T, root string, h vm.Hardware) *lab {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	runDir, err := os.MkdirTemp("", "qm-")
	must(t, err)
	t.Cleanup(func() {
		log, _ := os.ReadFile(filepath.Join(runDir, "mail", "qemu.log"))
		if t.Failed() {
			t.Logf("QEMU said:\n%s", log)
		}
		vm.KillAll(context.Background(), runDir)
		os.RemoveAll(runDir)
	})
	l := &lab{t: t, folder: filepath.Join(root, "mail"), store: store.New(store.Options{Dir: t.TempDir()})}
	l.host, err = vm.NewHost(vm.Options{RunDir: runDir, Accel: vm.AccelTCG, QMPTimeout: 30 * time.Second})
	must(t, err)
	l.settings, err = vm.Create(t.Context(), root, vm.Spec{Name: "mail", MemoryMiB: 256, CPUs: 1, DiskSize: 64 << 20, Hardware: h})
	must(t, err)
	must(t, l.store.Init(t.Context()))
	return l
}

func (l *lab) addDisk(file, format, bus string, size int64) {
	run(l.t, "qemu-img", "create", "-f", format, filepath.Join(l.folder, file), fmt.Sprint(size))
	l.settings.Disks = append(l.settings.Disks, vm.Disk{Path: file, Format: format, Size: size, Bus: bus, Slot: l.settings.FreeSlot(bus)})
}

func (l *lab) start() {
	m, err := l.host.Start(l.t.Context(), l.settings.ForBoot(), l.folder)
	must(l.t, err)
	l.m = m
	l.t.Cleanup(func() { m.Close() })
}

func (l *lab) monitor() *qmp.Monitor {
	q, err := l.m.Monitor(l.t.Context())
	must(l.t, err)
	return q
}

func (l *lab) options() capture.Options {
	o := capture.Options{Series: "nas"}
	for i, d := range l.settings.Disks {
		o.Disks = append(o.Disks, capture.Disk{Name: d.Path, Number: l.settings.DiskNumber(i)})
	}
	return o
}

func (l *lab) source() protection.Source { return capture.Running(l.machine(), l.options()) }

// then calls a function between the snapshot and its first read.
func then(source protection.Source, do func()) protection.Source {
	return func(ctx context.Context, base protection.Base) (protection.Snapshot, error) {
		s, err := source(ctx, base)
		if err == nil {
			do()
		}
		return s, err
	}
}

func (l *lab) write(source protection.Source) (protection.Point, error) {
	l.points++
	return l.store.Write(l.t.Context(), store.Request{Machine: name, ID: fmt.Sprint("p", l.points)}, source)
}

func (l *lab) backUp(source protection.Source, want protection.Method) protection.Point {
	l.t.Helper()
	p, err := l.write(source)
	must(l.t, err)
	for _, d := range p.Disks {
		if d.Method != want {
			l.t.Fatalf("%s of %s was read by %s, want %s", d.Name, p.ID, d.Method, want)
		}
	}
	return p
}

// restore restores a restore point and returns the directory with its disks.
func (l *lab) restore(p protection.Point) string {
	l.t.Helper()
	dir, paths := l.t.TempDir(), map[string]string{}
	for _, d := range p.Disks {
		paths[d.Name] = filepath.Join(dir, d.Name)
	}
	must(l.t, l.store.Restore(l.t.Context(), store.Reading{Machine: name, ID: p.ID}, paths))
	return dir
}

// now copies the disks of an idle VM.
func (l *lab) now() string {
	dir := l.t.TempDir()
	for i, d := range l.settings.Disks {
		l.io(i, "flush")
		run(l.t, "qemu-img", "convert", "-U", "-f", d.Format, "-O", "raw", filepath.Join(l.folder, d.Path), filepath.Join(dir, d.Path))
	}
	return dir
}

func (l *lab) equal(p protection.Point, want string) {
	l.t.Helper()
	got := l.restore(p)
	for _, d := range l.settings.Disks {
		run(l.t, "qemu-img", "compare", "-f", "raw", "-F", "raw", filepath.Join(got, d.Path), filepath.Join(want, d.Path))
	}
}

// io runs a qemu-io command on a disk's device, simulating guest I/O.
func (l *lab) io(disk int, format string, args ...any) {
	l.t.Helper()
	device := fmt.Sprintf("disk%d-dev", l.settings.DiskNumber(disk))
	switch l.settings.Disks[disk].Bus {
	case vm.VirtIO:
		device = "/machine/peripheral/" + device + "/virtio-backend"
	case vm.Flash:
		device = "/machine/system.flash1"
	}
	var said string
	line := fmt.Sprintf("qemu-io -d %s %q", device, fmt.Sprintf(format, args...))
	must(l.t, l.monitor().Execute(l.t.Context(), "human-monitor-command", map[string]string{"command-line": line}, &said))
	if said != "" {
		l.t.Fatalf("%s printed %q, want no output", line, said)
	}
}

// scribble writes, zeroes and trims parts of all disks, and writes to their ends.
func (l *lab) scribble() {
	l.t.Helper()
	for i, d := range l.settings.Disks {
		place := func() int64 { return rand.Int64N(min(d.Size, 4<<20)/4096-32) * 4096 }
		for range 4 {
			l.io(i, "write -q -P %d %d 100k", 1+rand.IntN(255), place())
		}
		l.io(i, "write -q -z %d 8k", place())
		l.io(i, "discard -q %d 128k", place())
		l.io(i, "write -q -P %d %d 4k", 1+rand.IntN(255), d.Size-4096)
	}
}

// inside describes the state in QEMU and in the directory that a snapshot could leak, except for recording
// bitmaps.
func (l *lab) inside() string {
	l.t.Helper()
	q, ctx := l.monitor(), l.t.Context()
	nodes, err := q.QueryTrackedNodes(ctx)
	must(l.t, err)
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name+" "+n.Device)
		for _, b := range n.Bitmaps {
			if !b.Sound() {
				all = append(all, b.Name)
			}
		}
	}
	slices.Sort(all)
	sets, err := q.QueryDescriptorSets(ctx)
	must(l.t, err)
	status, err := q.QueryStatus(ctx)
	must(l.t, err)
	files, _ := filepath.Glob(filepath.Join(l.folder, "*"))
	return fmt.Sprint(all, sets, status, files)
}

func (l *lab) bitmaps() (n int) {
	nodes, err := l.monitor().QueryTrackedNodes(l.t.Context())
	must(l.t, err)
	for _, node := range nodes {
		n += len(node.Bitmaps)
	}
	return n
}
