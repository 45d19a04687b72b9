package backupjob

import (
	"context"
	"fmt"
	"sync"
	"time"
	_ "time/tzdata" // every node knows every zone, whatever its system has installed

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/protection"
)

// The labels of a point.
const (
	// LabelCluster is the name of the cluster that made it.
	LabelCluster = "cluster"
	// LabelSchedule is the name of the schedule that made it. A point that somebody asked for has none.
	LabelSchedule = "schedule"
)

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
// backup.
func (r *Runner) tend(ctx context.Context, job Job) {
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
	if t.Archive == nil {
		return
	}
	if err := r.Data.Archive(ctx, t, job.Machine); err == nil {
		r.tell(ctx, cluster.Info, "backup-archived", job.Machine, fmt.Sprintf("%s has the points of %s up to %s", t.Archive.Url, job.Machine, job.Point))
	} else if ctx.Err() == nil {
		r.tell(ctx, cluster.Error, "backup-not-archived", job.Machine, fmt.Sprintf("points of %s were not copied to %s: %v", job.Machine, t.Archive.Url, err))
	}
}

// prune removes the points of a machine that its schedules no longer keep, unless its next backup has begun.
func (r *Runner) prune(ctx context.Context, job Job) {
	here := place{job.Target.Name, job.Machine}
	if !r.take(here) {
		return
	}
	defer r.leave(here)
	points, err := r.Data.Points(ctx, job.Target, job.Machine)
	if err == nil {
		var keepers []*pb.BackupSchedule
		r.DB.View(func(s *pb.State) {
			for _, b := range s.BackupSchedules {
				if g := s.Groups[job.Machine]; g != nil && b.Target == job.Target.Name && cluster.Covers(b, g) {
					keepers = append(keepers, proto.CloneOf(b))
				}
			}
		})
		err = r.Data.Remove(ctx, job.Target, job.Machine, expired(points, job.Cluster, keepers))
	}
	if err != nil && ctx.Err() == nil {
		r.tell(ctx, cluster.Warning, "backup-not-pruned", job.Machine, fmt.Sprintf("old points of %s were not removed from %s: %v", job.Machine, job.Target.Name, err))
	}
}

// expired returns the points that none of a machine's schedules keeps. Only points that one of those
// schedules has made can expire: not those that somebody asked for, nor those of another cluster. The last
// point stays, whatever the clocks said when the others were made.
func expired(points []protection.Point, clusterName string, keepers []*pb.BackupSchedule) (out []string) {
	names := map[string]bool{}
	for _, b := range keepers {
		names[b.Name] = true
	}
	var ids []string
	var times []time.Time
	for _, p := range points {
		if p.Labels[LabelCluster] == clusterName && names[p.Labels[LabelSchedule]] {
			ids, times = append(ids, p.ID), append(times, p.Time)
		}
	}
	kept := make([]bool, len(ids))
	for _, b := range keepers {
		for i, stays := range cluster.KeepOf(b).Stays(times, Zone(b.Zone)) {
			kept[i] = kept[i] || stays
		}
	}
	for i, id := range ids {
		if !kept[i] && i < len(ids)-1 {
			out = append(out, id)
		}
	}
	return out
}
