package cluster

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/protection/schedule"
)

// Zones returns the time zone of a name. If it is nil, or returns nil, the zone is UTC.
type Zones func(name string) *time.Location

// PlanOf returns the run times of a backup schedule.
func PlanOf(b *pb.BackupSchedule, zones Zones) schedule.Plan {
	p := schedule.Plan{
		Every: time.Duration(b.EveryMs) * time.Millisecond, Since: time.UnixMilli(b.SinceMs),
		Window: schedule.Window{From: int(b.WindowFrom), Until: int(b.WindowUntil)},
	}
	if zones != nil {
		p.Zone = zones(b.Zone)
	}
	return p
}

// KeepOf returns the retention policy of a backup schedule.
func KeepOf(b *pb.BackupSchedule) schedule.Keep {
	k := b.Keep
	return schedule.Keep{
		Last: int(k.GetLast()), Hours: int(k.GetHours()), Days: int(k.GetDays()), Weeks: int(k.GetWeeks()), Months: int(k.GetMonths()),
		Years: int(k.GetYears()),
	}
}

// Covers reports whether a schedule backs a group up.
func Covers(b *pb.BackupSchedule, g *pb.Group) bool {
	chosen := len(b.Machines)+len(b.Tags) == 0 || slices.Contains(b.Machines, g.Name) || HasTag(g.Tags, b.Tags)
	return g.Type == TypeVM && chosen && !slices.Contains(b.Except, g.Name)
}

// clockSkew is the tolerated difference between the clocks of two leaders. A completed slot further in the
// future comes from a wrong clock, and must not delay backups until then.
const clockSkew = time.Hour

// backupSlots returns the commands for the schedule slots that are due.
func backupSlots(in Input) (out []*pb.Command) {
	now := time.UnixMilli(in.WallMS)
	for _, name := range slices.Sorted(maps.Keys(in.State.BackupSchedules)) {
		b := in.State.BackupSchedules[name]
		plan, done := PlanOf(b, in.Zones), time.UnixMilli(b.SlotMs)
		if done.After(now.Add(clockSkew)) {
			latest, _, _ := plan.Around(now)
			done = latest.From.Add(-time.Millisecond)
		}
		k := &pb.BackupSlot{Schedule: name, SinceMs: b.SinceMs, AfterMs: b.SlotMs, SlotMs: b.SlotMs}
		switch verdict, slot := plan.Judge(now, done); {
		case verdict == schedule.Due:
			k.SlotMs, k.UntilMs = slot.From.UnixMilli(), slot.Until.UnixMilli()
		case verdict == schedule.Missed:
			k.SlotMs = slot.From.UnixMilli()
		case b.UntilMs == 0 || in.WallMS < b.UntilMs:
			continue
		}
		out = append(out, &pb.Command{Kind: &pb.Command_BackupSlot{BackupSlot: k}})
	}
	return out
}

// Overdue returns, for each VM that lacks a restore point which a schedule should have made by now, the
// name of that schedule.
func Overdue(s *pb.State, now time.Time, zones Zones) map[string]string {
	out := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(s.BackupSchedules)) {
		b := s.BackupSchedules[name]
		from, expected := PlanOf(b, zones).Recent(now)
		if !expected {
			continue
		}
		for _, g := range s.Groups {
			newest := max(g.Backups.GetLatest()[b.Target].GetAtMs(), g.Backups.GetAddedMs())
			if out[g.Name] == "" && Covers(b, g) && !IsStandbyCopy(s, g.Name) && newest < from.UnixMilli() {
				out[g.Name] = name
			}
		}
	}
	return out
}
