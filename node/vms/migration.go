package vms

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/migration"
	"quorate/node/member"
)

// optionsIn converts the options of one migration for the database.
func optionsIn(o *apipb.MigrationOptions) *pb.MigrationOptions {
	if o == nil {
		return nil
	}
	return &pb.MigrationOptions{
		Streams: o.Streams, Compression: o.Compression, Bandwidth: o.Bandwidth, MaxBandwidth: o.MaxBandwidth,
		Remedies: o.Remedies, MaxPauseMs: o.MaxPauseMs,
	}
}

// MigrationList implements the service. It lists the migrations in the database with the progress from their
// sources, and the other migrations that the sources remember.
func (h *Handlers) MigrationList(
	ctx context.Context, _ *connect.Request[apipb.MigrationListRequest],
) (*connect.Response[apipb.MigrationListResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	ups, silent := allMoves(ctx, m)
	res := &apipb.MigrationListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, q := range cluster.MigrationQueue(s) {
			up := ups[q.Migration.Id]
			delete(ups, q.Migration.Id)
			switch {
			case up != nil && !up.Done && q.Waits == "": // a queued migration only has its target prepared
				up.Priority = q.Migration.Priority
			default:
				up = queuedUpdate(s, q)
				if up.Waits == "" {
					up.Phase = migration.PhasePrepare.String()
					up.Note, up.CodedNote = silent[q.Migration.From], nil
				}
			}
			res.Moves = append(res.Moves, up)
		}
	})
	ended := make([]*apipb.MigrationUpdate, 0, len(ups))
	for _, up := range ups {
		ended = append(ended, up)
	}
	slices.SortFunc(ended, func(a, b *apipb.MigrationUpdate) int {
		if a.Done != b.Done { // a quick migration in progress comes first
			if b.Done {
				return -1
			}
			return 1
		}
		return cmp.Compare(b.Id, a.Id)
	})
	res.Moves = append(res.Moves, ended...)
	return connect.NewResponse(res), nil
}

// MigrationCancel implements the service.
func (h *Handlers) MigrationCancel(
	ctx context.Context, r *connect.Request[apipb.MigrationCancelRequest],
) (*connect.Response[apipb.MigrationCancelResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	reason := catalog.RequestedByAdministrator.With()
	cmd := &pb.Command{
		Kind: &pb.Command_MigrationCancel{MigrationCancel: &pb.MigrationCancel{
			Group: r.Msg.Vm, Reason: reason.String(),
			CodedReason: messagepb.Of(reason),
		}},
	}
	if _, err := m.Propose(ctx, cmd); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.MigrationCancelResponse{}), nil
}

// MigrationSet implements the service.
func (h *Handlers) MigrationSet(
	ctx context.Context, r *connect.Request[apipb.MigrationSetRequest],
) (*connect.Response[apipb.MigrationSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	set := m.DB.Clone().Cluster.Migration
	if set == nil {
		set = &pb.MigrationSettings{}
	}
	if set.Options == nil {
		set.Options = &pb.MigrationOptions{}
	}
	changed := false
	changed = assignIfGiven(&set.Out, r.Msg.Out) || changed
	changed = assignIfGiven(&set.In, r.Msg.In) || changed
	changed = assignIfGiven(&set.NodeBandwidth, r.Msg.NodeBandwidth) || changed
	if o := r.Msg.Options; o != nil {
		changed = changeOption(&set.Options.Streams, o.Streams) || changed
		changed = changeOption(&set.Options.Compression, o.Compression) || changed
		changed = changeOption(&set.Options.Bandwidth, o.Bandwidth) || changed
		changed = changeOption(&set.Options.MaxBandwidth, o.MaxBandwidth) || changed
		changed = changeOption(&set.Options.Remedies, o.Remedies) || changed
		changed = changeOption(&set.Options.MaxPauseMs, o.MaxPauseMs) || changed
	}
	if changed {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_MigrationSet{MigrationSet: &pb.MigrationSet{Settings: set}}}); err != nil {
			return nil, err
		}
	}
	res := &apipb.MigrationSettings{}
	m.DB.View(func(s *pb.State) {
		o := s.Cluster.Migration.GetOptions()
		compression, remedies := cmp.Or(o.GetCompression(), string(migration.CompressAuto)), o.GetRemedies()
		if remedies == "" {
			remedies = remediesText(migration.DefaultRemedies())
		}
		streams := o.GetStreams()
		rate := o.GetBandwidth()
		most := o.GetMaxBandwidth()
		pause := o.GetMaxPauseMs()
		res.Out = uint32(cluster.MovesOut(s))
		res.In = uint32(cluster.MovesIn(s))
		res.NodeBandwidth = s.Cluster.Migration.GetNodeBandwidth()
		res.Options = &apipb.MigrationOptions{
			Streams: &streams, Compression: &compression, Bandwidth: &rate, MaxBandwidth: &most, Remedies: &remedies, MaxPauseMs: &pause,
		}
	})
	return connect.NewResponse(&apipb.MigrationSetResponse{Settings: res}), nil
}

