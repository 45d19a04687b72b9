package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func setUnmap(disk string, rate int64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_VolumeUnmap{VolumeUnmap: &pb.VolumeUnmap{Name: "Volume1", Disk: disk, Rate: rate, Fenceable: true}}}
}

// TestCoordinatorFollowsTheUnmapSettings also checks that a lasting fault is one event.
func TestCoordinatorFollowsTheUnmapSettings(t *testing.T) {
	d := newDB(t)
	actions := func(have LocalUnmap) []Action {
		s := d.State()
		return unmapActions(s.Nodes[2], s.Volumes["Volume1"], have)
	}
	if got := actions(LocalUnmap{}); len(got) > 0 {
		t.Errorf("actions for a new volume = %v, want none", got)
	}
	d.refused(setUnmap("v", 5), "must be from 1 MiB/s")
	d.refused(setUnmap("v", -1), "must be from 1 MiB/s")
	d.refused(setUnmap("q", DefaultUnmapRate), "no longer on the disk that was tested")
	d.must(setUnmap("v", DefaultUnmapRate))
	if got, want := actions(LocalUnmap{}), []Action{SetUnmap{"Volume1", DefaultUnmapRate, true}}; !slices.Equal(got, want) {
		t.Errorf("actions for a new coordinator = %v, want %v", got, want)
	}
	from := d.State().NextEvent
	have := LocalUnmap{Rate: DefaultUnmapRate, Fenceable: true}
	for _, fault := range []string{"", "no response", "no path"} {
		have.Fault, have.SweptPercent = fault, 41
		d.must(actions(have)[0].(Report).Command)
		have.SweptPercent = 49
		if len(actions(have)) > 0 {
			t.Errorf("actions after a little progress = %v, want none", actions(have))
		}
	}
	if got := d.State().NextEvent - from; got != 1 {
		t.Errorf("a lasting fault caused %d events, want 1", got)
	}
	d.must(setUnmap("", 0))
	if got, want := actions(have), []Action{SetUnmap{Volume: "Volume1"}}; !slices.Equal(got, want) {
		t.Errorf("actions after switching off = %v, want %v", got, want)
	}
}
