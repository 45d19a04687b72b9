package backups

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/claim"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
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

// recordNewDamage is like recordIfDamaged for a read of single blocks or files, whose damage the store has not recorded. It skips a
// restore point that is known to be damaged, because each record asks for another full backup.
func (r reading) recordNewDamage(ctx context.Context, err error) error {
	isLatest := false
	r.m.DB.View(func(s *pb.State) {
		isLatest = s.Groups[r.Machine].GetBackups().GetLatest()[r.target.Name].GetId() == r.ID
	})
	if errors.Is(err, store.ErrDamaged) && (r.Damage == "" || isLatest) {
		r.recordCheck(ctx, err.Error())
		r.store.NoteDamage(ctx, r.reading(r.key), err)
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
	several := false
	m.DB.View(func(s *pb.State) {
		for _, name := range machines {
			named = cmp.Or(named, s.Groups[name].GetVolume())
		}
		several = len(s.Volumes) > 1
	})
	if named == "" && several {
		return "", rpcerr.Invalid(catalog.RestoreVolumeAmbiguous.Err())
	}
	return provisioner.VolumeFor(m, named)
}
