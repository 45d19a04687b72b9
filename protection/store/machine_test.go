package store_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/protection"
	"quorate/protection/store"
)

const (
	block   = protection.BlockSize
	name    = "Бухгалтерия 1С, новая"
	system  = "диск 0.raw"
	flash   = "firmware.fd"
	setting = "настройки.yaml"
)

// memoryDisk is a sparse disk that records its changes.
type memoryDisk struct {
	name    string
	size    int64
	blocks  map[int64][]byte
	changed map[int64]bool
	// bitmap makes a snapshot offer only the changes.
	bitmap bool
}

func (d *memoryDisk) Name() string { return d.name }
func (d *memoryDisk) Size() int64  { return d.size }

func (d *memoryDisk) Extents(context.Context) (list []protection.Extent, changed bool, err error) {
	numbers := slices.Sorted(maps.Keys(d.blocks))
	if d.bitmap {
		numbers = slices.Sorted(maps.Keys(d.changed))
	}
	for _, n := range numbers {
		list = protection.AppendExtent(list, protection.Extent{Offset: n * block, Length: min(block, d.size-n*block)})
	}
	return list, d.bitmap, nil
}

func (d *memoryDisk) Read(_ context.Context, b []byte, offset int64) error {
	clear(b)
	for at := 0; at < len(b); at += block {
		copy(b[at:], d.blocks[(offset+int64(at))/block])
	}
	return nil
}

// machine is a fake VM that remembers each of its snapshots.
type machine struct {
	random *rand.ChaCha8
	disks  []*memoryDisk
	mark   string
	marks  int
	// compressible makes a random part of each new block zero.
	compressible bool
	// points holds the disk contents, by restore point ID.
	points map[string][]*memoryDisk
	closed []bool
}

// newMachine returns a VM with one disk that needs several tables, and one whose size is not a multiple of
// the block size.
func newMachine(seed byte) *machine {
	m := &machine{random: rand.NewChaCha8([32]byte{seed}), points: map[string][]*memoryDisk{}}
	m.add(system, 2<<30)
	m.add(flash, 8*block+16<<10)
	m.write(0, 0, 1, 2, 3, 100, 8191, 8192, 20000)
	m.write(1, 0, 8)
	return m
}

func (m *machine) add(name string, size int64) {
	m.disks = append(m.disks, &memoryDisk{name: name, size: size, blocks: map[int64][]byte{}, changed: map[int64]bool{}})
}

func (m *machine) write(disk int, blocks ...int64) {
	d := m.disks[disk]
	for _, n := range blocks {
		d.blocks[n], d.changed[n] = make([]byte, min(block, d.size-n*block)), true
		m.random.Read(d.blocks[n])
		if m.compressible {
			clear(d.blocks[n][1+m.random.Uint64()%uint64(len(d.blocks[n])):])
		}
	}
}

func (m *machine) trim(disk int, blocks ...int64) {
	for _, n := range blocks {
		delete(m.disks[disk].blocks, n)
		m.disks[disk].changed[n] = true
	}
}

// crash loses the record of changes.
func (m *machine) crash() { m.mark = "" }

type snapshot struct {
	of     *machine
	moment protection.Moment
	disks  []protection.Disk
}

func (s snapshot) Moment() protection.Moment { return s.moment }
func (s snapshot) Disks() []protection.Disk  { return s.disks }

func (s snapshot) Close(_ context.Context, stored bool) error {
	s.of.closed = append(s.of.closed, stored)
	if stored {
		s.of.mark = s.moment.Mark
		for _, d := range s.of.disks {
			d.changed = map[int64]bool{}
		}
	}
	return nil
}

func (m *machine) source(id string) protection.Source {
	return func(_ context.Context, base protection.Base) (protection.Snapshot, error) {
		m.marks++
		s := snapshot{of: m, moment: protection.Moment{
			Time: time.Now(), Consistency: protection.Crash, Mark: fmt.Sprintf("%p-%d", m, m.marks),
			Files: map[string][]byte{setting: []byte("secret settings of " + id)},
		}}
		m.points[id] = nil
		for _, d := range m.disks {
			frozen := *d
			frozen.blocks = maps.Clone(d.blocks)
			frozen.bitmap = m.mark != "" && base.Mark == m.mark && base.Sizes[d.name] == d.size
			s.disks, m.points[id] = append(s.disks, &frozen), append(m.points[id], &frozen)
		}
		return s, nil
	}
}

// target is a store together with a fake VM.
type target struct {
	*store.Store
	*machine
	t          *testing.T
	dir        string
	recipients []string
	identities string
	compress   bool
}

func newTarget(t *testing.T) *target {
	t.Helper()
	return targetIn(t, t.TempDir())
}

