package promise

import (
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxNamed is how many VMs an entry of Setup names.
const maxNamed = 5

// Setup lists what a cluster in production needs and this one lacks. These are no problems, since nothing was promised.
func Setup(s *pb.State) (left []message.Text) {
	j := newJudging(s, time.Time{})
	if len(s.Nodes) < 2 {
		left = append(left, catalog.SetUpSecondNode.With())
	}
	if len(s.Volumes) == 0 {
		left = append(left, catalog.SetUpVolume.With())
	}
	if len(s.Accounts)+len(s.UserDirectories) == 0 {
		left = append(left, catalog.SetUpAccount.With())
	}
	switch vms := j.unscheduled(); {
	case len(s.BackupTargets) == 0:
		left = append(left, catalog.SetUpBackupTarget.With())
	case len(s.BackupSchedules) == 0:
		left = append(left, catalog.SetUpSchedule.With())
	case len(vms) > maxNamed:
		left = append(left, catalog.SetUpScheduleFor.With(catalog.VMsAndMore.With(message.ListOf(vms[:maxNamed], ", "), len(vms)-maxNamed)))
	case len(vms) > 0:
		left = append(left, catalog.SetUpScheduleFor.With(catalog.VMName.With(message.ListOf(vms, ", "))))
	}
	if len(s.Notify) == 0 {
		left = append(left, catalog.SetUpNotifications.With())
	}
	var drifting []string
	for _, n := range j.up {
		if n.Checks != nil && !n.Checks.HadTimeSource {
			drifting = append(drifting, n.Name)
		}
	}
	if len(drifting) > 0 {
		left = append(left, catalog.SetUpTimeSource.With(message.ListOf(drifting, ", ")))
	}
	return append(left, j.missingTools()...)
}

// unscheduled returns the VMs that no schedule covers or names as an exception.
func (j *judging) unscheduled() (names []string) {
	schedules := sorted(j.s.BackupSchedules)
	for _, g := range j.machines {
		decides := func(b *pb.BackupSchedule) bool { return cluster.Covers(b, g) || slices.Contains(b.Except, g.Name) }
		if !slices.ContainsFunc(schedules, decides) {
			names = append(names, g.Name)
		}
	}
	return names
}