func remediesText(list []migration.Remedy) string {
	words := make([]string, len(list))
	for i, r := range list {
		words[i] = string(r)
	}
	return strings.Join(words, ",")
}

// assignIfGiven copies given to have unless it is nil, and reports whether the value changed.
func assignIfGiven[T comparable](have, given *T) bool {
	if given == nil || *have == *given {
		return false
	}
	*have = *given
	return true
}

// changeOption is assignIfGiven for an optional setting, which is nil by default.
func changeOption[T comparable](have **T, given *T) bool {
	if given == nil || *have != nil && **have == *given {
		return false
	}
	*have = given
	return true
}

// Migrations implements the service.
func (h *Handlers) Migrations(
	_ context.Context, r *connect.Request[apipb.MigrationsRequest],
) (*connect.Response[apipb.MigrationsResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.MigrationsResponse{Moves: m.Agent.Moves.List(r.Msg.Id)}), nil
}

// StorageProgress implements the service.
func (h *Handlers) StorageProgress(
	_ context.Context, r *connect.Request[apipb.StorageProgressRequest],
) (*connect.Response[apipb.StorageProgressResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	done, total := m.Agent.Storage.Progress(r.Msg.Name, r.Msg.Move)
	return connect.NewResponse(&apipb.StorageProgressResponse{Copied: done, Total: total}), nil
}

// queuedMove returns the status of a queued migration, or nil if the migration is not queued.
func queuedMove(m *member.Member, id uint64, name string) (up *apipb.MigrationUpdate) {
	m.DB.View(func(s *pb.State) {
		if mig := s.Groups[name].GetMigration(); mig.GetId() != id {
			return
		}
		for _, q := range cluster.MigrationQueue(s) {
			if q.Group == name && q.Waits != "" {
				up = queuedUpdate(s, q)
			}
		}
	})
	return up
}

// queuedUpdate returns the status of a queued migration, including what it waits for.
func queuedUpdate(s *pb.State, q cluster.Queued) *apipb.MigrationUpdate {
	mig := q.Migration
	waits := q.CodedWaits.Or(q.Waits)
	return &apipb.MigrationUpdate{
		Id: mig.Id, Vm: q.Group, From: cluster.NodeName(s, mig.From), To: cluster.NodeName(s, mig.To), Phase: "queued", Waits: waits.String(),
		CodedWaits: messagepb.Of(waits),
		Priority:   mig.Priority, AtMs: mig.StartedMs, ExpectedMs: -1,
	}
}

// allMoves asks all nodes for their current and past outgoing migrations. silent holds the error of each node
// that did not respond.
func allMoves(ctx context.Context, m *member.Member) (ups map[uint64]*apipb.MigrationUpdate, silent map[uint64]string) {
	var nodes []*pb.Node
	m.DB.View(func(s *pb.State) { nodes = cluster.SortedNodes(s) })
	ups, silent = map[uint64]*apipb.MigrationUpdate{}, map[uint64]string{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range nodes {
		if !cluster.Responds(n) {
			continue
		}
		wg.Go(func() {
			list, err := movesAt(ctx, m, n.Id, 0)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent[n.Id] = fmt.Sprintf("%s does not report its state: %v", n.Name, err)
			}
			for _, up := range list {
				ups[up.Id] = up
			}
		})
	}
	wg.Wait()
	return ups, silent
}
