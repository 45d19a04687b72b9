package protect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/agent"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/protection/store"
)

const (
	// spaceTimeout is how long a target may take to tell its space.
	spaceTimeout = 3 * time.Second
	// addTimeout is how long all nodes may take to find a new target. NFS clients remember for up to a minute
	// that a file does not exist (acdirmax of nfs(5)), but only after they have looked for it.
	addTimeout = 30 * time.Second
	// maxHold is the longest time for which points can be held: a slip must not fill a target for good.
	maxHold = 10 * 366 * 24 * time.Hour
)

// described returns a target with its space.
func described(ctx context.Context, t *pb.BackupTarget) *apipb.BackupTargetInfo {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	info := answer.BackupTarget(t)
	var err error
	if info.Free, info.Size, err = backupjob.StoreOf(t).Space(ctx); ctx.Err() != nil {
		info.Fault = store.ErrStalled.Error()
	} else if err != nil {
		info.Fault = err.Error()
	}
	return info
}

// BackupTargetList implements the service.
func (h *Handlers) BackupTargetList(ctx context.Context, _ *connect.Request[apipb.BackupTargetListRequest]) (*connect.Response[apipb.BackupTargetListResponse], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	targets, _ := targetsNamed(m, "") // it fails only if there is none
	res := &apipb.BackupTargetListResponse{Targets: make([]*apipb.BackupTargetInfo, len(targets))}
	var work sync.WaitGroup
	for i, t := range targets {
		work.Go(func() { res.Targets[i] = described(ctx, t) })
	}
	work.Wait()
	return connect.NewResponse(res), nil
}

// change applies settings to a target.
func change(t *pb.BackupTarget, set *apipb.BackupTargetSettings) error {
	if set == nil {
		return nil
	}
	if set.Bandwidth != nil {
		t.Bandwidth = *set.Bandwidth
	}
	if set.AtOnce != nil {
		if t.AtOnce = *set.AtOnce; t.AtOnce < 1 || t.AtOnce > cluster.MaxBackupsAtOnce {
			return invalid("a node backs up 1 to %d machines at once, not %d", cluster.MaxBackupsAtOnce, t.AtOnce)
		}
	}
	if set.HoldMs != nil {
		if t.HoldMs = *set.HoldMs; t.HoldMs < 0 || t.HoldMs > maxHold.Milliseconds() {
			return invalid("points can be held for up to 10 years: write the time as in 30d, or 0 for none")
		}
	}
	if set.AppendOnly != nil {
		t.AppendOnly = *set.AppendOnly
	}
	var keys []string
	for _, key := range set.EncryptTo {
		keys = append(keys, strings.TrimSpace(key))
	}
	switch {
	case len(keys) == 0:
	case len(keys) == 1 && strings.EqualFold(keys[0], "none"):
		t.Recipients = nil
	case slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(strings.ToUpper(key), "AGE-SECRET-KEY-") }):
		return invalid("that is a private key, which no node needs: give the public key, which begins with age1")
	default:
		if err := store.CheckRecipients(keys); err != nil {
			return connect.NewError(connect.CodeInvalidArgument, err)
		}
		t.Recipients = keys
	}
	return nil
}

// checkDirectory refuses what cannot be a target. Users over the network can give machines the files of
// shared volumes and of the folder of media, and a backup should outlive the SAN.
func checkDirectory(ctx context.Context, m *member.Member, dir string) error {
	if scheme, _, is := strings.Cut(dir, "://"); is {
		return invalid("a target is a directory, not a URL with %s://: mount the share at the same path on every node, and name that path", scheme)
	}
	if !filepath.IsAbs(dir) {
		return invalid("%q is not a whole path: name the directory as every node has it, as in /mnt/backup", dir)
	}
	_, err := agent.Awaited(ctx, func() (bool, error) {
		lies, err := filepath.EvalSymlinks(dir)
		if errors.Is(err, os.ErrNotExist) {
			return false, notFound("there is no directory %s on %s: mount or create it on every node first", dir, m.ID.NodeName)
		}
		for _, shared := range []string{m.Server.Opt.StorageDir, m.Server.Opt.MediaDir} {
			if real, _ := filepath.EvalSymlinks(shared); shared != "" && agent.IsBelow(cmp.Or(real, shared), lies+"/") {
				return false, refused("%s is in %s, whose files machines can have: choose a directory on other storage", dir, shared)
			}
		}
		return true, err
	})
	return err
}

