package site

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/claim"
	"quorate/cluster/internal/fill"
	"quorate/cluster/member"
	"quorate/internal/quantity"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/resources/vm"
)

// vmBuilder creates a VM from a restore point of its replica, and streams progress to the caller.
type vmBuilder struct {
	*Sites
	m       *member.Member
	replica *pb.Replica
	peer    *pb.Peer
	store   *store.Store
	// early is set if the VM runs before its disks are copied.
	early *apipb.EarlyStart

	mu   sync.Mutex
	out  *connect.ServerStream[apipb.ReplicaUpdate]
	said time.Time
}

func (h *Sites) making(ctx context.Context, machine string, out *connect.ServerStream[apipb.ReplicaUpdate]) (k *vmBuilder, err error) {
	k = &vmBuilder{Sites: h, out: out}
	if k.m, err = h.current(ctx); err != nil {
		return nil, err
	}
	if k.replica, k.peer, err = replicaOf(k.m, machine); err != nil {
		return nil, err
	}
	k.store, err = storeOf(ctx, k.m, k.peer)
	return k, err
}

// reportStep reports the current step to the caller. A disconnect cancels the context.
func (k *vmBuilder) reportStep(format string, a ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	_ = k.out.Send(&apipb.ReplicaUpdate{Step: fmt.Sprintf(format, a...)})
}

func (k *vmBuilder) progress(p protection.Progress) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.said) >= agent.ProgressInterval {
		k.said = time.Now()
		_ = k.out.Send(&apipb.ReplicaUpdate{Copied: p.Done, Total: p.Total})
	}
}

// point returns the restore point with an ID, or the newest if id is empty.
func (k *vmBuilder) point(ctx context.Context, id string) (protection.Point, error) {
	name := k.replica.Machine
	points, err := k.store.List(ctx, name)
	switch i := slices.IndexFunc(points, func(p protection.Point) bool { return strings.EqualFold(p.ID, strings.TrimSpace(id)) }); {
	case i >= 0:
		return points[i], nil
	case len(points) == 0 && err != nil:
		return protection.Point{}, err
	case len(points) == 0:
		return protection.Point{}, rpcerr.Refusedf("no restore point of %s has arrived from %s yet: see `clusterctl replica list`",
			name, k.peer.Name)
	case id != "":
		return protection.Point{}, rpcerr.NotFoundf("%s has no restore point %q: see `clusterctl replica points %s`", name, id, shell.Quote(name))
	}
	return points[len(points)-1], nil
}

// fromPoint describes the VM that restoring a restore point to a directory would create.
func (k *vmBuilder) fromPoint(ctx context.Context, point protection.Point, folder string) (vm.FromPoint, error) {
	progress := func(p protection.Progress) {
		claim.Progress(ctx, p.Done, p.Total)
		k.progress(p)
	}
	which := store.Reading{Machine: point.Machine, ID: point.ID, Pace: store.Pace{Progress: progress}}
	files, err := k.store.Files(ctx, store.Reading{Machine: point.Machine, ID: point.ID})
	p := vm.FromPoint{
		Folder: folder, Files: files, Sizes: map[string]int64{},
		Write: func(paths map[string]string) error {
			k.reportStep("Copying the restore point %s of %s", point.ID, point.Time.UTC().Format("2006-01-02 15:04:05 MST"))
			return k.store.Restore(ctx, which, paths)
		},
	}
	for _, d := range point.Disks {
		p.Sizes[d.Name] = d.Size
	}
	return p, err
}

// startEarly has the VM run before its disks are copied. With an older database they are copied first, which has no bandwidth limit.
func (k *vmBuilder) startEarly(how *apipb.EarlyStart) error {
	if how == nil {
		return nil
	}
	err := fill.Check(k.m.DB, how.Bandwidth)
	if err == nil {
		k.early = how
	} else if how.Bandwidth == 0 {
		return nil
	}
	return err
}

// makeMachine creates a VM from a restore point. Its task can be cancelled until the disks are copied or staged.
func (k *vmBuilder) makeMachine(ctx context.Context, p vm.FromPoint, point protection.Point) error {
	commit := func() error {
		_, err := k.m.Claims.Commit(ctx)
		return err
	}
	if k.early != nil {
		return k.stageMachine(ctx, p, point, commit)
	}
	write := p.Write
	p.Write = func(paths map[string]string) error {
		if err := write(paths); err != nil {
			return err
		}
		return commit()
	}
	_, err := p.Make()
	return err
}

