package trash

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// discard puts a new file of 64 KiB into a trash.
func discard(t testing.TB, b Bin, e Entry) string {
	t.Helper()
	path := filepath.Join(b.Volume, "file")
	must(t, os.WriteFile(path, make([]byte, 64<<10), 0o600))
	id, err := b.Put(e, Move(path))
	must(t, err)
	return id
}

func TestEntriesAreListedAsTheyWerePut(t *testing.T) {
	b, random := Bin{t.TempDir()}, rand.New(rand.NewPCG(1, 2))
	texts := []string{"", "web", "Склад \"1\"", "a\nb", "<&>"}
	text := func() string { return texts[random.IntN(len(texts))] }
	var want []Entry
	for _, second := range random.Perm(20) {
		e := Entry{
			Kind: Disk, Time: time.Unix(int64(second+1), 0).UTC(), Machine: text(), UUID: text(),
			Disk:       DiskInfo{text(), text(), text(), random.Int64(), random.Int64(), true, 512, 4096},
			Checkpoint: CheckpointInfo{random.Uint64(), random.Int64(), text()},
		}
		e.ID, e.Bytes = discard(t, b, e), 64<<10
		want = append(want, e)
	}
	slices.SortFunc(want, func(x, y Entry) int { return x.Time.Compare(y.Time) })
	got, err := b.List()
	must(t, err)
	same := func(x, y Entry) bool {
		return x.ID == y.ID && x.Bytes == y.Bytes && x.Time.Equal(y.Time) && x.Machine == y.Machine && x.Disk == y.Disk &&
			x.Checkpoint == y.Checkpoint
	}
	if !slices.EqualFunc(got, want, same) {
		t.Errorf("listed %#v, want %#v", got, want)
	}
}

// FuzzDescription checks that an entry with any corrupt description is still listed, so that it expires.
func FuzzDescription(f *testing.F) {
	for _, text := range []string{"", "null", `{"kind":1}`, `{"kind":"disk","time":"2026-01-02T03:04:05Z","disk":{"path":"a"}}`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		b := Bin{t.TempDir()}
		id := discard(t, b, Entry{})
		must(t, os.WriteFile(filepath.Join(b.Path(), id, entryFile), []byte(text), 0o600))
		if got, err := b.List(); err != nil || len(got) != 1 || got[0].ID != id || got[0].Time.IsZero() {
			t.Errorf("listed %#v, %v; want the entry %s with a time", got, err, id)
		}
	})
}

func TestSweepRemovesWhatCrashesLeave(t *testing.T) {
	b := Bin{t.TempDir()}
	entry := func() (id, dir string) {
		id = discard(t, b, Entry{Kind: Deleted, Time: time.Now()})
		return id, filepath.Join(b.Path(), id)
	}
	whole, _ := entry()
	filling, _ := entry() // its content is about to come
	must(t, os.Remove(b.Content(filling)))
	abandoned, dir := entry()
	must(t, errors.Join(os.Remove(b.Content(abandoned)), os.Chtimes(dir, time.Time{}, time.Now().Add(-2*abandonedAfter))))
	begun, _ := entry()
	must(t, os.Rename(b.Content(begun), b.Content(begun)+goneSuffix))
	hidden, dir := entry()
	must(t, errors.Join(os.Rename(b.Content(hidden), b.Content(hidden)+goneSuffix), os.Rename(dir, dir+goneSuffix)))
	must(t, os.Mkdir(filepath.Join(b.Path(), "foreign"), 0o700))

	if got, err := b.List(); err != nil || len(got) != 1 || got[0].ID != whole {
		t.Errorf("listed %#v, %v; want only %s", got, err, whole)
	}
	must(t, b.Sweep())
	left, err := os.ReadDir(b.Path())
	must(t, err)
	var names []string
	for _, e := range left {
		names = append(names, e.Name())
	}
	if want := slices.Sorted(slices.Values([]string{whole, filling, "foreign"})); !slices.Equal(names, want) {
		t.Errorf("the sweep has left %v, want %v", names, want)
	}
}

func TestPutCanFailAndBeRepeated(t *testing.T) {
	b, e := Bin{t.TempDir()}, Entry{ID: IDFor("key"), Kind: Reverted, Time: time.Now()}
	if id, err := b.Put(e, Move(filepath.Join(b.Volume, "missing"))); id != "" || err == nil || SpaceOf(b.Path()) != 0 {
		t.Errorf("Put of a missing file = %q, %v and left %d bytes, want an error and nothing left", id, err, SpaceOf(b.Path()))
	}
	discard(t, b, e)
	if id, err := b.Put(e, func(string) error { return errors.New("it is filled twice") }); id != e.ID || err != nil {
		t.Errorf("a repeated put returned %q, %v; want %q", id, err, e.ID)
	}
}

func TestEntryIsRestoredOrDeletedButNotBoth(t *testing.T) {
	b := Bin{t.TempDir()}
	for range 5 {
		id, won := discard(t, b, Entry{Kind: Disk, Time: time.Now()}), atomic.Int32{}
		var all sync.WaitGroup
		restore := func(id string) error { return os.Rename(b.Content(id), filepath.Join(b.Volume, id)) }
		for _, take := range []func(string) error{b.Delete, restore, b.Delete} {
			all.Go(func() {
				if take(id) == nil {
					won.Add(1)
				}
			})
		}
		all.Wait()
		if won.Load() != 1 {
			t.Fatalf("%d callers have got the entry, want 1", won.Load())
		}
	}
}

func TestLinkIsNotATrash(t *testing.T) {
	b, elsewhere := Bin{t.TempDir()}, t.TempDir()
	must(t, os.Symlink(elsewhere, b.Path()))
	if _, err := b.List(); err == nil || b.Prepare() == nil {
		t.Errorf("List or Prepare accepted a symlink as the trash (List error: %v)", err)
	}
}