// BackupTargetAdd implements the service.
func (h *Handlers) BackupTargetAdd(ctx context.Context, r *connect.Request[apipb.BackupTargetAddRequest]) (*connect.Response[apipb.BackupTargetInfo], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, addTimeout)
	defer cancel()
	t := &pb.BackupTarget{Directory: filepath.Clean(r.Msg.Directory)}
	t.Name = cmp.Or(r.Msg.Name, filepath.Base(t.Directory))
	cmd := &pb.Command{Kind: &pb.Command_BackupTargetSet{BackupTargetSet: &pb.BackupTargetSet{Add: true, Target: t}}}
	if err := cmp.Or(m.DB.Allowed(cmd), change(t, r.Msg.Settings), checkDirectory(ctx, m, r.Msg.Directory)); err != nil {
		return nil, err
	}
	m.DB.View(func(s *pb.State) { err = cluster.CheckNewLabel(s, "backup target", t.Name, maps.Keys(s.BackupTargets)) })
	if err != nil {
		return nil, invalid("%w: choose a name with --name", err)
	}
	if err := backupjob.StoreOf(t).Init(ctx); err != nil {
		return nil, refused("%s cannot be a backup target: %w", t.Directory, err)
	}
	if err := sharedByAll(ctx, m, t.Directory); err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, cmd); err != nil {
		return nil, err
	}
	return connect.NewResponse(described(ctx, t)), nil
}

// sharedByAll refuses a directory in which another node that is up does not find the target that this node
// has made there.
func sharedByAll(ctx context.Context, m *member.Member, dir string) error {
	others := map[string]uint64{}
	m.DB.View(func(s *pb.State) {
		for id, n := range s.Nodes {
			if n.State == pb.NodeState_NODE_STATE_UP && id != m.ID.NodeID {
				others[n.Name] = id
			}
		}
	})
	for _, name := range slices.Sorted(maps.Keys(others)) {
		node, done, err := m.RemoteTo(others[name])
		if err == nil {
			_, err = node.BackupReach(ctx, connect.NewRequest(&apipb.BackupReachRequest{Directory: dir}))
			done()
		}
		if said := new(connect.Error); errors.As(err, &said) {
			err = errors.New(said.Message())
		}
		if err != nil {
			return refused("%s does not have the same %s as %s (%w): mount it at that path on every node, and repeat the command", name, dir, m.ID.NodeName, err)
		}
	}
	return nil
}

// BackupReach implements the service.
func (h *Handlers) BackupReach(ctx context.Context, r *connect.Request[apipb.BackupReachRequest]) (*connect.Response[apipb.BackupReachResponse], error) {
	if _, _, err := store.New(store.Options{Dir: r.Msg.Directory}).Space(ctx); err != nil {
		return nil, coded(err)
	}
	return connect.NewResponse(&apipb.BackupReachResponse{}), nil
}

// BackupTargetSet implements the service.
func (h *Handlers) BackupTargetSet(ctx context.Context, r *connect.Request[apipb.BackupTargetSetRequest]) (*connect.Response[apipb.BackupTargetInfo], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	if set := r.Msg.Settings; set != nil && access.CallerOf(ctx).Role != access.Root && (len(set.EncryptTo) > 0 || set.HoldMs != nil || set.AppendOnly != nil) {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf(
			"only root on a node can change the keys of a target and what protects its points: run `clusterctl backup target set` there. From here, you can set --bandwidth and --at-once"))
	}
	t, err := targetNamed(m, r.Msg.Name)
	if err != nil {
		return nil, err
	}
	if err := change(t, r.Msg.Settings); err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_BackupTargetSet{BackupTargetSet: &pb.BackupTargetSet{Target: t}}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(described(ctx, t)), nil
}

// BackupTargetRemove implements the service.
func (h *Handlers) BackupTargetRemove(ctx context.Context, r *connect.Request[apipb.BackupTargetRemoveRequest]) (*connect.Response[apipb.BackupTargetRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_BackupTargetRemove{BackupTargetRemove: &pb.BackupTargetRemove{Name: r.Msg.Name}}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.BackupTargetRemoveResponse{}), nil
}