func (k *vmBuilder) stageMachine(ctx context.Context, p vm.FromPoint, point protection.Point, commit func() error) error {
	name, volume := filepath.Base(p.Folder), filepath.Base(filepath.Dir(p.Folder))
	need, err := k.store.DataSize(ctx, store.Reading{Machine: point.Machine, ID: point.ID})
	if err != nil {
		return err
	}
	if free, err := k.m.Bin(volume).AvailableFor(need); err != nil {
		return err
	} else if free < need {
		return rpcerr.Refusedf("the restore point has %s of data, and %s has %s free, so nothing was changed: free some space",
			quantity.Text(need), volume, quantity.Text(free))
	}
	source := &pb.FillSource{Peer: k.peer.Name, Directory: point.Machine, Point: point.ID}
	p = fill.Stage(ctx, k.m.DB, p, source, k.early.Bandwidth, commit)
	if _, err = p.Make(); err == nil && k.m.Known(name) { // under the claim, so that no other operation takes the disks for complete
		_, err = k.m.Checkpoints.Adopt(context.WithoutCancel(ctx), name, p.Folder)
	}
	return err
}

// awaitCopy streams the progress of the copy of a running VM's disks.
func (k *vmBuilder) awaitCopy(ctx context.Context, name string) error {
	k.reportStep("%s runs. Its disks are being copied, which continues without this command", name)
	if k.early.NoWait {
		return nil
	}
	return fill.Await(ctx, k.m.DB, name, func(p *pb.FillProgress) {
		if p.Fault != "" {
			k.reportStep("The copy waits: %s", p.Fault)
		}
		k.progress(protection.Progress{Done: p.Done, Total: p.Total})
	})
}

// patch updates raw files restored from one restore point to a later one with the same disks.
func (k *vmBuilder) patch(ctx context.Context, from, to protection.Point, paths map[string]string) error {
	o, err := k.store.Open(ctx, store.Reading{Machine: to.Machine, ID: to.ID}, from.ID)
	if err != nil {
		return err
	}
	defer o.Close()
	buf := make([]byte, 16*protection.BlockSize)
	for _, img := range o.Images {
		if paths[img.Disk] == "" {
			continue
		}
		f, err := os.OpenFile(paths[img.Disk], os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		for _, e := range img.Changed[from.ID] {
			for at, end := e.Offset, min(e.End(), img.Size); at < end && err == nil; at += int64(len(buf)) {
				part := buf[:min(int64(len(buf)), end-at)]
				if _, err = img.Content.ReadAt(part, at); err == nil {
					_, err = f.WriteAt(part, at)
				}
				err = errors.Join(err, ctx.Err())
			}
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// withRPCCode adds an RPC code to an error from a VM's directory.
func withRPCCode(err error) error {
	if errors.Is(err, vm.ErrExists) || errors.Is(err, vm.ErrSpec) || errors.Is(err, vm.ErrLocked) {
		return rpcerr.Refusedf("%w", err)
	}
	return err
}

// run makes a VM highly available if necessary, starts it if start is set, and sends the final update. If the caller disconnects,
// only the wait for the copy of the disks ends.
func (k *vmBuilder) run(caller context.Context, done *apipb.ReplicaUpdate, volume string, start bool) error {
	name, ctx := done.Machine, context.WithoutCancel(caller)
	if !k.m.Known(name) {
		if _, err := k.machines.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: name, Volume: volume})); err != nil {
			return rpcerr.Refusedf("%s is on %s, but is not highly available: %s. Solve that, and run `clusterctl vm add %s`",
				name, volume, errorMessage(err), shell.Quote(name))
		}
	}
	if k.early != nil { // otherwise the start would find out, and wait for the disks to be served
		if _, err := k.m.Checkpoints.Adopt(ctx, name, k.m.HomeOf(name)); err != nil {
			return err
		}
	}
	if start {
		k.reportStep("Starting %s", name)
		if _, err := k.machines.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: true})); err != nil {
			return rpcerr.Refusedf("%s is in this cluster now, but has not started: %s", name, errorMessage(err))
		}
	}
	if start && k.early != nil {
		if err := k.awaitCopy(caller, name); err != nil {
			return err
		}
	}
	var err error
	if done.Group, err = k.m.GroupInfo(name); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	done.Done = true
	return k.out.Send(done)
}
