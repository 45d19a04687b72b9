package servers

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/quorum/witness"
)

const (
	// eraseWait is how long a change of the witness waits for the former one to be erased. The SAN of a witness that is replaced
	// may be gone.
	eraseWait = 10 * time.Second
	// eraseInterval is how often the leader looks for former witnesses that are left.
	eraseInterval = 10 * time.Minute
	// shareRetry is the interval between attempts to remove a witness's directory, whose files the last host may still have open.
	shareRetry = 200 * time.Millisecond
)

const eraseJob = "erasing the former witness"

// eraseDroppedWitness erases the witness that the cluster had with these settings, unless it is still in use. It continues in the
// background if that takes long.
func eraseDroppedWitness(ctx context.Context, m *member.Member, before *pb.Quorum) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var err error
		if before.WitnessDisk != "" {
			err = eraseWitnessDisk(m.Ctx, m, before.WitnessDisk)
		} else if before.WitnessShare != "" {
			err = eraseWitnessShare(m.Ctx, m, before.WitnessShare)
		}
		m.Agent.ReportJob(eraseJob, "", err)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(eraseWait):
	}
}

// EraseFormerWitnesses erases, while this node leads, the witnesses that are left on available disks: after an interrupted
// change of the witness, or by an earlier version. It returns when the membership ends.
func EraseFormerWitnesses(m *member.Member, leads func() bool) {
	clean := map[string]bool{} // by ID: the disks that had no witness, and have been available since
	for {
		select {
		case <-m.Ctx.Done():
			return
		case <-time.After(eraseInterval):
		}
		var available []string
		m.DB.View(func(s *pb.State) {
			for id, d := range s.Disks {
				if d.Role == pb.DiskRole_DISK_ROLE_AVAILABLE {
					available = append(available, id)
				}
			}
		})
		maps.DeleteFunc(clean, func(id string, _ bool) bool { return !slices.Contains(available, id) })
		for _, id := range available {
			if !clean[id] && leads() {
				// An available disk need not be reachable, so a failure is only retried.
				clean[id] = eraseWitnessDisk(m.Ctx, m, id) == nil
			}
		}
	}
}

// eraseWitnessDisk erases a disk if it is available and has a witness of this cluster.
func eraseWitnessDisk(ctx context.Context, m *member.Member, id string) error {
	var d *pb.Disk
	m.DB.View(func(s *pb.State) { d = proto.CloneOf(s.Disks[id]) })
	if d.GetRole() != pb.DiskRole_DISK_ROLE_AVAILABLE {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	url := cluster.DiskURL(d, m.ID.NodeID)
	lun, err := m.Server.SAN.Open(ctx, url, "erase")
	if err != nil {
		return catalog.DiskUnopened.Err(d.Name, err)
	}
	defer lun.Close()
	if owner, err := witness.ClusterOf(ctx, lun); err != nil || owner != m.ID.ClusterID || lun.Info().ID != id {
		return err
	}
	// The claim is refused unless the disk is still available, and keeps it from becoming the witness again.
	claim, end, err := m.Claim(ctx, d, "erasing")
	if localdb.IsRefused(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer end(false)
	if claim == 0 {
		return nil // the database format is too old for claims
	}
	return witness.Erase(ctx, lun, m.ID.ClusterID, m.Incarnation, m.ID.NodeID)
}

// eraseWitnessShare removes the directory of a witness, unless the cluster still uses it. No later witness gets the same directory.
func eraseWitnessShare(ctx context.Context, m *member.Member, folder string) error {
	inUse := false
	m.DB.View(func(s *pb.State) { inUse = folder == s.Quorum.WitnessShare || folder == s.Quorum.FormerShare })
	if inUse {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	share := m.Server.Share(folder, m.ID.ClusterID)
	for {
		err := share.Remove(ctx)
		if err == nil || errors.Is(err, fs.ErrPermission) {
			return err
		}
		select {
		case <-ctx.Done():
			return catalog.RemovalFailed.Err(folder, err)
		case <-time.After(shareRetry):
		}
	}
}
