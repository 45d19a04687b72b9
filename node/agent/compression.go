package agent

import (
	"context"
	"net"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/qemu/qemucaps"
	"quorate/migration"
	migrator "quorate/migration/agent"
)

// CarriageTo is Carriage for a running VM and a target node. It compresses only if both QEMUs have zstd.
func (a *Agent) CarriageTo(ctx context.Context, mc Machine, to uint64, memoryMiB int64, forecast bool, o *pb.MigrationOptions,
	dial func(context.Context) (net.Conn, error),
) (c migration.Carriage, seen migration.Measured, why string, err error) {
	want, err := migration.ParseCompression(o.GetCompression())
	var note string
	if err == nil && want != migration.CompressOff {
		want, note, err = want.Without(a.nodesWithoutZstd(ctx, mc, to))
	}
	if err != nil {
		return c, seen, "", err
	}
	supported := &pb.MigrationOptions{Compression: new(string(want)), Streams: new(o.GetStreams()), Bandwidth: new(o.GetBandwidth())}
	c, seen, why, err = a.Carriage(ctx, memoryMiB, forecast, supported, dial)
	return c, seen, strings.Trim(why+"; "+note, "; "), err
}

// nodesWithoutZstd queries the VM's QEMU and the target node. A side that does not respond is assumed to have
// zstd.
func (a *Agent) nodesWithoutZstd(ctx context.Context, mc Machine, to uint64) (nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, FactsTimeout)
	defer cancel()
	if q, err := mc.(migrator.QEMU).Monitor(ctx); err == nil {
		if has, err := qemucaps.HasZstd(ctx, q); err == nil && !has {
			nodes = append(nodes, a.Server.Opt.Name)
		}
	}
	if r, done, err := a.RemoteTo(to); err == nil {
		defer done()
		if res, err := r.MigrationFacts(ctx, connect.NewRequest(&apipb.MigrationFactsRequest{})); err == nil && res.Msg.NoZstd {
			nodes = append(nodes, res.Msg.Name)
		}
	}
	return nodes
}
