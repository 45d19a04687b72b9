package backupjob

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
	_ "time/tzdata" // every node knows every zone, whatever its system has installed

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
	"quorate/internal/shell"
	"quorate/protection"
)

// The labels of a point.
const (
	// LabelCluster is the name of the cluster that made it.
	LabelCluster = "cluster"
	// LabelClusterID is the ID of that cluster. Old points lack it.
	LabelClusterID = "cluster_id"
	// LabelSchedule is the name of the schedule that made it. A point that somebody asked for has none.
	LabelSchedule = "schedule"
)

// MadeBy reports whether one of some clusters has made a point. They are given by their IDs and, for old points, their names.
func MadeBy(p protection.Point, clusters ...string) bool {
	return slices.Contains(clusters, cmp.Or(p.Labels[LabelClusterID], p.Labels[LabelCluster]))
}

var zones sync.Map

// Zone is cluster.Zones. It returns nil for a name that is none.
func Zone(name string) *time.Location {
	z, known := zones.Load(name)
	if !known {
		loaded, err := time.LoadLocation(name)
		if err != nil || name == "Local" { // which differs between nodes
			return nil
		}
		z, _ = zones.LoadOrStore(name, loaded)
	}
	return z.(*time.Location)
}

// place is the points of a machine in a target. Without a machine, it is the turn to remove and archive points there.
type place struct{ target, machine string }

// use waits until nothing else on this node uses a place, and takes it. A removal would make a backup of
// the same machine fail.
func (r *Runner) use(ctx context.Context, p place) (release func(), err error) {
	for !r.take(p) {
		if err := r.Clock.Wait(ctx, retryPause, nil, nil); err != nil {
			return nil, err
		}
	}
	return func() { r.leave(p) }, nil
}

func (r *Runner) take(p place) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.using[p] {
		return false
	}
	if r.using == nil {
		r.using = map[place]bool{}
	}
	r.using[p] = true
	return true
}

func (r *Runner) leave(p place) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.using, p)
}

// tend does what follows a backup in its target, for one machine at a time. It runs outside the machine's
// lane, because it takes long and does not touch the machine. What it leaves undone is done after the next
// backup. stored: the backup has made its point.
func (r *Runner) tend(ctx context.Context, job Job, stored bool) {
	t := job.Target
	prunes := job.Schedule != "" && !t.AppendOnly
	if !prunes && t.Archive == nil {
		return
	}
	turn, err := r.use(ctx, place{target: t.Name})
	if err != nil {
		return
	}
	defer turn()
	if prunes {
		r.prune(ctx, job)
	}
	if t.Archive == nil || !stored {
		return
	}
	if err := r.Data.Archive(ctx, t, job.directory()); err == nil {
		r.tell(ctx, cluster.Info, "backup-archived", job.Machine, fmt.Sprintf("%s has the points of %s up to %s", t.Archive.Url, job.Machine, job.Point))
	} else if ctx.Err() == nil {
		r.tell(ctx, cluster.Error, "backup-not-archived", job.Machine, fmt.Sprintf("points of %s were not copied to %s: %v", job.Machine, t.Archive.Url, err))
	}
}

// prune removes the points of a machine that its schedules no longer keep, unless its next backup has begun.
func (r *Runner) prune(ctx context.Context, job Job) {
	here := place{job.Target.Name, job.directory()}
	if !r.take(here) {
		return
	}
	defer r.leave(here)
	points, err := r.Data.Points(ctx, job.Target, job.directory())
	if err == nil {
		r.reportDamage(ctx, job, points)
		// A directory from before VMs were known by their UUIDs may have the points of several.
		points = slices.DeleteFunc(points, func(p protection.Point) bool { return p.UUID != job.UUID && !mutant.On("retention by name") })
		var keepers []*pb.BackupSchedule
		r.DB.View(func(s *pb.State) {
			for _, b := range s.BackupSchedules {
				if g := s.Groups[job.Machine]; g != nil && b.Target == job.Target.Name && cluster.Covers(b, g) {
					keepers = append(keepers, proto.CloneOf(b))
				}
			}
		})
		aliases := append([]string{job.ClusterID}, job.Target.FormerClusters...)
		err = r.Data.Remove(ctx, job.Target, job.directory(), expired(points, job.Cluster, keepers, aliases...))
	}
	if err != nil && ctx.Err() == nil {
		r.tell(ctx, cluster.Warning, "backup-not-pruned", job.Machine, fmt.Sprintf("old points of %s were not removed from %s: %v", job.Machine, job.Target.Name, err))
	}
}

// reportDamage writes one event for each point whose index is damaged. No schedule removes it, because its labels are lost.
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
			r.tell(ctx, cluster.Error, "backup-damaged", job.Machine, fmt.Sprintf(
				"the point %s of %s in %s cannot be restored, and stays until you run `clusterctl backup remove %s`: %s",
				p.ID, job.Machine, job.Target.Name, shell.Quote(job.Machine+"@"+p.ID), p.Damage))
		}
	}
}

// expired returns the points of a machine that none of its schedules keeps. Only points that one of those schedules has
// made can expire: not those that somebody asked for, nor those of another cluster. aliases are the cluster's ID and
// its former IDs and names. A damaged point expires when it would if it were whole, but never displaces a whole one.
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

// kept returns the points that any schedule keeps. The last one stays, whatever the clocks said when the others were made.
func kept(points []protection.Point, keepers []*pb.BackupSchedule) map[string]bool {
	var times []time.Time
	for _, p := range points {
		times = append(times, p.Time)
	}
	out := map[string]bool{}
	for _, b := range keepers {
		for i, stays := range cluster.KeepOf(b).Stays(times, Zone(b.Zone)) {
			out[points[i].ID] = out[points[i].ID] || stays || i == len(points)-1
		}
	}
	return out
}
