package servers

import (
	"context"
	"errors"
	"slices"
	"time"
	"uuid"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/member/validate"
	"quorate/quorum/witness"
)

// formatTimeout limits testing and formatting a new witness.
const formatTimeout = 60 * time.Second

// formatWitness makes a LUN the witness of this cluster.
func formatWitness(ctx context.Context, m *member.Member, d *pb.Disk, force bool) error {
	url := cluster.DiskURL(d, m.ID.NodeID)
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	lun, err := m.Server.SAN.Open(ctx, url, "format")
	if err != nil {
		return catalog.WitnessUnopened.Err(url, err)
	}
	defer lun.Close()
	if got := lun.Info().ID; got != d.Id {
		return catalog.WitnessLUNReplaced.Err(url, got, d.Id)
	}
	was, foreign := witness.Free(ctx, lun, m.ID.ClusterID)
	if foreign != nil && (!force || !errors.Is(foreign, witness.ErrForeign)) {
		return connect.NewError(connect.CodeFailedPrecondition, foreign)
	}
	if was {
		// The witness's last host may still hold the reservation, and queries would get a conflict.
		if err := clearWitness(ctx, m, lun); err != nil {
			return err
		}
	}
	caps, err := lun.Capabilities(ctx)
	if err != nil {
		return catalog.CapabilitiesUnknown.Err(url, err)
	}
	if !caps.Reservations {
		return catalog.WitnessWithoutReservations.Err(url)
	}
	if foreign != nil {
		if err := clearWitness(ctx, m, lun); err != nil {
			return err
		}
	}
	if err := testWitness(ctx, m, d); err != nil {
		return err
	}
	return witness.Format(ctx, lun, m.ID.ClusterID, m.Incarnation, force)
}

// clearWitness removes the keys and the header from a LUN that is to become the witness.
func clearWitness(ctx context.Context, m *member.Member, lun disk.LUN) error {
	if err := witness.Clear(ctx, lun, witness.Key(m.ID.ClusterID, m.ID.NodeID, 0)); err != nil {
		return catalog.EraseFailed.Err(lun.Info().URL, err)
	}
	return nil
}

// testWitness refuses a LUN whose reservations are not enforced between the nodes that are up. The test needs
// two nodes.
func testWitness(ctx context.Context, m *member.Member, d *pb.Disk) error {
	members, done, err := toAsk(m)
	if err != nil {
		return err
	}
	defer done()
	var up []string
	m.DB.View(func(s *pb.State) {
		for _, n := range s.Nodes {
			if cluster.Responds(n) {
				up = append(up, n.Name)
			}
		}
	})
	members = slices.DeleteFunc(members, func(v validate.Member) bool { return !slices.Contains(up, v.Name) })
	if len(members) < 2 {
		m.Log.Warn("cannot test the reservations of the witness: that needs two nodes", zap.String("disk", d.Name))
		return nil
	}
	if err := validate.Reservations(ctx, members, uuid.New().String(), d.Id); err != nil {
		return rpcerr.Refused(catalog.DiskUnfitForWitness.Err(d.Name, err))
	}
	return nil
}
