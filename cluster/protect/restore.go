package protect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/claim"
	"quorate/cluster/internal/fill"
	"quorate/cluster/member"
	"quorate/cluster/names"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// reading is a restore point that is being read, with progress streamed to the caller.
type reading struct {
	stored
	m     *member.Member
	store *store.Store
	key   string
	// out may be nil.
	out *connect.ServerStream[apipb.BackupUpdate]
	// rate is in bytes per second; 0: no limit.
	rate int64
}

func (r reading) send(u *apipb.BackupUpdate) error {
	if r.out == nil {
		return nil
	}
	return r.out.Send(u)
}

func (h *Handlers) read(
	ctx context.Context, c *apipb.BackupChoice, key string, out *connect.ServerStream[apipb.BackupUpdate],
) (reading, error) {
	m, err := h.current(ctx)
	if err != nil {
		return reading{}, err
	}
	return readOn(ctx, m, c, key, out)
}

func readOn(
	ctx context.Context, m *member.Member, c *apipb.BackupChoice, key string, out *connect.ServerStream[apipb.BackupUpdate],
) (reading, error) {
	p, err := findRestorePoint(ctx, m, c)
	if err != nil {
		return reading{}, err
	}
	st, err := open(ctx, m, p.target)
	return reading{stored: p, m: m, store: st, key: key, out: out}, err
}

// runPhase runs a phase that reads the restore point, and streams its progress. A slow caller does not slow the
// read. Detected damage is recorded.
func (r reading) runPhase(ctx context.Context, phase string, do func(*store.Store, store.Reading) error) error {
	var mu sync.Mutex
	var now protection.Progress
	over := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		for info := r.info(); ; {
			mu.Lock()
			up := &apipb.BackupUpdate{Phase: phase, Point: info, Read: now.Done, Total: now.Total}
			mu.Unlock()
			_ = r.send(up) // ctx ends if the caller has left
			select {
			case <-over:
				return
			case <-time.After(agent.ProgressInterval):
			}
		}
	})
	which := r.reading(r.key)
	which.Rate = r.rate
	which.Progress = func(p protection.Progress) {
		claim.Progress(ctx, p.Done, p.Total)
		mu.Lock()
		defer mu.Unlock()
		now = p
	}
	err := do(r.store, which)
	close(over)
	sender.Wait()
	return r.recordIfDamaged(ctx, err)
}

// recordIfDamaged records damage to the restore point if err reports any, and returns err.
func (r reading) recordIfDamaged(ctx context.Context, err error) error {
	if errors.Is(err, store.ErrDamaged) {
		r.recordCheck(ctx, err.Error())
	}
	return err
}

// recordCheck records the result of checking the restore point.
func (r reading) recordCheck(ctx context.Context, damage string) {
	record(ctx, r.m, &pb.Command{
		Kind: &pb.Command_BackupRead{BackupRead: &pb.BackupRead{Machine: r.Machine, Target: r.target.Name, Point: r.ID, Damage: damage}},
	})
}

// machine describes the VM that restoring the restore point to a directory would create.
func (r reading) machine(ctx context.Context, folder string) (vm.FromPoint, error) {
	files, err := r.store.Files(ctx, r.reading(r.key))
	p := vm.FromPoint{Folder: folder, Files: files, Sizes: map[string]int64{}, Write: func(paths map[string]string) error {
		return r.runPhase(ctx, "restoring", func(st *store.Store, which store.Reading) error { return st.Restore(ctx, which, paths) })
	}}
	for _, d := range r.Disks {
		p.Sizes[d.Name] = d.Size
	}
	return p, r.recordIfDamaged(ctx, err)
}

// volumeFor returns the volume for a restored VM: the named volume, else the volume of the first given VM
// that exists, else the only volume.
func volumeFor(m *member.Member, named string, machines ...string) (volume string, err error) {
	m.DB.View(func(s *pb.State) {
		for _, name := range machines {
			named = cmp.Or(named, s.Groups[name].GetVolume())
		}
		if named == "" && len(s.Volumes) > 1 {
			err = rpcerr.Invalidf("there are several volumes: name one with --to, from `clusterctl csv list`")
		} else if volume, err = member.VolumeFor(s, named); err == nil {
			err = agent.NotDirect(volume, s.Volumes[volume].Status[m.ID.NodeID].GetState())
		}
	})
	return volume, err
}

// Replaceable is CheckReplacement for a group without its database.
//
// Deprecated: use CheckReplacement, which also knows the claims on the machine, and names the task in the way.
func Replaceable(g *pb.Group, volume string) error {
	return CheckReplacement(context.Background(), &pb.State{Groups: map[string]*pb.Group{g.Name: g}}, g.Name, volume)
}

