package member

import (
	"context"
	"fmt"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/vacate"
	"quorate/quorum/witness"
)

// vacate frees a cluster disk for another use, and records what it removed. The disk must be claimed.
func (m *Member) vacate(ctx context.Context, d *pb.Disk, force bool, c vacate.Content) error {
	ctx, cancel := context.WithTimeout(ctx, vacate.Timeout)
	defer cancel()
	url := cluster.DiskURL(d, m.ID.NodeID)
	lun, err := m.Server.SAN.Open(ctx, url, "format")
	if err != nil {
		return fmt.Errorf("open %s: %w", url, err)
	}
	defer lun.Close()
	if got := lun.Info().ID; got != d.Id {
		return fmt.Errorf("%s is now %s, not %s: check the SAN, then run `clusterctl disk add` again", url, got, d.Id)
	}
	removed, err := vacate.Empty(ctx, lun, m.ID.ClusterID, witness.Key(m.ID.ClusterID, m.ID.NodeID, 0), force, c)
	if removed != "" {
		m.Moves.TellEvent(cluster.Warning, "disk-taken", d.Name, fmt.Sprintf("%s is used because of --force, although %s", d.Name, removed))
	}
	return err
}
