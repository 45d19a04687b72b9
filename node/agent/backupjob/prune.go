package backupjob

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/system/zone"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/mutant"
	"quorate/protection"
)

// The labels of a restore point.
const (
	// LabelCluster is the name of the cluster that created the restore point.
	LabelCluster = "cluster"
	// LabelClusterID is the ID of the cluster that created the restore point. Old restore points lack it.
	LabelClusterID = "cluster_id"
	// LabelSchedule is the name of the schedule that created the restore point. Manual backups lack it.
	LabelSchedule = "schedule"
)

// MadeBy reports whether one of the clusters created a restore point. Clusters are given by ID and, for old
// restore points, by name.
func MadeBy(p protection.Point, clusters ...string) bool {
	return slices.Contains(clusters, cmp.Or(p.Labels[LabelClusterID], p.Labels[LabelCluster]))
}

// lockKey is a lock key for the restore points of a VM in a target. With an empty machine, it is the target's
// lock for pruning and archiving.
type lockKey struct{ target, machine string }

// lock waits for and takes the node-local lock of a place. Without it, pruning would make a concurrent backup
// of the same VM fail.
func (r *Runner) lock(ctx context.Context, p lockKey) (release func(), err error) {
	for !r.tryLock(p) {
		if err := r.Clock.Wait(ctx, retryPause, nil, nil); err != nil {
			return nil, err
		}
	}
	return func() { r.unlock(p) }, nil
}

func (r *Runner) tryLock(p lockKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.using[p] {
		return false
	}
	if r.using == nil {
		r.using = map[lockKey]bool{}
	}
	r.using[p] = true
	return true
}

func (r *Runner) unlock(p lockKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.using, p)
}

// pruneAndArchive prunes and archives a target after a backup, for one VM at a time. It runs outside the VM's lane,
// because it is slow and does not touch the VM. Unfinished work is picked up after the next backup. stored is
// true if the backup created its restore point.
func (r *Runner) pruneAndArchive(ctx context.Context, job Job, stored bool) {
	t := job.Target
	prunes := job.Schedule != "" && !t.AppendOnly
	isFull := !stored && !t.AppendOnly
	if !prunes && !isFull && t.Archive == nil {
		return
	}
	turn, err := r.lock(ctx, lockKey{target: t.Name})
	if err != nil {
		return
	}
	defer turn()
	if isFull {
		mayGo := func(p protection.Point) bool { return !r.isBeingCopied(t, p.Machine, p.ID) }
		if err := r.Data.RemoveDiscarded(ctx, t, mayGo); err != nil && ctx.Err() == nil {
			r.emitEvent(ctx, job.Machine, catalog.BackupNotPruned.With(job.Machine, t.Name, message.OfError(err)))
		}
	}
	if prunes {
		r.prune(ctx, job, isFull)
	}
	if t.Archive == nil || !stored {
		return
	}
	check := &pb.BackupCheck{Point: job.Point}
	switch err := r.Data.Archive(ctx, t, job.directory()); {
	case err == nil:
		r.emitEvent(ctx, job.Machine, catalog.BackupArchived.With(t.Archive.Url, job.Machine, job.Point))
	case ctx.Err() != nil:
		return
	default:
		r.emitEvent(ctx, job.Machine, catalog.BackupNotArchived.With(job.Machine, t.Archive.Url, message.OfError(err)))
		check.Fault, check.CodedFault = messagepb.Split(message.OfError(err))
	}
	// If this is refused or lost, the promise is unconfirmed until the next copy.
	result := &pb.BackupChecked{Machine: job.Machine, Target: t.Name, Check: check}
	_, _ = r.Propose(ctx, &pb.Command{Kind: &pb.Command_BackupArchived{BackupArchived: result}})
}

// isBeingCopied reports whether a VM runs from a restore point.
func (r *Runner) isBeingCopied(t *pb.BackupTarget, directory, id string) (is bool) {
	r.DB.View(func(s *pb.State) {
		is = cluster.FillingFrom(s, &pb.FillSource{Target: t.Name, Directory: directory, Point: id}) != ""
	})
	return is
}

