package backupjob

import (
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/protection"
)

func TestOnlyPointsOfTheSchedulesExpire(t *testing.T) {
	var points []protection.Point
	add := func(id string, day, hour int, cluster, schedule string) {
		points = append(points, protection.Point{
			ID: id, Time: time.Date(2026, 5, day, hour, 0, 0, 0, time.UTC),
			Labels: map[string]string{LabelCluster: cluster, LabelSchedule: schedule},
		})
	}
	add("of another cluster", 1, 1, "other", "nightly")
	add("asked for", 1, 2, "cl", "")
	add("of a removed schedule", 1, 3, "cl", "weekly")
	add("old", 1, 22, "cl", "nightly")
	add("the night before", 2, 22, "cl", "nightly")
	add("morning", 3, 8, "cl", "hourly")
	add("noon", 3, 12, "cl", "hourly")
	add("afternoon", 3, 14, "cl", "hourly")
	add("by a clock that is behind", 1, 4, "cl", "hourly")
	keepers := []*pb.BackupSchedule{{Name: "nightly", Keep: &pb.BackupKeep{Days: 2}}, {Name: "hourly", Keep: &pb.BackupKeep{Hours: 2}}}
	if got := expired(points, "cl", keepers); !slices.Equal(got, []string{"old", "morning"}) {
		t.Errorf("expired = %q, want old and morning", got)
	}
	keepers[0].Zone = "Asia/Tokyo" // in this zone, the five restore points before the last span two days
	if got := expired(points, "cl", keepers); !slices.Equal(got, []string{"the night before", "morning"}) {
		t.Errorf("expired in the Tokyo time zone = %q, want \"the night before\" and \"morning\"", got)
	}
	keepers[0].Keep = nil
	if got := expired(points, "cl", keepers); got != nil {
		t.Errorf("expired with a schedule that keeps everything = %q, want none", got)
	}
}

func TestPointsBelongToTheClusterByItsID(t *testing.T) {
	var points []protection.Point
	add := func(id, name, clusterID, damage string) {
		labels := map[string]string{LabelCluster: name, LabelClusterID: clusterID, LabelSchedule: "nightly"}
		points = append(points, protection.Point{ID: id, Time: time.Unix(int64(len(points)), 0), Labels: labels, Damage: damage})
	}
	add("old, under a former name", "before", "", "")
	add("under a former name", "earlier", "own", "")
	add("of a namesake", "cl", "other", "")
	add("damaged long ago", "cl", "own", "lost")
	add("whole", "cl", "own", "")
	add("damaged", "cl", "own", "lost")
	add("newest", "cl", "own", "")
	keepers := []*pb.BackupSchedule{{Name: "nightly", Keep: &pb.BackupKeep{Last: 2}}}
	want := []string{"old, under a former name", "under a former name", "damaged long ago"}
	if got := expired(points, "cl", keepers, "own", "before"); !slices.Equal(got, want) {
		t.Errorf("%q expire, want %q", got, want)
	}
}

func TestPointsFromTheFutureDisplaceNoRecentOnes(t *testing.T) {
	var points []protection.Point
	labels := map[string]string{LabelCluster: "cl", LabelSchedule: "nightly"}
	for day, year := range []int{2026, 2031, 2031, 2031, 2026, 2026, 2026, 2026} {
		at := time.Date(year, 5, day+1, 0, 0, 0, 0, time.UTC)
		points = append(points, protection.Point{ID: at.Format(time.DateOnly), Time: at, Labels: labels})
	}
	for _, keep := range []*pb.BackupKeep{{Last: 3}, {Days: 3}} {
		got := expired(points, "cl", []*pb.BackupSchedule{{Name: "nightly", Keep: keep}})
		if want := []string{"2026-05-01", "2026-05-05"}; !slices.Equal(got, want) {
			t.Errorf("with the retention %v, %q expire, want %q", keep, got, want)
		}
	}
}
