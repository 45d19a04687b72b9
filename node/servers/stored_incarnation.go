package servers

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/csv/volume"
	"quorate/host/disk"
	"quorate/node/member"
	"quorate/quorum/witness"
)

// storedIncarnationTimeout bounds StoredIncarnation. The disaster for which quorum is forced may have taken the SAN too.
const storedIncarnationTimeout = 10 * time.Second

// StoredIncarnation returns the latest incarnation of the cluster that has written to the witness or to a volume on a LUN. That is how a
// node learns that quorum was forced on another one, which is off. unread names the disks and shares that cannot be read.
func StoredIncarnation(ctx context.Context, m *member.Member) (latest uint64, unread []string) {
	ctx, cancel := context.WithTimeout(ctx, storedIncarnationTimeout)
	defer cancel()
	var mu sync.Mutex
	var work sync.WaitGroup
	read := func(name string, incarnationOf func() (uint64, error)) {
		work.Go(func() {
			incarnation, err := incarnationOf()
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unread = append(unread, name)
			}
			latest = max(latest, incarnation)
		})
	}
	s := m.DB.Clone()
	if d := s.Disks[s.Quorum.GetWitnessDisk()]; d != nil {
		ofWitness := func(ctx context.Context, lun disk.LUN) (uint64, error) { return incarnationOfWitness(ctx, m, lun) }
		read(d.Name, func() (uint64, error) { return incarnationOnLUN(ctx, m, d, ofWitness) })
	}
	if folder := s.Quorum.GetWitnessShare(); folder != "" {
		read(folder, func() (uint64, error) { return incarnationOnShare(ctx, m, folder) })
	}
	for _, v := range s.Volumes {
		if d := s.Disks[v.Disk]; d != nil && v.Formatted {
			read(d.Name, func() (uint64, error) { return incarnationOnLUN(ctx, m, d, incarnationOfVolume) })
		}
	}
	work.Wait()
	slices.Sort(unread)
	return latest, unread
}

func incarnationOnLUN(
	ctx context.Context, m *member.Member, d *pb.Disk, read func(context.Context, disk.LUN) (uint64, error),
) (uint64, error) {
	lun, err := m.Server.SAN.Open(ctx, cluster.DiskURL(d, m.ID.NodeID), "force")
	if err != nil {
		return 0, err
	}
	defer lun.Close()
	if lun.Info().ID != d.Id {
		return 0, errors.New("another LUN is at its address")
	}
	return read(ctx, lun)
}

func incarnationOfWitness(ctx context.Context, m *member.Member, lun disk.LUN) (uint64, error) {
	return witness.IncarnationAt(ctx, witness.OnLUN(lun, m.ID.ClusterID), m.ID.ClusterID)
}

func incarnationOfVolume(ctx context.Context, lun disk.LUN) (uint64, error) {
	epoch, err := volume.StoredEpoch(ctx, lun)
	return cluster.IncarnationOfEpoch(epoch), err
}

func incarnationOnShare(ctx context.Context, m *member.Member, folder string) (uint64, error) {
	place, err := m.Server.Share(folder, m.ID.ClusterID).Open(ctx)
	if err != nil {
		return 0, err
	}
	defer place.Close()
	return witness.IncarnationAt(ctx, place, m.ID.ClusterID)
}