// CheckReplacement returns why the files of a VM cannot be replaced on a volume now. It accepts a name that the cluster does not have.
func CheckReplacement(ctx context.Context, s *pb.State, name, volume string) error {
	g := s.Groups[name]
	if g == nil {
		return nil
	}
	var conflict error
	if claim.ID(ctx) == 0 { // a claim has kept other operations away
		conflict = cluster.CheckOperation(s, name, pb.Operation_OPERATION_RESTORE)
	}
	switch {
	case g.Type != cluster.TypeVM:
		return rpcerr.Refusedf("%s is a group, not a VM: restore under another name with --as", g.Name)
	case conflict != nil:
		return rpcerr.Refusedf("%w", conflict)
	case g.Desire != pb.Desire_DESIRE_STOPPED || g.Status.GetState() != pb.GroupState_GROUP_STATE_OFFLINE:
		return rpcerr.Refusedf("%s is not off: stop it first with `clusterctl vm stop %s`, or restore under another name with --as",
			g.Name, shell.Quote(g.Name))
	case g.Saved != nil:
		return rpcerr.Refusedf("%s is saved, and its memory does not fit other disks: discard it with `clusterctl vm discard-state %s`",
			g.Name, shell.Quote(g.Name))
	case len(g.Checkpoints.GetList()) > 0 || g.Checkpoints.GetRequest() != nil || g.Checkpoints.GetWork() != 0 ||
		cluster.CheckpointsUnsettled(g):
		return rpcerr.Refusedf("%s has checkpoints, which do not fit other disks: delete them first (see `clusterctl checkpoint list %s`), "+
			"or restore under another name with --as", g.Name, shell.Quote(g.Name))
	case g.Volume != volume:
		return rpcerr.Refusedf("%s is on %s, and is replaced there: leave --to out, and move it afterwards with `clusterctl vm move-storage`",
			g.Name, g.Volume)
	}
	return nil
}

// planRestore decides where a VM is restored, and whether it replaces an existing VM.
func planRestore(ctx context.Context, r reading, req *apipb.BackupRestoreRequest) (*apipb.BackupUpdate, error) {
	m := r.m
	to := &apipb.BackupUpdate{Phase: "done", Done: true, Point: r.info(), Name: cmp.Or(names.Clean(req.NewName), r.Machine)}
	if err := vm.CheckName(to.Name); err != nil {
		return nil, rpcerr.Invalidf("%w", err)
	}
	s := m.DB.Clone()
	to.Name = m.MachineNamed(ctx, names.Among(slices.Collect(maps.Keys(s.Groups)), 0, to.Name))
	existingVolume, _ := m.Find(to.Name, "") // a volume that this node cannot search does not keep it from restoring to another
	var err error
	if to.Volume, err = volumeFor(m, cmp.Or(req.Volume, existingVolume), to.Name, r.Machine); err != nil {
		return nil, err
	}
	_, missing := os.Lstat(m.Folder(to.Volume, to.Name))
	g := s.Groups[to.Name]
	switch to.Replaces = g != nil || missing == nil; {
	case (to.Replaces || existingVolume != "") && !req.Replace:
		return nil, rpcerr.Refusedf("there is already a VM %s: restore beside it with --as NAME, or delete its current disks with --replace",
			to.Name)
	case g != nil:
		if assumesStop(req) { // s is a copy
			g.Desire, g.Status = pb.Desire_DESIRE_STOPPED, &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE, Epoch: g.Epoch}
		}
		return to, CheckReplacement(ctx, s, g.Name, to.Volume)
	case existingVolume != "" && existingVolume != to.Volume:
		return nil, rpcerr.Refusedf("%s is on %s, and is replaced there: leave --to out", to.Name, existingVolume)
	}
	return to, nil
}

func assumesStop(req *apipb.BackupRestoreRequest) bool { return req.Check && req.AfterStop }

