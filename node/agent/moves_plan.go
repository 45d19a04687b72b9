package agent

import (
	"bytes"
	"context"
	"path/filepath"
	"strconv"

	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/migration/migrationpb"
)

// plan holds the parameters of an outgoing migration.
type plan struct {
	config   migrator.SourceConfig
	from, to string
	own      int64 // the migration's own limit in bytes per second; 0 is unlimited
}

// transfers implements Transfers with this server's QEMU.
type transfers struct{ *moves }

var _ Transfers = transfers{}

// Send implements Transfers.
func (t transfers) Send(ctx context.Context, act cluster.MoveMachine, mc Machine, hooks SendHooks) (Transfer, error) {
	p, err := t.plan(ctx, act, mc)
	if err != nil {
		return nil, err
	}
	p.config.Switch, p.config.Turn = hooks.Switch, hooks.Turn
	src, err := migrator.NewSource(p.config)
	if err != nil {
		return nil, err
	}
	return &transfer{Source: src, plan: p}, nil
}

// Recover implements Transfers.
func (transfers) Recover(
	ctx context.Context, mc Machine, incoming bool, owner func(context.Context) (migration.Owner, error),
) (migration.Action, error) {
	return migrator.Recover(ctx, mc.(migrator.QEMU), incoming, owner)
}

// transfer implements Transfer with package migration/agent.
type transfer struct {
	*migrator.Source
	plan *plan
}

// Own implements Transfer.
func (t *transfer) Own() int64 { return t.plan.own }

// To implements Transfer.
func (t *transfer) To() string { return t.plan.to }

// plan checks that the target can run a VM, and chooses the network and the transport options. An error
// explains why the VM cannot migrate.
func (v *moves) plan(ctx context.Context, act cluster.MoveMachine, mc Machine) (*plan, error) {
	var p plan
	var volume, folder string
	var port uint64
	var ways []Route
	var opts *pb.MigrationOptions
	var asked int64
	v.a.DB.View(func(s *pb.State) {
		src, dst := s.Nodes[act.From], s.Nodes[act.To]
		if g := s.Groups[act.Group]; g != nil && dst != nil && src != nil {
			p.from = src.Name
			p.to = dst.Name
			port = dst.ApiPort
			volume = g.Volume
			folder = filepath.Join(v.a.Server.Opt.StorageDir, g.Volume, g.Folder)
			ways = MigrationRoutes(s, src, dst)
			opts = OptionsOf(s, g.Migration.GetOptions())
			asked = g.Migration.GetStartedMs()
		}
	})
	if p.to == "" {
		return nil, catalog.TargetLeftCluster.Err(act.To)
	}
	v.publish(&apipb.MigrationUpdate{Id: act.Migration, Vm: act.Group, From: p.from, To: p.to, Phase: "prepare", AtMs: asked})
	settings, err := mc.Now(ctx)
	if err != nil {
		return nil, err
	}
	found, err := v.a.Suits(ctx, settings, volume, act.To)
	if err != nil {
		return nil, catalog.TargetUnchecked.Err(p.to, err)
	}
	if bad := faults(found); len(bad) > 0 {
		return nil, message.Join(bad, "; ").Err()
	}
	text, err := settings.Encode()
	if err != nil {
		return nil, err
	}
	limits, err := Bounds(opts)
	if err != nil {
		return nil, err
	}
	way, dial, skipped, err := v.a.FindRoute(ctx, act.To, port, ways)
	if err != nil {
		return nil, err
	}
	c, _, why, err := v.a.CarriageTo(ctx, mc, act.To, settings.MemoryMiB, false, opts, dial)
	if err != nil {
		return nil, err
	}
	v.a.Log.Info("migration", zap.String("machine", act.Group), zap.String("to", p.to), zap.String("network", way.Network),
		zap.Stringer("carriage", c), zap.String("why", why))
	v.change(act.Migration, func(up *apipb.MigrationUpdate) {
		note := message.Join(skipped, "; ")
		up.Network = way.Network
		up.Carriage, up.CodedCarriage = messagepb.Split(c.CodedText())
		up.Note, up.CodedNote = messagepb.Split(note)
	})
	for _, text := range skipped {
		v.a.Note(act.Group, catalog.MigrationPath.With(text))
	}
	p.own = limits.Bandwidth
	p.config = migrator.SourceConfig{
		ID:      v.a.ID.ClusterID + "/" + strconv.FormatUint(act.Migration, 10),
		Offer:   &migrationpb.Offer{Vm: act.Group, Folder: folder, Epoch: act.Epoch, Source: p.from, Settings: bytes.Clone(text)},
		Machine: mc.(migrator.QEMU), Dial: dial, Carriage: c, Options: limits,
		Progress: func(p migration.Progress) { v.progress(act.Migration, p) },
		CodedNote: func(text message.Text) {
			v.change(act.Migration, func(up *apipb.MigrationUpdate) { up.Note, up.CodedNote = messagepb.Split(text) })
		},
		Log: v.a.Log.Named("migration"),
	}
	return &p, nil
}
