package agent

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/agent"
	"quorate/node/link/peer"
)

// measureFromMiB is the memory size from which the network path is measured before a migration. A smaller VM
// migrates in the time that the measurement would take.
const measureFromMiB = 2048

// Route is a network path to another node.
type Route struct {
	Network, address string
}

// Endpoint returns the target's address on the route, with a port.
func (r Route) Endpoint(port uint64) string {
	return net.JoinHostPort(r.address, strconv.FormatUint(port, 10))
}

// MigrationRoutes returns the routes for a migration between two nodes, in order of preference. If any
// network has a migration order, only such networks are used. Otherwise all networks that both nodes share
// are used, the client network last.
func MigrationRoutes(s *pb.State, from, to *pb.Node) []Route {
	type way struct {
		Route
		rank int
	}
	ordered := false
	networks := map[string]*pb.Network{}
	for _, n := range s.Networks {
		networks[n.Subnet] = n
		ordered = ordered || n.MigrationOrder > 0
	}
	var ways []way
	for _, a := range cluster.Addresses(s, to) {
		if !slices.ContainsFunc(cluster.Addresses(s, from), func(b *pb.NodeAddress) bool { return b.Network == a.Network }) {
			continue
		}
		n := networks[a.Network]
		rank := int(n.GetMigrationOrder())
		if !ordered && s.Cluster.Address != "" && cluster.OnNetwork(a.Network, s.Cluster.Address) {
			rank = 1
		}
		if ordered && rank == 0 {
			continue
		}
		ways = append(ways, way{Route{cmp.Or(n.GetName(), a.Network), a.Host}, rank})
	}
	slices.SortStableFunc(ways, func(a, b way) int { return cmp.Compare(a.rank, b.rank) })
	var out []Route
	for _, w := range ways {
		out = append(out, w.Route)
	}
	return out
}

// FindRoute returns the first route that accepts a connection. skipped lists the routes that failed, with the
// reasons.
func (a *Agent) FindRoute(
	ctx context.Context, to uint64, port uint64, ways []Route,
) (r Route, dial func(context.Context) (net.Conn, error), skipped []message.Text, err error) {
	for _, w := range ways {
		addr := w.Endpoint(port)
		dial := func(ctx context.Context) (net.Conn, error) { return a.Dial(ctx, to, addr, peer.ALPNMigrate) }
		dctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
		conn, err := dial(dctx)
		cancel()
		if err == nil {
			_ = conn.Close() // the route works
			return w, dial, skipped, nil
		}
		if ctx.Err() != nil {
			return Route{}, nil, skipped, ctx.Err()
		}
		skipped = append(skipped, catalog.NetworkUnusable.With(w.Network, message.OfError(err)))
	}
	if len(ways) == 0 {
		return Route{}, nil, nil, catalog.NoMigrationNetwork.Err()
	}
	return Route{}, nil, skipped, catalog.NoNetworkReachesTarget.Err(message.Join(skipped, "; "))
}

// OptionsOf returns the cluster's migration options, overridden by the options of one migration.
func OptionsOf(s *pb.State, own *pb.MigrationOptions) *pb.MigrationOptions {
	out := &pb.MigrationOptions{}
	proto.Merge(out, s.GetCluster().GetMigration().GetOptions())
	proto.Merge(out, own)
	return out
}

// Bounds converts a migration's options into its limits.
func Bounds(o *pb.MigrationOptions) (migration.SourceOptions, error) {
	r, err := migration.ParseRemedies(o.GetRemedies())
	out := migration.SourceOptions{Remedies: r, Bandwidth: int64(o.GetBandwidth()), MaxBandwidth: int64(o.GetMaxBandwidth())}
	if ms := o.GetMaxPauseMs(); ms > 0 {
		out.MaxPause = time.Duration(ms) * time.Millisecond
		out.PauseLimit = min(out.MaxPause, DefaultPause)
	}
	return out, err
}

// DefaultPause is the initial downtime target of a migration, the same as in package migration.
const DefaultPause = 15 * time.Millisecond

// Carriage chooses the streams and compression for migrating a VM with the given memory, and explains the
// choice. The path is measured if that can affect the choice, and always for a forecast.
func (a *Agent) Carriage(
	ctx context.Context, memoryMiB int64, forecast bool, o *pb.MigrationOptions, dial func(context.Context) (net.Conn, error),
) (c migration.Carriage, seen migration.Measured, why string, err error) {
	want, err := migration.ParseCompression(o.GetCompression())
	if err != nil {
		return c, seen, "", err
	}
	if forecast || memoryMiB >= measureFromMiB && (want == migration.CompressAuto || o.GetStreams() == 0) {
		seen = a.measure(ctx, dial)
	}
	seen.Limit = int64(o.GetBandwidth())
	c, why = migration.Choose(int(o.GetStreams()), want, memoryMiB, seen)
	return c, seen, why, nil
}

// measure measures the throughput of a path and the idle CPUs at both ends. Values that could not be measured
// are 0.
func (a *Agent) measure(ctx context.Context, dial func(context.Context) (net.Conn, error)) migration.Measured {
	idle := make(chan float64, 1)
	go func() {
		n, err := agent.IdleProcessors(ctx)
		if err != nil {
			a.Log.Warn("cannot read the CPU load", zap.Error(err))
		}
		idle <- n
	}()
	p, err := agent.Measure(ctx, dial)
	if err != nil {
		a.Log.Warn("cannot measure the network path", zap.Error(err))
	}
	return migration.Measured{Link: p.Rate, IdleHere: <-idle, IdleThere: p.IdleThere}
}
