package site

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/claim"
	"quorate/cluster/member"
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

// makeMachine creates a VM from a restore point. Its task can be cancelled until the disks are copied.
func (k *vmBuilder) makeMachine(ctx context.Context, p vm.FromPoint) error {
	write := p.Write
	p.Write = func(paths map[string]string) error {
		if err := write(paths); err != nil {
			return err
		}
		_, err := k.m.Claims.Commit(ctx)
		return err
	}
	_, err := p.Make()
	return err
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

// run makes a VM highly available if necessary, starts it if start is set, and sends the final update.
func (k *vmBuilder) run(ctx context.Context, done *apipb.ReplicaUpdate, volume string, start bool) error {
	name := done.Machine
	if !k.m.Known(name) {
		if _, err := k.machines.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: name, Volume: volume})); err != nil {
			return rpcerr.Refusedf("%s is on %s, but is not highly available: %s. Solve that, and run `clusterctl vm add %s`",
				name, volume, errorMessage(err), shell.Quote(name))
		}
	}
	if start {
		k.reportStep("Starting %s", name)
		if _, err := k.machines.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: true})); err != nil {
			return rpcerr.Refusedf("%s is in this cluster now, but has not started: %s", name, errorMessage(err))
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
