package settingsbackup

import (
	"bytes"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func TestTargetsAndSchedulesComeBack(t *testing.T) {
	s := settings()
	s.BackupTargets = map[string]*pb.BackupTarget{
		"nas": {Name: "nas", Directory: "/mnt/nas", HoldMs: 5, Archive: &pb.BackupArchive{Url: "s3://far", SecretKey: "hunter2"}},
	}
	s.BackupSchedules = map[string]*pb.BackupSchedule{"nightly": {Name: "nightly", Target: "nas", EveryMs: 60_000, SlotMs: 7}}
	file, err := Of(s, time.Now(), false).Write("")
	if err != nil {
		t.Fatal(err)
	}
	b, err := Read(file, "")
	if err != nil {
		t.Fatal(err)
	}
	steps := Policies(&pb.State{}, b.State)
	if len(steps) != 2 || steps[0].Command.GetBackupTargetSet().GetTarget().GetHoldMs() != 5 ||
		steps[1].Command.GetBackupScheduleSet().GetSchedule().GetEveryMs() != 60_000 {
		t.Errorf("Policies = %v, want a step for the target and one for the schedule", steps)
	}
	if missing := strings.Join(b.Missing(&pb.State{}), "\n"); bytes.Contains(file, []byte("hunter2")) ||
		!strings.Contains(missing, "no key for s3://far") {
		t.Errorf("backup without secrets:\n%s\nMissing:\n%s\nwant no secret in the file, and the key of s3://far reported as missing",
			file, missing)
	}
	if again := backupsOfMachines(s, b.State); len(again) != 0 {
		t.Errorf("restore steps for a cluster that already has the targets and schedules = %v, want none", again)
	}
}
