package checker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/node/agent/backupjob"
	"quorate/protection"
	"quorate/protection/store"
)

// targetChecks returns the results that there are for the backup targets.
func (c *checker) targetChecks(s *pb.State) (all []*pb.TargetCheck) {
	for _, name := range slices.Sorted(maps.Keys(s.BackupTargets)) {
		target := proto.CloneOf(s.BackupTargets[name])
		var machines []string
		for _, w := range c.wantedPoints(s, name) {
			machines = append(machines, w.machine)
		}
		slices.Sort(machines)
		got, known := latest(c.probes, check[*pb.TargetCheck]{
			key: fmt.Sprintf("target %q %q %q", name, target.Directory, target.Id), every: remoteEvery, subjects: machines,
			run: func(ctx context.Context) (*pb.TargetCheck, message.Text) {
				found, err := c.checkTarget(ctx, target)
				if err != nil {
					return nil, message.OfError(err)
				}
				return found, message.Text{}
			},
		})
		if known {
			found := &pb.TargetCheck{Name: name, Percent: got.value.GetPercent(), LostPoints: got.value.GetLostPoints()}
			found.Fault, found.CodedFault = messagepb.Split(got.fault)
			all = append(all, found)
		}
	}
	return all
}

// wantedPoint is the latest restore point of a VM in a target.
type wantedPoint struct{ machine, uuid, id string }

func (c *checker) wantedPoints(s *pb.State, target string) (wanted []wantedPoint) {
	for name, g := range s.Groups {
		if point := g.Backups.GetLatest()[target]; point != nil && g.Owner == c.m.ID.NodeID && !cluster.IsStandbyCopy(s, name) {
			wanted = append(wanted, wantedPoint{name, g.Identity.GetUuid(), point.Id})
		}
	}
	return wanted
}

// checkTarget opens a target, and looks for the latest restore points of this node's VMs. It reads only their indexes.
func (c *checker) checkTarget(ctx context.Context, target *pb.BackupTarget) (*pb.TargetCheck, error) {
	st, err := backupjob.Targets{RunDir: c.m.Server.Opt.RunDir}.Open(ctx, target, 0)
	if err != nil {
		return nil, err
	}
	free, size, err := st.Space(ctx)
	if err != nil {
		return nil, err
	}
	var wanted []wantedPoint
	c.m.DB.View(func(s *pb.State) { wanted = c.wantedPoints(s, target.Name) })
	lost, err := lostPoints(ctx, st, wanted)
	return &pb.TargetCheck{Percent: percentIfNearlyFull(free, size), LostPoints: lost}, err
}

// lostPoints returns the IDs of the restore points that are missing or damaged, by VM.
func lostPoints(ctx context.Context, st *store.Store, wanted []wantedPoint) (map[string]string, error) {
	lost := map[string]string{}
	var elsewhere []wantedPoint
	for _, w := range wanted {
		if point, err := st.Point(ctx, w.machine, w.id); err != nil || !w.is(point) {
			elsewhere = append(elsewhere, w)
			lost[w.machine] = w.id
		}
	}
	if len(elsewhere) == 0 {
		return nil, nil
	}
	// The directory of a VM that was renamed, or has a namesake, has another name.
	directories, err := st.Machines(ctx)
	if err != nil {
		return nil, err
	}
	for _, directory := range directories {
		points, err := st.List(ctx, directory)
		if err != nil && !errors.Is(err, store.ErrDamaged) {
			return nil, err
		}
		for _, w := range elsewhere {
			if slices.ContainsFunc(points, w.is) {
				delete(lost, w.machine)
			}
		}
	}
	return lost, nil
}

// is allows for old restore points, which have no UUID, and for VMs that have not run since the database records theirs.
func (w wantedPoint) is(p protection.Point) bool {
	return p.ID == w.id && (p.UUID == "" || w.uuid == "" || strings.EqualFold(p.UUID, w.uuid))
}
