package history

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/rules/series"
)

var (
	monday = time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	web    = series.OfVM("web")
)

// plainDisk is the system's disk without its reserve, which a test machine may lack.
type plainDisk struct{ systemDisk }

func (plainDisk) writeAt(path string, data []byte, offset int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}

func open(dir string) *Store {
	s := NewStore(dir)
	s.disk = plainDisk{}
	s.load()
	return s
}

func webUsing(cpu float64, seconds int) []series.Sample {
	s := series.Sample{Key: web, Seconds: seconds, Values: series.Unknown()}
	s.Values[series.CPU] = cpu
	return []series.Sample{s}
}

// record adds the minutes from a time on, in which the VM used a constant CPU time on a node.
func record(s *Store, node uint64, from time.Time, minutes int, cpu float64) {
	for i := range minutes {
		s.Add(series.Minutes.At(from).Plus(int64(i)), node, webUsing(cpu, 60))
	}
}

// webAt returns the sample of the VM in the period of a tier. Its seconds are 0 if there is none.
func webAt(t testing.TB, s *Store, tier series.Tier, at time.Time) series.Sample {
	t.Helper()
	points, err := s.Read(t.Context(), web, tier.At(at), tier.At(at))
	if err != nil {
		t.Fatal(err)
	}
	if len(points) == 0 {
		return series.Sample{}
	}
	return series.OfAllNodes(points[0].Samples)
}

func expect(t *testing.T, when string, s *Store, tier series.Tier, at time.Time, minutes int, cpu float64) {
	t.Helper()
	if got := webAt(t, s, tier, at); got.Seconds != 60*minutes || math.Abs(got.Values[series.CPU]-cpu) > 0.002 {
		t.Errorf("%s: the step of %v at %v has %d s with %g CPUs, want %d s with %g",
			when, tier.Step(), at, got.Seconds, got.Values[series.CPU], 60*minutes, cpu)
	}
}

func TestEachTierFollowsAVMAcrossNodesAndRestarts(t *testing.T) {
	dir := t.TempDir()
	s := open(dir)
	record(s, 1, monday, 45, 1)
	record(s, 2, monday.Add(45*time.Minute), 45, 3)
	check := func(when string) {
		expect(t, when, s, series.Minutes, monday.Add(45*time.Minute), 1, 3)
		expect(t, when, s, series.TenMinutes, monday.Add(40*time.Minute), 10, 2)
		expect(t, when, s, series.Hours, monday, 60, 1.5)
		expect(t, when, s, series.Days, monday, 90, 2)
		expect(t, when, s, series.Minutes, monday.Add(90*time.Minute), 0, 0)
	}
	check("before a write")
	s.maintain(t.Context(), monday.Add(90*time.Minute))
	check("during the day")
	s.maintain(t.Context(), monday.Add(25*time.Hour))
	check("on the next day")
	minutes, _ := filepath.Glob(filepath.Join(dir, "60-*"))
	for _, file := range minutes {
		os.Remove(file)
	}
	s = open(dir)
	expect(t, "after a restart without the minutes", s, series.Days, monday, 90, 2)
	expect(t, "after a restart without the minutes", s, series.Hours, monday, 60, 1.5)
}

func copyAll(t *testing.T, to, from *Store, now time.Time) {
	t.Helper()
	if err := to.CopyFrom(t.Context(), from, now); err != nil {
		t.Fatal(err)
	}
	to.maintain(t.Context(), now)
}

func TestFramesOfALostNodeReachANewOne(t *testing.T) {
	lost, second, added := open(t.TempDir()), open(t.TempDir()), open(t.TempDir())
	record(lost, 1, monday, 1500, 2) // more than one request can name
	now := monday.Add(1500 * time.Minute)
	copyAll(t, second, lost, now)
	copyAll(t, added, second, now)
	expect(t, "on the new node", added, series.Minutes, now.Add(-time.Minute), 1, 2)
	expect(t, "on the new node", added, series.Days, monday, 1440, 2)
	expect(t, "on the new node", added, series.Days, now, 60, 2)
	for id, seg := range second.segments {
		if added.segments[id].digest != seg.digest {
			t.Errorf("the copies differ in %s, so its frames would be listed for ever", id.fileName())
		}
	}
}

