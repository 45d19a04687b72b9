package record

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// testDisk can be full, and can hang.
type testDisk struct {
	systemDisk
	mu    sync.Mutex
	full  bool
	hangs chan struct{}
}

func (d *testDisk) setFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

func (d *testDisk) writeAt(path string, data []byte, offset int64) error {
	d.mu.Lock()
	full, hangs := d.full, d.hangs
	d.mu.Unlock()
	if hangs != nil {
		<-hangs
	}
	if full {
		_ = d.systemDisk.writeAt(path, data[:min(len(data)/2, 100)], offset)
		return syscall.ENOSPC
	}
	return d.systemDisk.writeAt(path, data, offset)
}

// replace does not sync, because the tests run through many hours.
func (d *testDisk) replace(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }

type testStore struct {
	*Store
	t    *testing.T
	disk *testDisk
	stop func()
}

// open runs a store in a synctest bubble.
func open(t *testing.T, dir string) testStore {
	ctx, cancel := context.WithCancel(t.Context())
	s, done := testStore{Store: NewStore(), t: t, disk: &testDisk{}}, make(chan struct{})
	s.Store.disk = s.disk
	go func() {
		defer close(done)
		s.Run(ctx, dir)
	}()
	s.stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(s.stop)
	synctest.Wait()
	return s
}

// elapse advances the clock of the bubble.
func elapse(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func call(user, action string, objects ...string) *apipb.RecordEntry {
	e := &apipb.RecordEntry{Type: Call, User: user, Action: action, Outcome: OK, AtMs: time.Now().UnixMilli()}
	for _, name := range objects {
		addObject(e, KindVM, name)
	}
	return e
}

func (s testStore) actions(q Query) (actions []string) {
	s.t.Helper()
	for e, err := range s.Search(s.t.Context(), q) {
		if err != nil {
			s.t.Fatal(err)
		}
		actions = append(actions, e.Action)
	}
	return actions
}

func (s testStore) expect(q Query, want string) {
	s.t.Helper()
	if got := strings.Join(s.actions(q), " "); got != want {
		s.t.Errorf("search %+v finds %.200q, want %q", q, got, want)
	}
}

// follow copies from another store until the result is called.
func (s testStore) follow(other testStore) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	go s.copyFrom(ctx, other.serveCopy, func(*apipb.RecordCopyResponse) {})
	return cancel
}

func segmentsIn(t *testing.T, dir string) (paths []string, size int64) {
	paths, _ = filepath.Glob(filepath.Join(dir, "*"+segmentSuffix))
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		size += info.Size()
	}
	return paths, size
}

func TestSearchAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		s.Append(call("anna", "a", "web", "db"))
		elapse(time.Hour)
		between := time.Now().UnixMilli()
		s.Append(call("root@s1", "b", "Сервер"))
		s.Append(call("Anna", "c\xff", "web"))
		s.stop()

		s = open(t, dir)
		s.Append(&apipb.RecordEntry{Type: SignIn, Action: "d", AtMs: 1})
		s.expect(Query{}, "a b c\uFFFD d")
		s.expect(Query{Object: "WEB", NewestFirst: true}, "c\uFFFD a")
		s.expect(Query{Object: "сервер", User: "root"}, "b")
		s.expect(Query{User: "ANNA", UntilMs: between}, "a")
		s.expect(Query{SinceMs: between}, "b c\uFFFD")
		s.expect(Query{Type: SignIn}, "d")
		s.expect(Query{Object: "we"}, "")
	})
}

func TestSearchContinuesAfterAPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		const count = 2*maxBatch + 5
		for i := range count {
			s.Append(call("anna", fmt.Sprint(i)))
		}
		elapse(time.Second)
		for _, newestFirst := range []bool{false, true} {
			q := Query{NewestFirst: newestFirst}
			all := s.actions(q)
			for e := range s.Search(t.Context(), q) {
				q.After, _ = ParsePosition(PositionOf(e).String())
				break
			}
			if rest := s.actions(q); len(all) != count || !slices.Equal(rest, all[1:]) {
				t.Errorf("newest first %v: %d entries, and %d after the first, want %d and all others", newestFirst, len(all), len(rest), count)
			}
		}
	})
}

func TestTornAndDamagedFramesCostOnlyThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s, other := open(t, dir), open(t, t.TempDir())
		for _, action := range []string{"first", "second", "third", "fourth"} {
			s.Append(call("anna", action))
		}
		stop := other.follow(s)
		elapse(time.Second)
		stop()
		s.stop()
		paths, _ := segmentsIn(t, dir)
		data, err := os.ReadFile(paths[0])
		if err != nil {
			t.Fatal(err)
		}
		data[strings.Index(string(data), "second")] ^= 1
		if err := os.WriteFile(paths[0], append(data[:len(data)-3], make([]byte, 4096)...), 0o600); err != nil {
			t.Fatal(err)
		}

		s = open(t, dir)
		s.expect(Query{}, "first third")
		s.follow(other)
		elapse(time.Second)
		s.expect(Query{}, "first second third fourth")

		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		s.actions(Query{})
		elapse(2 * copyWait)
		s.expect(Query{}, "first second third fourth")
	})
}

func TestAFloodDisplacesOnlyItsOwnEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2 << 20
		dir := t.TempDir()
		s := open(t, dir)
		s.SetLimits(Limits{Keep: time.Hour, MaxSize: limit, VMs: []string{"app"}})
		s.mergeEvents([]*pb.Event{{Id: 1, Kind: "group-added", Subject: "app", By: "blue"}}, 0)
		s.Append(call("anna", "before"))
		for i := range 12_000 {
			flood := call("blue", fmt.Sprint(i), "app")
			if i%2 == 0 {
				flood = &apipb.RecordEntry{Type: SignIn, User: "anna", Outcome: Refused} // by a stranger
			}
			flood.Text = strings.Repeat("x", 500)
			s.Append(flood)
			if i == 6000 {
				s.Append(call("anna", "during"))
			}
			if i%1000 == 999 {
				elapse(time.Second)
			}
		}
		if _, size := segmentsIn(t, dir); size > limit || size < limit/2 {
			t.Errorf("the files have %d bytes, want most of the limit of %d", size, limit)
		}
		s.stop()
		s = open(t, dir)
		s.expect(Query{User: "anna", Type: Call}, "before during")
		if own := s.actions(Query{User: "blue"}); own[0] != "group-added" || own[1] == "1" || own[len(own)-1] != "11999" {
			t.Errorf("blue has the entries %v to %s, want the event that added the VM, and only the newest calls", own[:2], own[len(own)-1])
		}
	})
}

func TestEntriesAgeWithoutTheWallClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day, year = 24 * time.Hour, 365 * 24 * time.Hour
		limits, dir := Limits{Keep: 2 * day}, t.TempDir()
		s := open(t, dir)
		s.SetLimits(limits)
		for _, offset := range []time.Duration{10 * year, -10 * year, 0} {
			e := call("anna", fmt.Sprint(int(offset/year)))
			e.AtMs = time.Now().Add(offset).UnixMilli()
			s.Append(e)
		}
		elapse(day)
		s.stop()
		elapse(20 * year) // for a process that starts, the same as a clock that has jumped

		s = open(t, dir)
		added := open(t, t.TempDir())
		s.SetLimits(limits)
		added.SetLimits(limits)
		stop := added.follow(s)
		s.Append(call("anna", "new"))
		elapse(time.Second)
		stop()
		elapse(day / 2)
		s.expect(Query{}, "10 -10 0 new")
		added.expect(Query{}, "10 -10 0 new")
		elapse(day)
		s.expect(Query{}, "new")
		added.expect(Query{}, "new")
	})
}

func TestCopiesReachANodeThroughAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost, middle, added := open(t, t.TempDir()), open(t, t.TempDir()), open(t, t.TempDir())
		stop, stopBack := middle.follow(lost), lost.follow(middle)
		for i := range 3 * maxBatch {
			lost.Append(call("anna", fmt.Sprint(i)))
		}
		elapse(time.Second)
		middle.Append(call("bob", "last"))
		elapse(time.Second)
		want := lost.actions(Query{})
		stop()
		stopBack()
		lost.stop()
		added.follow(middle)
		elapse(time.Second)
		if got := added.actions(Query{}); len(got) != 3*maxBatch+1 || !slices.Equal(got, want) || got[len(got)-1] != "last" {
			t.Errorf("the added node has %d entries, want the %d of the lost one in their order", len(got), len(want))
		}
	})
}

func TestAFullOrHangingDiskDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s, other := open(t, dir), open(t, t.TempDir())
		other.follow(s)
		s.follow(other)
		s.disk.setFull(true)
		s.Append(call("anna", "full"))
		elapse(time.Minute)
		if fault := s.writeFault().String(); !strings.Contains(fault, "no space") {
			t.Errorf("with a full disk the fault is %q", fault)
		}
		s.expect(Query{}, "full")
		other.expect(Query{}, "full")
		for range maxUnwritten>>20 + 2 {
			flood := call("blue", "flood")
			flood.Text = strings.Repeat("x", 1<<20)
			s.Append(flood)
			elapse(time.Second)
		}
		s.expect(Query{User: "anna"}, "") // the memory is limited

		s.disk.setFull(false)
		elapse(time.Minute)
		s.expect(Query{User: "anna"}, "full")

		hangs := make(chan struct{})
		s.disk.mu.Lock()
		s.disk.hangs = hangs
		s.disk.mu.Unlock()
		for _, action := range []string{"hangs", "still"} {
			s.Append(call("anna", action))
			elapse(time.Minute)
		}
		if fault := s.writeFault().String(); !strings.Contains(fault, "does not respond") {
			t.Errorf("with a disk that hangs the fault is %q", fault)
		}
		other.expect(Query{User: "anna"}, "full hangs still")
		close(hangs)
		elapse(time.Second)
		if fault := s.writeFault(); !fault.IsZero() {
			t.Errorf("with a disk that works again the fault is %q", fault)
		}
		s.stop()
		open(t, dir).expect(Query{User: "anna"}, "full hangs still")
	})
}

func TestEventsOfForcedQuorumKeepTheirPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		s.mergeEvents([]*pb.Event{{Id: 1, Kind: "kept"}, {Id: 2, Kind: "lost"}}, 5)
		s.Append(call("anna", "call"))
		for range 2 {
			s.mergeEvents([]*pb.Event{{Id: 1, Kind: "kept"}, {Id: 2, Kind: "quorum-forced"}, {Id: 3, Kind: "next"}}, 9)
		}
		s.expect(Query{}, "kept lost call quorum-forced next")
	})
}

func TestTheNextSenderContinuesWhereTheLastOneStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		leader, next := open(t, t.TempDir()), open(t, dir)
		var got []string
		accept := func(entries []*apipb.RecordEntry) error {
			for _, e := range entries {
				got = append(got, e.Action)
			}
			return nil
		}
		stop := next.follow(leader)
		leader.Append(call("anna", "sent"))
		_, err := leader.forward(t.Context(), accept)
		leader.Append(call("anna", "refused"))
		if _, refused := leader.forward(t.Context(), func([]*apipb.RecordEntry) error { return os.ErrClosed }); err != nil || refused == nil {
			t.Fatalf("forward = %v, and then %v, want only the second to fail", err, refused)
		}
		elapse(time.Second)
		stop()
		next.stop()
		next = open(t, dir)
		unsent := next.countUnsent()
		if _, err := next.forward(t.Context(), accept); err != nil || unsent != 1 || !slices.Equal(got, []string{"sent", "refused"}) {
			t.Errorf("with %d unsent entries the server got %v, %v, want each entry once", unsent, got, err)
		}
	})
}
