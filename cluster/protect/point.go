package protect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/cluster/names"
	"quorate/cluster/names/namespb"
	"quorate/protection"
	"quorate/protection/store"
)

// listStall is how long a target may be silent while its points are listed.
const listStall = 15 * time.Second

// stored is a point in a target.
type stored struct {
	protection.Point
	target *pb.BackupTarget
}

func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func (p stored) info() *apipb.BackupPointInfo {
	out := &apipb.BackupPointInfo{
		Machine: p.Machine, Id: p.ID, Target: p.target.Name, AtMs: millis(p.Time), Full: !p.Incremental(), Stored: p.Stored(), Consistency: string(p.Consistency),
		Warning: p.Warning, Schedule: p.Labels[backupjob.LabelSchedule], Encrypted: p.Key != "", HeldUntilMs: millis(p.HoldUntil),
		VerifiedMs: millis(p.Verified), Damage: p.Damage,
	}
	for _, d := range p.Disks {
		out.Size += d.Size
		out.Disks = append(out.Disks, &apipb.BackupDiskInfo{Name: d.Name, Size: d.Size, Method: string(d.Method), Read: d.Read, Stored: d.Stored})
	}
	return out
}

// pointsIn returns the points of a machine in a target, whatever the case of its name, or those of all. With
// an error it returns what could be read.
func pointsIn(ctx context.Context, m *member.Member, t *pb.BackupTarget, machine string) (out []stored, err error) {
	st, err := targetsOf(m).Open(ctx, t, listStall)
	if err != nil {
		return nil, fmt.Errorf("target %s: %w", t.Name, err)
	}
	machines, err := st.Machines(ctx)
	if machine != "" {
		meant := names.Among(machines, namespb.Kind_GROUP, machine)
		machines = slices.DeleteFunc(machines, func(name string) bool { return name != meant })
	}
	for _, name := range machines {
		points, bad := st.List(ctx, name)
		for _, p := range points {
			out = append(out, stored{p, t})
		}
		if err = errors.Join(err, bad); bad != nil && !errors.Is(bad, store.ErrDamaged) {
			break
		}
	}
	if err != nil {
		return out, fmt.Errorf("target %s: %w", t.Name, err)
	}
	return out, nil
}

// pointsOf is pointsIn for several targets at once. It sorts by machine, and then puts the oldest first.
func pointsOf(ctx context.Context, m *member.Member, targets []*pb.BackupTarget, machine string) ([]stored, []error) {
	found, faults := make([][]stored, len(targets)), make([]error, len(targets))
	var work sync.WaitGroup
	for i, t := range targets {
		work.Go(func() { found[i], faults[i] = pointsIn(ctx, m, t, machine) })
	}
	work.Wait()
	all := slices.Concat(found...)
	slices.SortStableFunc(all, func(a, b stored) int {
		if len(targets) == 1 { // which knows the order, whatever the clocks said
			return cmp.Compare(a.Machine, b.Machine)
		}
		return cmp.Or(cmp.Compare(a.Machine, b.Machine), a.Time.Compare(b.Time))
	})
	return all, slices.DeleteFunc(faults, func(err error) bool { return err == nil })
}

// BackupList implements the service.
func (h *Handlers) BackupList(ctx context.Context, r *connect.Request[apipb.BackupListRequest]) (*connect.Response[apipb.BackupListResponse], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	targets, err := targetsNamed(m, r.Msg.Target)
	if err != nil {
		return nil, err
	}
	points, faults := pointsOf(ctx, m, targets, r.Msg.Machine)
	res := &apipb.BackupListResponse{}
	for _, p := range points {
		res.Points = append(res.Points, p.info())
	}
	for _, err := range faults {
		res.Faults = append(res.Faults, err.Error())
	}
	return connect.NewResponse(res), nil
}

func meansLatest(point string) bool { return point == "" || strings.EqualFold(point, "latest") }

// chosen finds the point that a request names. The latest one is not guessed while something cannot be read.
func chosen(ctx context.Context, m *member.Member, c *apipb.BackupChoice) (stored, error) {
	if c.GetMachine() == "" {
		return stored{}, invalid("name a machine: see `clusterctl backup list`")
	}
	targets, err := targetsNamed(m, c.Target)
	if err != nil {
		return stored{}, err
	}
	points, faults := pointsOf(ctx, m, targets, c.Machine)
	id := strings.TrimSpace(c.Point)
	if i := slices.IndexFunc(points, func(p stored) bool { return p.ID == id }); i >= 0 {
		return points[i], nil
	}
	switch {
	case len(faults) > 0 && len(points) > 0:
		return stored{}, refused("not all points of %s can be read (%w): name one in full, from `clusterctl backup list`", c.Machine, errors.Join(faults...))
	case len(faults) > 0:
		return stored{}, coded(errors.Join(faults...))
	case len(points) == 0:
		return stored{}, notFound("there is no backup of %q: see `clusterctl backup list`", c.Machine)
	case meansLatest(id):
		return points[len(points)-1], nil
	}
	switch points = slices.DeleteFunc(points, func(p stored) bool { return !strings.HasPrefix(p.ID, id) }); len(points) {
	case 0:
		return stored{}, notFound("%s has no point %q: see `clusterctl backup list`", c.Machine, id)
	case 1:
		return points[0], nil
	}
	return stored{}, invalid("%d points of %s begin with %q: name one in full, from `clusterctl backup list`", len(points), c.Machine, id)
}

// BackupShow implements the service.
func (h *Handlers) BackupShow(ctx context.Context, r *connect.Request[apipb.BackupShowRequest]) (*connect.Response[apipb.BackupPointInfo], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	p, err := chosen(ctx, m, r.Msg.Point)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(p.info()), nil
}

// BackupRemove implements the service.
func (h *Handlers) BackupRemove(ctx context.Context, r *connect.Request[apipb.BackupRemoveRequest]) (*connect.Response[apipb.BackupPointInfo], error) {
	if strings.TrimSpace(r.Msg.Point.GetPoint()) == "" {
		return nil, invalid("name the point to remove, as in MACHINE@POINT: see `clusterctl backup list`")
	}
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	p, err := chosen(ctx, m, r.Msg.Point)
	if err != nil {
		return nil, err
	}
	st, err := open(ctx, m, p.target)
	if err == nil {
		err = st.Remove(ctx, p.Machine, p.ID)
	}
	if err != nil {
		return nil, coded(err)
	}
	latest := &pb.BackupLatest{Machine: p.Machine, Target: p.target.Name, Removed: p.ID}
	if left, _ := pointsIn(ctx, m, p.target, p.Machine); len(left) > 0 { // what cannot be read is not recent
		latest.Point = backupjob.Summary(left[len(left)-1].Point)
	}
	record(ctx, m, &pb.Command{Kind: &pb.Command_BackupLatest{BackupLatest: latest}})
	record(ctx, m, note("backup-removed", p.Machine, "the point %s of %s was removed from %s", p.ID, p.Machine, p.target.Name))
	return connect.NewResponse(p.info()), nil
}