func targetIn(t *testing.T, dir string) *target {
	t.Helper()
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	g := &target{Store: store.New(store.Options{Dir: dir}), machine: newMachine(1), t: t, dir: dir}
	must(t, g.Init(t.Context()))
	return g
}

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

// copied returns a copy of the target, as a crash would leave it now.
func (g *target) copied() *target {
	c := *g
	c.dir = filepath.Join(g.t.TempDir(), "copy")
	if out, err := exec.Command("cp", "-a", g.dir, c.dir).CombinedOutput(); err != nil {
		g.t.Errorf("cp: %v: %s", err, out)
	}
	c.Store = store.New(store.Options{Dir: c.dir})
	return &c
}

// crashesOf returns the target as a crash would leave it at each step of a job that has changed it.
func (g *target) crashesOf(job func()) (crashes []*target) {
	last := ""
	g.OnStep(func() {
		now := ""
		filepath.Walk(g.dir, func(path string, info os.FileInfo, _ error) error {
			now += fmt.Sprint(path, info.Size(), info.ModTime())
			return nil
		})
		if now != last {
			crashes, last = append(crashes, g.copied()), now
		}
	})
	job()
	g.OnStep(nil)
	return crashes
}

func (g *target) request(id string) store.Request {
	return store.Request{Machine: name, ID: id, Recipients: g.recipients, Compress: g.compress}
}

func (g *target) reading(id string) store.Reading {
	return store.Reading{Machine: name, ID: id, Identities: g.identities}
}

func (g *target) backUp(id string) protection.Point {
	g.t.Helper()
	p, err := g.Write(g.t.Context(), g.request(id), g.source(id))
	must(g.t, err)
	return p
}

func (g *target) path(parts ...string) string {
	return filepath.Join(g.dir, name, filepath.Join(parts...))
}

func (g *target) ids() (ids []string) {
	g.t.Helper()
	points, err := g.List(g.t.Context(), name)
	must(g.t, err)
	for _, p := range points {
		ids = append(ids, p.ID)
	}
	return ids
}

// folders returns all of the VM's subdirectories, including hidden ones.
func (g *target) folders() (names []string) {
	entries, _ := os.ReadDir(g.path())
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

// equal compares a sparse file with a disk.
func equal(t *testing.T, file string, d *memoryDisk) {
	t.Helper()
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	if info, _ := f.Stat(); info.Size() != d.size {
		t.Fatalf("%s has %d bytes, want %d", d.name, info.Size(), d.size)
	}
	look := maps.Clone(d.blocks)
	const seekData = 3
	for at, err := f.Seek(0, seekData); err == nil; at, err = f.Seek((at/block+1)*block, seekData) {
		look[at/block] = d.blocks[at/block]
	}
	if len(look) > len(d.blocks)+16 {
		t.Fatalf("%s has %d blocks for %d with data: it is not sparse", d.name, len(look), len(d.blocks))
	}
	for n, data := range look {
		got, want := make([]byte, block), make([]byte, block)
		f.ReadAt(got, n*block)
		copy(want, data)
		if !bytes.Equal(got, want) {
			t.Fatalf("restored block %d of %s differs from the original", n, d.name)
		}
	}
}

// restores checks that the store restores a restore point unchanged.
func (g *target) restores(id string) {
	t := g.t
	t.Helper()
	dir, paths := t.TempDir(), map[string]string{}
	defer os.RemoveAll(dir)
	for _, d := range g.points[id] {
		paths[d.name] = filepath.Join(dir, d.name)
	}
	must(t, g.Restore(t.Context(), g.reading(id), paths))
	for _, d := range g.points[id] {
		equal(t, paths[d.name], d)
	}
	files, err := g.Files(t.Context(), g.reading(id))
	must(t, err)
	if string(files[setting]) != "secret settings of "+id || len(files) != 1 {
		t.Fatalf("Files(%s) = %q, want only the settings of that restore point", id, files)
	}
	must(t, g.Verify(t.Context(), g.reading(id)))
}

// qemuRestores checks that qemu-img alone gives a point back, and finds its images valid.
func (g *target) qemuRestores(id string) {
	t := g.t
	t.Helper()
	p, err := g.Point(t.Context(), name, id)
	must(t, err)
	raw := filepath.Join(t.TempDir(), "raw")
	defer os.Remove(raw)
	for _, d := range g.points[id] {
		stored, _ := p.Disk(d.name)
		image := g.path(id, stored.File+".qcow2")
		run(t, "qemu-img", "check", image)
		run(t, "qemu-img", "convert", "-O", "raw", image, raw)
		equal(t, raw, d)
	}
}

func (g *target) allRestore() {
	g.t.Helper()
	for _, id := range g.ids() {
		g.restores(id)
		if g.recipients == nil {
			g.qemuRestores(id)
		}
	}
}
