package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// After a site failover the first site keeps a copy of the VM that no longer changes. A backup of that copy
// would look current, and would make the real restore points expire.

// IsStandbyCopy reports whether a VM of this cluster is the stale copy of a VM that a peer has taken over.
func IsStandbyCopy(s *pb.State, name string) bool {
	return s.Replicas[name].GetRole() == standby && !mutant.On("standby copy is backed up")
}

// StaleCopy returns why the disks of a VM must not be backed up as current, or an empty text.
func StaleCopy(s *pb.State, g *pb.Group) message.Text {
	r := s.Replicas[g.GetName()]
	switch {
	case IsStandbyCopy(s, g.GetName()):
		return catalog.StaleCopy.With(r.Peer)
	case r.GetRole() == primary && g != nil && isStopped(g):
		return replicaHolds(s, g.Name)
	}
	return message.Text{}
}

// BackupWaitsForPeer returns why a backup job waits until the peer has reported whether it took the VM over,
// or an empty text.
func BackupWaitsForPeer(s *pb.State, g *pb.Group, j *pb.BackupJob) message.Text {
	if IsReplicaTarget(j.GetTarget()) || IsStandbyCopy(s, g.Name) { // before IdentityFormat a standby copy gets jobs, which fail
		return message.Text{}
	}
	return StaleCopy(s, g)
}

// getsNoBackups reports whether Apply queues no backups of a VM.
func (d *Database) getsNoBackups(g *pb.Group) bool {
	return FormatOf(d.s) >= IdentityFormat && IsStandbyCopy(d.s, g.Name)
}

// outageUnknown reports whether a new leader has yet to record if the cluster was down, so that a VM which is off may be stale.
func (d *Database) outageUnknown(g *pb.Group, j *pb.BackupJob) bool {
	return FormatOf(d.s) >= IdentityFormat && !IsReplicaTarget(j.Target) && isStopped(g) && Sends(d.s.Replicas[g.Name]) &&
		d.s.Alive.GetTerm() != d.term
}

// isScheduled reports whether a schedule covers the VM of a name, or would if the cluster had it.
func isScheduled(s *pb.State, name string) bool {
	for _, b := range s.BackupSchedules {
		if Covers(b, &pb.Group{Name: name, Type: TypeVM, Tags: s.Groups[name].GetTags()}) {
			return true
		}
	}
	return false
}

// Unscheduled returns the cluster that has a VM after a site failover and no backup schedule for it, although the other
// cluster has one. Otherwise it returns an empty string.
func Unscheduled(s *pb.State, name string) string {
	switch r := s.Replicas[name]; {
	case Sends(r) && r.Generation > 1 && r.PeerScheduled && !isScheduled(s, name):
		return s.Cluster.Name
	case r.GetRole() == standby && s.Groups[name] != nil && !r.PeerScheduled && isScheduled(s, name):
		return r.Peer
	}
	return ""
}

// UnscheduledText describes the result of Unscheduled.
func UnscheduledText(name, cluster string) message.Text {
	return catalog.UnscheduledAtSite.With(name, cluster)
}

// backupsFollowFailover is backupsFollow for a failover that the peer has forced.
func (d *Database) backupsFollowFailover(c *pb.Command, name string) { d.backupsFollow(c, name, false) }

// backupsFollow is called when a site failover has moved a VM to or from this cluster. The output of a planned failover
// names a missing schedule, and the status keeps that problem.
func (d *Database) backupsFollow(c *pb.Command, name string, planned bool) {
	if FormatOf(d.s) < IdentityFormat {
		return
	}
	if g := d.s.Groups[name]; g.GetBackups() != nil && IsStandbyCopy(d.s, name) {
		d.cancelBackups(c, g, StaleCopy(d.s, g), func(j *pb.BackupJob) bool { return !IsReplicaTarget(j.Target) })
	}
	if there := Unscheduled(d.s, name); there != "" {
		d.eventAt(c, d.warningUnlessAsked(planned), name, catalog.BackupUnscheduledAfterFailover.With(UnscheduledText(name, there)))
	}
}
