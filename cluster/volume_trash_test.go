package cluster

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	pb "quorate/cluster/clusterpb"
)

func TestTrashEvictsOldestEntriesAsNeeded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const now = 100
		var entries []TrashEntry
		for _, at := range slices.Sorted(slices.Values(rapid.SliceOfN(rapid.Int64Range(0, now), 0, 8).Draw(t, "times"))) {
			entries = append(entries, TrashEntry{Age: time.Duration(now - at), Bytes: rapid.Int64Range(0, 10).Draw(t, "bytes")})
		}
		keep, missing := rapid.Int64Range(0, now).Draw(t, "keep"), rapid.Int64Range(-10, 40).Draw(t, "missing")
		expired, evicted := TrashDue(entries, time.Duration(keep), missing)
		for i, e := range entries {
			if old := keep == 0 || int64(e.Age) >= keep; old != (i < expired) {
				t.Fatalf("entry %d is too old = %v, but TrashDue expires the first %d entries; want exactly the old ones expired", i, old, expired)
			}
			if i >= expired && (missing > 0) != (i < expired+evicted) {
				t.Fatalf("%d bytes are missing at entry %d, but TrashDue = %d expired, %d evicted; want evictions exactly while bytes are missing",
					missing, i, expired, evicted)
			}
			if i < expired+evicted {
				missing -= e.Bytes
			}
		}
	})
}

func TestTrashIsEmptiedBeforeVMsPause(t *testing.T) {
	for _, v := range []*pb.Volume{{}, {Directory: "/mnt"}} {
		for _, size := range []int64{0, 200 << 20, 1 << 50} {
			if got := TrashReserve(v, size); got <= RoomToResume {
				t.Errorf("%v with %d bytes keeps %d bytes free, want more than %d", v, size, got, RoomToResume)
			}
		}
	}
}

func TestTrashRetention(t *testing.T) {
	d := newDB(t)
	set := func(ms int64) *pb.Command {
		return &pb.Command{Kind: &pb.Command_TrashSet{TrashSet: &pb.TrashSet{KeepMs: ms}}}
	}
	expect := func(keep time.Duration, notKept string) {
		t.Helper()
		if got, why := TrashKeep(d.State()), RevertNotKept(d.State(), nil).String(); got != keep || why != notKept {
			t.Errorf("the trash keeps for %v, and not a revert because %q; want %v and %q", got, why, keep, notKept)
		}
	}
	d.State().Cluster.Format = TrashFormat
	expect(DefaultTrashKeep, "it is based on a deleted checkpoint")
	d.refused(set(-1), "up to 3650 days")
	d.must(set(90_000))
	expect(90*time.Second, "it is based on a deleted checkpoint")
	d.must(set(0))
	expect(0, "the trash is off")
}

func TestRejoinRestoresWhatStillExists(t *testing.T) {
	w := newTown(t)
	for _, name := range []string{"db2", "front", "app"} {
		w.add(name, 1, 64)
	}
	had := &pb.State{
		Groups: map[string]*pb.Group{
			"db":    {Policy: &pb.GroupPolicy{Priority: pb.Priority_PRIORITY_HIGH, Preferred: []uint64{99, 2}, After: []string{"gone"}}},
			"front": {Policy: &pb.GroupPolicy{After: []string{"db"}}},
		},
		Affinities: map[string]*pb.Affinity{
			"apart": {Name: "apart", Kind: pb.AffinityKind_AFFINITY_KIND_APART, Groups: []string{"app", "db"}},
			"alone": {Name: "alone", Kind: pb.AffinityKind_AFFINITY_KIND_APART, Groups: []string{"db", "gone"}},
		},
	}
	for _, cmd := range Rejoin(w.State(), had, "db", "db2") {
		w.must(cmd)
	}
	s := w.State()
	if p := s.Groups["db2"].Policy; p.GetPriority() != pb.Priority_PRIORITY_HIGH || !slices.Equal(p.Preferred, []uint64{2}) ||
		len(p.After) > 0 {
		t.Errorf("its policy is %v, want its priority and the node that exists", p)
	}
	if after := s.Groups["front"].Policy.GetAfter(); !slices.Equal(after, []string{"db2"}) {
		t.Errorf("front starts after %v, want db2", after)
	}
	if len(s.Affinities) != 1 || !slices.Equal(s.Affinities["apart"].GetGroups(), []string{"app", "db2"}) {
		t.Errorf("the rules are %v, want only app and db2 apart", s.Affinities)
	}
}
