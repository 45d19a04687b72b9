package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Verification is a restore point that a schedule wants verified.
type Verification struct {
	Machine, Target string
	Point           *pb.BackupPoint
	How             *pb.BackupVerification
}

// NextVerification returns what a node verifies next: of the VMs that it owns, the one whose last verification is the oldest. The
// interval is measured between restore points, so a verification follows a backup, in the same quiet hours. It waits for the
// node's backups. After a failure, the next restore point is verified.
func NextVerification(s *pb.State, node uint64, busyTargets ...string) (next Verification, is bool) {
	var oldest int64
	for _, name := range slices.Sorted(maps.Keys(s.BackupSchedules)) {
		b := s.BackupSchedules[name]
		if b.Verification == nil || slices.Contains(busyTargets, b.Target) {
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
			due := last == nil || last.Fault != "" || point.AtMs-last.PointMs >= b.Verification.EveryMs-b.EveryMs/2 || point.AtMs < last.PointMs
			if at := last.GetAtMs(); due && (!is || at < oldest || at == oldest && g.Name < next.Machine) {
				next = Verification{g.Name, b.Target, point, b.Verification}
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