func TestLateFramesAreCondensedAgain(t *testing.T) {
	away, other := open(t.TempDir()), open(t.TempDir())
	record(away, 1, monday, 20, 1)
	copyAll(t, other, away, monday.Add(20*time.Minute))
	record(away, 1, monday.Add(20*time.Minute), 20, 3)
	other.maintain(t.Context(), monday.Add(2*time.Hour))
	expect(t, "while the cable is cut", other, series.Hours, monday, 20, 1)
	copyAll(t, other, away, monday.Add(2*time.Hour))
	expect(t, "afterwards", other, series.Hours, monday, 40, 2)
	expect(t, "after a restart", open(other.dir), series.Hours, monday, 40, 2)
}

func TestFilesThatAPowerCutDamagedAreCopiedAgain(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"cut":    func(b []byte) []byte { return b[:len(b)/2+3] },
		"zeroed": func(b []byte) []byte { return append(b[:len(b)/2], make([]byte, len(b)/2)...) },
	} {
		for _, suffix := range []string{dataSuffix, indexSuffix} {
			s, other, now := open(t.TempDir()), open(t.TempDir()), monday.Add(9*time.Minute)
			record(s, 1, monday, 9, 2)
			s.maintain(t.Context(), now)
			copyAll(t, other, s, now)
			path := s.pathOf(segmentOf(series.Minutes.At(monday)), suffix)
			content, _ := os.ReadFile(path)
			os.WriteFile(path, damage(content), 0o600)
			s = open(s.dir)
			if got := webAt(t, s, series.TenMinutes, monday); got.Seconds >= 9*60 || got.Values[series.CPU] != 2 {
				t.Errorf("%s %s: %d s with %g CPUs, want only the intact minutes", name, suffix, got.Seconds, got.Values[series.CPU])
			}
			copyAll(t, s, other, now)
			expect(t, name+" "+suffix, open(s.dir), series.TenMinutes, monday, 9, 2)
		}
	}
}

// faultyDisk is full, or hangs until its channel is closed.
type faultyDisk struct {
	plainDisk
	full  atomic.Bool
	hangs chan struct{}
}

func (d *faultyDisk) writeAt(path string, data []byte, offset int64) error {
	if d.hangs != nil {
		<-d.hangs
	}
	if d.full.Load() {
		d.plainDisk.writeAt(path, data[:len(data)/2], offset)
		return syscall.ENOSPC
	}
	return d.plainDisk.writeAt(path, data, offset)
}

func (d *faultyDisk) open(path string) (*os.File, error) {
	if d.hangs != nil {
		<-d.hangs
	}
	return d.plainDisk.open(path)
}

func TestFullDiskLosesNothingThatFitsInMemory(t *testing.T) {
	s, other, disk, now := open(t.TempDir()), open(t.TempDir()), &faultyDisk{}, monday.Add(time.Hour)
	s.disk = disk
	disk.full.Store(true)
	record(s, 1, monday, 60, 2)
	s.maintain(t.Context(), now)
	if !errors.Is(s.Fault(), syscall.ENOSPC) {
		t.Errorf("fault = %v, want that of the disk", s.Fault())
	}
	copyAll(t, other, s, now)
	expect(t, "on the other node", other, series.Hours, monday, 60, 2)
	disk.full.Store(false)
	s.maintain(t.Context(), now)
	expect(t, "when there is space again", open(s.dir), series.Hours, monday, 60, 2)
	if s.Fault() != nil {
		t.Errorf("fault after a write = %v", s.Fault())
	}
}

func TestHangingDiskHoldsUpNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := open(t.TempDir())
		record(written, 1, time.Now().Add(-time.Minute), 1, 2)
		written.flush()
		s, disk := NewStore(written.dir), &faultyDisk{hangs: make(chan struct{})}
		s.disk = disk
		ctx, stop := context.WithCancel(t.Context())
		defer synctest.Wait() // the last flush must end before the directory is removed
		defer close(disk.hangs)
		defer stop()
		go s.Run(ctx)
		began, large := time.Now(), make([]byte, maxFrame)
		for i := range int64(20) {
			s.addFrame(series.Minutes.At(began).Plus(i), 2, 1, large)
			synctest.Wait()
		}
		s.mu.Lock()
		if time.Since(began) > 0 || s.pendingSize > maxPending {
			t.Errorf("adding frames took %v and %d bytes, want no wait and at most %d", time.Since(began), s.pendingSize, maxPending)
		}
		s.mu.Unlock()
		stored := series.Minutes.At(began).Plus(-1)
		for range 2 * cap(s.readers) {
			if _, err := s.Read(t.Context(), web, stored, stored); err == nil {
				t.Fatal("a read from a disk that hangs has succeeded")
			}
		}
	})
}

