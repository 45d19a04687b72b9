package cluster

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Verification is a restore point that a schedule wants verified.
type Verification struct {
	Machine, Target, Schedule string
	Point                     *pb.BackupPoint
	How                       *pb.BackupVerification
}

// Replacement returns the request for the backup that follows if the restore point is damaged. It belongs to the schedule, because
// nobody knows of it who would remove it by hand.
func (v Verification) Replacement(s *pb.State) *pb.Command {
	run := &pb.BackupRun{Machines: []string{v.Machine}, Target: v.Target}
	if FormatOf(s) >= SafeDefaultsFormat {
		run.Schedule = v.Schedule
	}
	return &pb.Command{Kind: &pb.Command_BackupRun{BackupRun: run}}
}

const (
	// DefaultVerifyEvery applies to a schedule that does not say how often it verifies. All later restore points build on the first, so
	// damage that nobody reads spoils them all.
	DefaultVerifyEvery = 7 * 24 * time.Hour
	// NeverVerify is the interval of a schedule whose verification is switched off. As an interval, it also holds on nodes of the
	// previous release.
	NeverVerify = 100 * 365 * 24 * time.Hour
)

// VerificationOf returns how a schedule verifies its restore points, or nil if that is switched off.
func VerificationOf(b *pb.BackupSchedule) *pb.BackupVerification {
	switch {
	case b.Verification == nil:
		return &pb.BackupVerification{EveryMs: DefaultVerifyEvery.Milliseconds()}
	case b.Verification.EveryMs == NeverVerify.Milliseconds():
		return nil
	}
	return b.Verification
}

// LacksVerification reports whether the restore points that a schedule makes of a VM were not read yet, or not for two intervals.
func LacksVerification(b *pb.BackupSchedule, g *pb.Group) bool {
	how, point, last := VerificationOf(b), g.Backups.GetLatest()[b.Target], g.Backups.GetChecks()[b.Target]
	return how != nil && point != nil && (last == nil || point.AtMs-last.PointMs > 2*max(how.EveryMs, b.EveryMs))
}

// NextVerification returns what a node verifies next: of the VMs that it owns, the one whose last verification is the oldest. The
// interval is measured between restore points, so a verification follows a backup, in the same quiet hours. It waits for the
// node's backups. After a failure, the next restore point is verified.
func NextVerification(s *pb.State, node uint64, busyTargets ...string) (next Verification, is bool) {
	var oldest int64
	for _, name := range slices.Sorted(maps.Keys(s.BackupSchedules)) {
		b := s.BackupSchedules[name]
		how := VerificationOf(b)
		if how == nil || slices.Contains(busyTargets, b.Target) {
			continue
		}
		for _, g := range s.Groups {
			if g.Owner != node {
				continue
			} else if a := g.Backups.GetAttempt(); a != nil && !IsReplicaTarget(a.Target) {
				return Verification{}, false
			}
			point, last := g.Backups.GetLatest()[b.Target], g.Backups.GetChecks()[b.Target]
			if point == nil || !Covers(b, g) || IsStandbyCopy(s, g.Name) || point.Id == last.GetPoint() {
				continue
			}
			// Half an interval of the backups keeps a restore point that is a little early from postponing the verification.
			due := last == nil || last.Fault != "" || point.AtMs-last.PointMs >= how.EveryMs-b.EveryMs/2 || point.AtMs < last.PointMs
			if at := last.GetAtMs(); due && (!is || at < oldest || at == oldest && g.Name < next.Machine) {
				next = Verification{g.Name, b.Target, name, point, how}
				is = true
				oldest = at
			}
		}
	}
	return next, is
}

func (d *Database) backupChecked(c *pb.Command, k *pb.BackupChecked) *pb.Result {
	g := d.s.Groups[k.Machine]
	switch {
	case g.GetBackups() == nil || k.Check == nil:
		return notFound(catalog.NoSuchGroup.With(k.Machine))
	case d.s.BackupTargets[k.Target] == nil:
		return notFound(catalog.NoSuchBackupTarget.With(k.Target))
	case k.Check.Fault != "":
		d.event(c, g.Name, catalog.BackupNotVerified.With(k.Check.Point, g.Name, k.Target, k.Check.CodedFault.Text(k.Check.Fault)))
	case k.Check.Booted:
		d.event(c, g.Name, catalog.BackupVerifiedBoots.With(k.Check.Point, g.Name, k.Target))
	}
	if g.Backups.Checks == nil {
		g.Backups.Checks = map[string]*pb.BackupCheck{}
	}
	k.Check.AtMs, g.Backups.Checks[k.Target] = c.AtMs, k.Check
	return ok()
}

// archiveLag is how far an archive may be behind its target while a copy is in progress.
const archiveLag = 48 * time.Hour

// ArchiveIsBehind reports whether the latest restore point of a VM has not been seen to reach the archive of its target in time.
func ArchiveIsBehind(g *pb.Group, t *pb.BackupTarget) bool {
	latest, last := g.Backups.GetLatest()[t.Name], g.Backups.GetArchived()[t.Name]
	return t.Archive != nil && latest != nil && (last == nil || latest.AtMs-last.AtMs > archiveLag.Milliseconds())
}

// LacksEncryption reports whether a target stores clear text, and no owner has chosen that.
func LacksEncryption(t *pb.BackupTarget) bool { return len(t.Recipients) == 0 && !t.Unencrypted }

func (d *Database) backupArchived(c *pb.Command, k *pb.BackupChecked) *pb.Result {
	g := d.s.Groups[k.Machine]
	switch {
	case g.GetBackups() == nil || k.Check == nil:
		return notFound(catalog.NoSuchGroup.With(k.Machine))
	case d.s.BackupTargets[k.Target] == nil:
		return notFound(catalog.NoSuchBackupTarget.With(k.Target))
	case g.Backups.Archived == nil:
		g.Backups.Archived = map[string]*pb.BackupCheck{}
	}
	k.Check.AtMs, g.Backups.Archived[k.Target] = c.AtMs, k.Check
	return ok()
}
