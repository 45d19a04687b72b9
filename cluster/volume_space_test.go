package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func hasFree(size, free int64) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_VolumeReport{
			VolumeReport: &pb.VolumeReport{Name: "Volume1", Node: 2, NodeEpoch: 1, Size: size, Used: size - free, Free: &free},
		},
	}
}

// TestSpaceIsWarnedOfOnce checks that each threshold causes one event with a remedy, and another only after
// usage fell clearly below it.
func TestSpaceIsWarnedOfOnce(t *testing.T) {
	d := newDB(t)
	const size = 100 << 30
	tell := func(percent int64) []string {
		t.Helper()
		from := d.State().NextEvent
		d.must(hasFree(size, size*(100-percent)/100))
		var out []string
		for _, e := range d.State().Events {
			if e.Id > from && e.Kind == "volume-space" {
				out = append(out, fmt.Sprintf("%s: %s", e.Level, e.Text))
			}
		}
		return out
	}
	for _, c := range []struct {
		percent int64
		want    string
	}{
		{50, ""},
		{79, ""},
		{
			80, "warning: Volume1 is 80 % full, 20480 MiB are free. Remove what is not needed, or make its LUN larger at the SAN and run " +
				"`clusterctl csv grow Volume1`",
		},
		{85, ""},
		{79, ""},
		{80, ""},
		{96, "error: Volume1 is 96 % full"},
		{94, ""},
		{93, "info: Volume1 is now 93 % full, below 95 %"},
		{89, ""},
		{88, "info: Volume1 is now 88 % full, below 90 %"},
		{90, "warning: Volume1 is 90 % full"},
		{20, "info: Volume1 is now 20 % full, below 90 %"},
		{100, "error: Volume1 is 100 % full, 0 MiB are free"},
	} {
		got := tell(c.percent)
		if len(got) > 1 || (c.want == "") != (len(got) == 0) || len(got) == 1 && !strings.HasPrefix(got[0], c.want) {
			t.Errorf("at %d %%: %q, want %q", c.percent, got, c.want)
		}
	}
	d.refused(&pb.Command{Kind: &pb.Command_VolumeSet{VolumeSet: &pb.VolumeSet{Name: "Volume1", WarnAt: []uint32{90, 80}}}},
		"above the one before")
	d.must(&pb.Command{Kind: &pb.Command_VolumeSet{VolumeSet: &pb.VolumeSet{Name: "Volume1", WarnAt: []uint32{50}}}})
	if got := tell(60); len(got) != 0 {
		t.Errorf("events between the volume's own threshold, already reported, and the default threshold = %q, want none", got)
	}
	if v := d.State().Volumes["Volume1"]; v.Warned != 50 || !slices.Equal(WarnAt(v), []uint32{50}) {
		t.Errorf("volume = %v, want the threshold 50 set and reported", v)
	}
}

// TestFullVolumeReportsAtOnce checks that the coordinator reports a full volume without waiting for a change
// of 64 MiB.
func TestFullVolumeReportsAtOnce(t *testing.T) {
	d := newDB(t)
	const size = 1 << 30
	d.must(hasFree(size, size/2))
	l := at(d, 2, "sql")
	reports := func(free int64) bool {
		v := l.Volumes["Volume1"]
		v.Size = size
		v.Free = free
		v.Used = d.State().Volumes["Volume1"].Used
		l.Volumes["Volume1"] = v
		for _, a := range Act(d.State(), l) {
			if r, ok := a.(Report); ok && r.Command.GetVolumeReport().GetFree() == free && r.Command.GetVolumeReport().Free != nil {
				d.must(r.Command)
				return true
			}
		}
		return false
	}
	if reports(size/2 - 1) {
		t.Error("a change in free space of one byte is reported")
	}
	if !reports(size / 5) {
		t.Error("crossing a space threshold is not reported")
	}
	if !reports(0) {
		t.Error("a full volume is not reported")
	}
}

// TestVMOnAFullVolumeResumesWithFreeSpace checks that a paused VM resumes automatically once there is
// free space.
func TestVMOnAFullVolumeResumesWithFreeSpace(t *testing.T) {
	d := newDB(t)
	const size = 1 << 30
	l := at(d, 2)
	l.Machines["sql"] = LocalMachine{Paused: "io-error"}
	resumes := func() bool { _, ok := find[ResumeMachine](Act(d.State(), l)); return ok }
	if !resumes() {
		t.Error("the VM does not resume although there is free space")
	}
	d.must(hasFree(size, 0))
	if resumes() {
		t.Error("the VM resumes without free space")
	}
	says := slices.ContainsFunc(Act(d.State(), l), func(a Action) bool {
		r, ok := a.(Report)
		return ok && strings.Contains(r.Command.GetGroupReport().GetStatus().GetDetail(), "Volume1 is full")
	})
	if !says {
		t.Error("the status does not say why the VM is paused")
	}
	d.must(hasFree(size, RoomToResume-1))
	if resumes() {
		t.Error("the VM resumes with too little free space")
	}
	d.must(hasFree(size, RoomToResume))
	if !resumes() {
		t.Error("the VM does not resume although enough space was freed")
	}
}