// recordSparsely adds one minute to each segment of minutes in a time.
func recordSparsely(t *testing.T, s *Store, from time.Time, span time.Duration) (end time.Time) {
	for end = from; end.Before(from.Add(span)); end = end.Add(segmentPeriods * time.Minute) {
		record(s, 1, end, 1, 2)
		s.maintain(t.Context(), end)
	}
	return end
}

func TestWrongClockDeletesNothingSooner(t *testing.T) {
	const day = 24 * time.Hour
	for _, wrong := range []time.Time{monday.AddDate(-6, 0, 0), monday.AddDate(30, 0, 0)} {
		s := open(t.TempDir())
		now := recordSparsely(t, s, monday, 10*day)
		expect(t, "after ten days", s, series.Minutes, monday, 0, 0)
		recordSparsely(t, s, wrong, day)
		expect(t, "with the clock at "+wrong.String(), s, series.Minutes, now.Add(-6*day), 1, 2)
		expect(t, "with the clock at "+wrong.String(), s, series.Hours, monday, 1, 2)
		now = recordSparsely(t, s, now.Add(day), 9*day)
		expect(t, "when the clock is right again", s, series.Minutes, now.Add(-8*day), 1, 2)
	}
}

func TestSizeIsBoundedAndTheCoarseTiersLast(t *testing.T) {
	s := open(t.TempDir())
	s.maxSize = 100 << 10
	now := monday
	for range 6 * 24 {
		record(s, 1, now, 60, 2)
		now = now.Add(time.Hour)
		s.maintain(t.Context(), now)
	}
	files, _ := os.ReadDir(s.dir)
	size := int64(0)
	for _, f := range files {
		info, _ := f.Info()
		size += info.Size()
	}
	if size > s.maxSize {
		t.Errorf("the files take %d bytes, want at most %d", size, s.maxSize)
	}
	expect(t, "the latest minute", s, series.Minutes, now.Add(-time.Minute), 1, 2)
	expect(t, "the first day", s, series.Days, monday, 1440, 2)
	at := monday.Add(30 * time.Hour)
	if tier := s.TierFor(at, at, now, 1); tier == series.Minutes || webAt(t, s, tier, at).Seconds == 0 {
		t.Errorf("a time whose minutes were deleted is read in steps of %v, want a tier that has it", tier.Step())
	}
}

func TestYoungClusterIsReadInItsFinestTier(t *testing.T) {
	s, now := open(t.TempDir()), monday.Add(10*time.Hour)
	record(s, 1, now.Add(-5*time.Minute), 5, 2)
	for span, want := range map[time.Duration]series.Tier{
		time.Hour: series.Minutes, 24 * time.Hour: series.TenMinutes, 30 * 24 * time.Hour: series.Hours, 365 * 24 * time.Hour: series.Days,
	} {
		if got := s.TierFor(now.Add(-span), now, now, 800); got != want {
			t.Errorf("the last %v have steps of %v, want %v", span, got.Step(), want.Step())
		}
	}
}

func FuzzIndex(f *testing.F) {
	id := segmentOf(series.Minutes.At(monday))
	f.Add(id.fileName(), encodeEntry(&frameInfo{period: id.first().Plus(3), node: 1, minutes: 1, size: 40}, 80))
	f.Fuzz(func(t *testing.T, name string, index []byte) {
		id, valid := parseFileName(name)
		if !valid {
			return
		}
		for _, f := range decodeIndex(id, index) {
			if segmentOf(f.period) != id || f.size > maxFrame || f.offset < 0 {
				t.Errorf("the index of %s has %+v", name, f)
			}
		}
	})
}