// BackupRestore implements the service.
func (h *Handlers) BackupRestore(
	ctx context.Context, req *connect.Request[apipb.BackupRestoreRequest], out *connect.ServerStream[apipb.BackupUpdate],
) error {
	r, err := h.read(ctx, req.Msg.Point, req.Msg.Key, out)
	if err != nil {
		return err
	}
	if req.Msg.Disk != "" && (req.Msg.Disconnected || req.Msg.Network != "" || req.Msg.Place != nil) {
		return rpcerr.Invalidf("only the disk %s is restored: leave out --disconnected, --network and --on", req.Msg.Disk)
	}
	if req.Msg.Disk != "" {
		to, err := r.restoreDisk(ctx, req.Msg)
		if err != nil {
			return err
		}
		return out.Send(to)
	}
	if req.Msg.Replace && !assumesStop(req.Msg) { // without Replace, the name is simply taken
		if err := r.m.Claims.Refusal(ctx, pb.Operation_OPERATION_RESTORE, cmp.Or(names.Clean(req.Msg.NewName), r.Machine)); err != nil {
			return err
		}
	}
	to, err := planRestore(ctx, r, req.Msg)
	if err != nil {
		return err
	}
	if err := h.checkStart(r, req.Msg, to); err != nil {
		return err
	}
	restore := func(ctx context.Context) (err error) {
		to, err = h.restore(ctx, r, req)
		return err
	}
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_RESTORE, Machine: to.Name, Detail: "from the restore point " + r.ID}
	if req.Msg.Check {
		err = restore(ctx)
	} else if err = r.m.Claims.Run(ctx, task, restore); err == nil && req.Msg.Start != nil {
		err = h.startAndCopy(ctx, r, req.Msg, to)
	}
	if err != nil {
		return err
	}
	return out.Send(to)
}

// restore creates a VM from a restore point, or only checks that this is possible.
func (h *Handlers) restore(ctx context.Context, r reading, req *connect.Request[apipb.BackupRestoreRequest]) (*apipb.BackupUpdate, error) {
	to, err := planRestore(ctx, r, req.Msg)
	if err != nil {
		return nil, err
	}
	p, err := r.machine(ctx, r.m.Folder(to.Volume, to.Name))
	if err != nil {
		return nil, withRPCCode(err)
	}
	if p, err = r.connectAsAsked(p, req.Msg, to); err != nil {
		return nil, err
	}
	p.Replace, p.Keeps = to.Replaces, r.m.TakesDisks
	if p.Renew, err = needsNewIdentity(ctx, r, p, to.Name, req.Msg); err != nil {
		return nil, err
	}
	if p, err = r.withCurrentTags(ctx, p, to); err != nil {
		return nil, withRPCCode(err)
	}
	if err := cmp.Or(r.checkPlace(p, req.Msg, to), r.checkRestore(ctx, p, to)); err != nil {
		return nil, err
	}
	p.Discard = r.m.ReplaceVia(to.Volume, to.Name, &to.Trash)
	if req.Msg.Check {
		return to, nil
	}
	commit := func() error { return r.commitRestore(ctx, req.Msg, to) }
	if write := p.Write; req.Msg.Start == nil {
		p.Write = func(paths map[string]string) error {
			if err := write(paths); err != nil {
				return err
			}
			return commit()
		}
	} else {
		p = fill.Stage(ctx, r.m.DB, p, r.fillSource(), req.Msg.Start.Bandwidth, commit)
	}
	old := member.PlaceOf(p.Folder)
	if _, err := p.Make(); err != nil {
		return nil, withRPCCode(err)
	}
	if err := r.m.Replaced(ctx, old); err != nil {
		addWarning(to, fmt.Sprintf("the disks that the replaced VM had on other volumes are still there: %v", err))
	}
	to.Trash = r.m.KeptInTrash(to.Volume, to.Trash)
	record(ctx, r.m, note("backup-restored", to.Name, "%s was restored on %s from the restore point %s of %s in %s",
		to.Name, to.Volume, r.ID, r.Machine, r.target.Name))
	if !r.m.Known(to.Name) {
		add := &apipb.VmAddRequest{Name: to.Name, Volume: to.Volume, Place: req.Msg.Place}
		_, err := h.addMachine(context.WithoutCancel(ctx), connect.NewRequest(add))
		if said := new(connect.Error); errors.As(err, &said) {
			err = errors.New(said.Message())
		}
		if err != nil {
			addWarning(to, fmt.Sprintf("it is not highly available yet, until `clusterctl vm add %s` succeeds: %v", shell.Quote(to.Name), err))
		}
	}
	if req.Msg.Start != nil && r.m.Known(to.Name) { // under the claim, so that no other operation takes the disks for complete
		_, err = r.m.Checkpoints.Adopt(context.WithoutCancel(ctx), to.Name, p.Folder)
	}
	return to, err
}

// commitRestore begins the last step of a restore, which cannot be cancelled.
func (r reading) commitRestore(ctx context.Context, req *apipb.BackupRestoreRequest, to *apipb.BackupUpdate) error {
	if err := r.m.Barrier(ctx); err != nil {
		return err
	}
	// The copy is slow, and in a database without claims the VM may be saved or moved meanwhile.
	if now, err := planRestore(ctx, r, req); err != nil {
		return err
	} else if now.Volume != to.Volume {
		return rpcerr.Refusedf("%s was moved to %s during the restore, and is unchanged: repeat the command", to.Name, now.Volume)
	}
	_, err := r.m.Claims.Commit(ctx)
	return err
}
