package agent_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"quorate/host/qemu/qmp"
	"quorate/migration"
	"quorate/protection"
	"quorate/protection/capture"
	"quorate/protection/store"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestBackupsStayIncrementalThroughMoves checks that bitmaps migrate with all writes, also for a disk renamed
// by a storage move, and that large bitmaps do not stall a migration.
func TestBackupsStayIncrementalThroughMoves(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, target := newLab(t, guest.Options{}), store.New(store.Options{Dir: t.TempDir()})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sparse := func(path string, size int64) {
		must(os.WriteFile(path, nil, 0o600))
		must(os.Truncate(path, size))
	}
	must(target.Init(t.Context()))
	large := vm.Disk{Path: filepath.Join(t.TempDir(), "large.raw"), Format: "raw", Size: 256 << 30, Bus: vm.SCSI, Slot: 1}
	sparse(large.Path, large.Size)
	l.settings.Disks = append(l.settings.Disks, large)
	l.start(l.s1)
	on, points := l.s1, 0
	backUp := func(want protection.Method) {
		t.Helper()
		m := l.found(on)
		defer m.Close()
		o := capture.Options{Series: "nas"}
		for i, d := range l.settings.Disks {
			o.Disks = append(o.Disks, capture.Disk{Name: d.Path, Number: l.settings.DiskNumber(i)})
		}
		points++
		least := l.console(l.s1, l.s2).Last()
		p, err := target.Write(t.Context(), store.Request{Machine: machine, ID: fmt.Sprint(points)}, capture.Running(m, o))
		must(err)
		raw := filepath.Join(t.TempDir(), "raw")
		must(target.Restore(t.Context(), store.Reading{Machine: machine, ID: p.ID}, map[string]string{p.Disks[0].Name: raw}))
		has, err := guest.Verify(raw)
		must(err)
		if p.Disks[0].Method != want || p.Disks[1].Method != want || has.Last < least || len(has.Faults) > 0 {
			t.Fatalf("restore point %d is %+v, want %s; it has the numbers up to %d, want %d; faults: %v",
				points, p.Disks, want, has.Last, least, has.Faults)
		}
	}
	move := func() {
		r := l.move(on, migration.Moved, nil)
		t.Logf("total %v, pause %v, %d rounds", r.Total, r.Pause, r.Rounds)
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 40)
	}
	backUp(protection.Full)
	move()
	backUp(protection.Bitmap)

	// Move the storage away and back, so that the directory has the same path but the block node differs.
	m, d := l.found(on), l.settings.Disks[0]
	for n, to := range []string{t.TempDir(), l.common.folder()} {
		sparse(filepath.Join(to, d.Path), d.Size)
		must(m.Mirror(t.Context(), to, uint64(n), 0))
		until(t, "the disks are equal", func() bool { _, _, equal, err := m.Mirrored(t.Context()); must(err); return equal })
		must(m.HoldMirror(t.Context()))
		must(m.EndMirror(t.Context(), uint64(n), to))
		l.runs(on, 20)
	}
	// As many bits as 16 large disks have.
	q, err := m.Monitor(t.Context())
	must(err)
	must(q.Transaction(t.Context(), qmp.AddBitmap(fmt.Sprint("disk", l.settings.DiskNumber(1)),
		qmp.Bitmap{Name: qmp.OwnBitmap + "more", Granularity: 64 << 10, Recording: true})))
	must(m.Close())
	move()
	backUp(protection.Bitmap)
}