// prune removes the restore points of a VM that its schedules no longer keep, unless the VM's next backup has
// started.
func (r *Runner) prune(ctx context.Context, job Job, isFull bool) {
	here := lockKey{job.Target.Name, job.directory()}
	if !r.tryLock(here) {
		return
	}
	defer r.unlock(here)
	points, err := r.Data.Points(ctx, job.Target, job.directory())
	if err == nil {
		r.reportDamage(ctx, job, points)
		// A directory from before VMs were identified by UUID may hold the restore points of several VMs.
		points = slices.DeleteFunc(points, func(p protection.Point) bool {
			return p.UUID != job.UUID && !mutant.On("retention by name") || !p.DiscardedUntil.IsZero()
		})
		var keepers []*pb.BackupSchedule
		r.DB.View(func(s *pb.State) {
			for _, b := range s.BackupSchedules {
				if g := s.Groups[job.Machine]; g != nil && b.Target == job.Target.Name && cluster.Covers(b, g) {
					keepers = append(keepers, proto.CloneOf(b))
				}
			}
		})
		aliases := append([]string{job.ClusterID}, job.Target.FormerClusters...)
		ids := expired(points, job.Cluster, keepers, aliases...)
		ids = slices.DeleteFunc(ids, func(id string) bool { return r.isBeingCopied(job.Target, job.directory(), id) })
		remove := r.Data.Remove
		if !isFull && len(ids) > 0 && onlyDiscards(keepers, points[len(points)-1].Time) {
			remove = r.Data.Discard
		}
		err = remove(ctx, job.Target, job.directory(), ids)
	}
	if err != nil && ctx.Err() == nil {
		r.emitEvent(ctx, job.Machine, catalog.BackupNotPruned.With(job.Machine, job.Target.Name, message.OfError(err)))
	}
}

// onlyDiscards reports whether somebody other than an owner has changed one of the schedules lately.
func onlyDiscards(keepers []*pb.BackupSchedule, now time.Time) bool {
	return slices.ContainsFunc(keepers, func(b *pb.BackupSchedule) bool { return now.UnixMilli() < b.DiscardsUntilMs })
}

// reportDamage writes one event for each restore point whose index is damaged. No schedule removes such a
// restore point, because its labels are lost.
func (r *Runner) reportDamage(ctx context.Context, job Job, points []protection.Point) {
	for _, p := range points {
		if p.Damage == "" || p.Format != 0 {
			continue
		}
		key := [2]string{job.Target.Name, p.Machine + "/" + p.ID}
		r.mu.Lock()
		known := r.reported[key]
		if r.reported == nil {
			r.reported = map[[2]string]bool{}
		}
		r.reported[key] = true
		r.mu.Unlock()
		if !known {
			r.emitEvent(ctx, job.Machine, catalog.BackupDamagedKept.With(p.ID, job.Machine, job.Target.Name, p.Damage, job.Machine+"@"+p.ID))
		}
	}
}

// expired returns the restore points of a VM that none of its schedules keeps. Only restore points created by
// those schedules can expire; manual backups and those of another cluster never do. aliases are the cluster's
// ID and its former IDs and names. A damaged restore point expires like an intact one, but never displaces an
// intact one.
func expired(points []protection.Point, clusterName string, keepers []*pb.BackupSchedule, aliases ...string) (out []string) {
	points = slices.DeleteFunc(slices.Clone(points), func(p protection.Point) bool {
		scheduled := slices.ContainsFunc(keepers, func(b *pb.BackupSchedule) bool { return b.Name == p.Labels[LabelSchedule] })
		return !scheduled || !MadeBy(p, clusterName) && !MadeBy(p, aliases...)
	})
	whole := slices.DeleteFunc(slices.Clone(points), func(p protection.Point) bool { return p.Damage != "" })
	keptOfAll, keptOfWhole := kept(points, keepers), kept(whole, keepers)
	for _, p := range points {
		if !keptOfAll[p.ID] && !keptOfWhole[p.ID] {
			out = append(out, p.ID)
		}
	}
	return out
}

// kept returns the restore points that any schedule keeps, by their times or by their order. These differ after a wrong clock, and
// then it is unknown which of the times are right.
func kept(points []protection.Point, keepers []*pb.BackupSchedule) map[string]bool {
	var times []time.Time
	for _, p := range points {
		times = append(times, p.Time)
	}
	out := map[string]bool{}
	for _, b := range keepers {
		keep, location := cluster.KeepOf(b), zone.Named(b.Zone)
		byTime, byOrder := keep.Stays(times, location), keep.StaysInOrder(times, location)
		for i, p := range points {
			out[p.ID] = out[p.ID] || byTime[i] || byOrder[i]
		}
	}
	return out
}
