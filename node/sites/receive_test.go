package sites

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/protection"
	"quorate/protection/store"
)

// disklessSnapshot is that of a VM without disks, at a time.
type disklessSnapshot time.Time

func (s disklessSnapshot) Moment() protection.Moment       { return protection.Moment{Time: time.Time(s)} }
func (disklessSnapshot) Disks() []protection.Disk          { return nil }
func (disklessSnapshot) Close(context.Context, bool) error { return nil }

func TestDamagedPointDoesNotDisplaceTheNewestOfAReplica(t *testing.T) {
	dir := t.TempDir()
	st, must := store.New(store.Options{Dir: dir}), func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(nil, st.Init(t.Context()))
	damaged := filepath.Join(dir, "m", "20270101-000000-1") // by a clock that was ahead
	must(nil, os.MkdirAll(damaged, 0o700))
	must(nil, os.WriteFile(filepath.Join(damaged, "disk0.sums"), nil, 0o600))
	must(st.Write(t.Context(), store.Request{Machine: "m", ID: "newest"}, func(context.Context, protection.Base) (protection.Snapshot, error) {
		return disklessSnapshot(time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)), nil
	}))
	must(nil, prune(t.Context(), st, &pb.ReplicaStanding{Machine: "m", KeepMs: time.Hour.Milliseconds()}, noneNeeded))
	if _, err := st.Point(t.Context(), "m", "newest"); err != nil {
		t.Errorf("the only whole point has expired: %v", err)
	}
}

func TestPointFromTheFutureDoesNotExpireTheOthers(t *testing.T) {
	st, now := store.New(store.Options{Dir: t.TempDir()}), time.Now()
	if err := st.Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, at := range []time.Time{now.Add(-30 * time.Hour), now.Add(-2 * time.Hour), now.AddDate(10, 0, 0)} {
		snapshot := func(context.Context, protection.Base) (protection.Snapshot, error) { return disklessSnapshot(at), nil }
		if _, err := st.Write(t.Context(), store.Request{Machine: "m", ID: []string{"old", "recent", "future"}[i]}, snapshot); err != nil {
			t.Fatal(err)
		}
	}
	err := prune(t.Context(), st, &pb.ReplicaStanding{Machine: "m", KeepMs: 24 * time.Hour.Milliseconds()}, noneNeeded)
	if left, _ := st.List(t.Context(), "m"); err != nil || len(left) != 2 || left[0].ID != "recent" {
		t.Errorf("%d points are left (%v), want recent and future", len(left), err)
	}
}

func noneNeeded(string) bool { return false }
