package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/replica"
	"quorate/internal/hold"
	"quorate/internal/mutant"
)

const (
	// retryAfter is how long the next attempt waits if work could not be ended.
	retryAfter = time.Second
	// proposeAgainAfter is how long a step whose result is not known waits until it is proposed again.
	proposeAgainAfter = 100 * time.Millisecond
	// measureEvery is how often the space of a machine's checkpoints is measured.
	measureEvery = time.Minute
)

// Worker works on the checkpoints of the machines that its node owns.
type Worker struct {
	Node    Node
	DB      *replica.Database
	Clock   Clock
	Folders Folders

	mu      sync.Mutex
	merging map[string][2]int64 // by machine: bytes done, and total
}

// Merging returns how far the merge of a machine is, in bytes; zero if there is none on this node.
func (w *Worker) Merging(group string) (done, total int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.merging[group][0], w.merging[group][1]
}

func (w *Worker) setMerging(group string, done, total int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.merging == nil {
		w.merging = map[string][2]int64{}
	}
	if w.merging[group] = [2]int64{done, total}; total == 0 {
		delete(w.merging, group)
	}
}

// local returns a copy of a group as this node's replica has it, or nil.
func (w *Worker) local(group string) (g *pb.Group) {
	w.DB.View(func(s *pb.State) {
		if have := s.Groups[group]; have != nil {
			g = proto.CloneOf(have)
		}
	})
	return g
}

// Adopt makes the database take over the checkpoints in a machine's folder, if those are newer. It
// returns the index of the folder. Any node can call it.
func (w *Worker) Adopt(ctx context.Context, group, folder string) (*pb.Checkpoints, error) {
	index, err := w.Folders.Index(ctx, folder)
	if err != nil || index.GetRevision() <= w.local(group).GetCheckpoints().GetRevision() {
		return index, err
	}
	_, err = w.Node.Propose(ctx, &pb.Command{Kind: &pb.Command_CheckpointsAdopt{CheckpointsAdopt: &pb.CheckpointsAdopt{Group: group, Checkpoints: index}}})
	return index, err
}

// Settle makes the database and the folder of a machine agree. The owner calls it after it has committed
// that the machine starts, or that it works on its checkpoints: so its replica has the present layers.
func (w *Worker) Settle(ctx context.Context, group, folder string) error {
	index, err := w.Adopt(ctx, group, folder)
	if err != nil {
		return fmt.Errorf("read its checkpoints: %w", err)
	}
	cp := w.local(group).GetCheckpoints()
	if cp.GetRevision() <= index.GetRevision() {
		return nil
	}
	if err := w.Folders.WriteIndex(ctx, folder, cp, cp.Reverted != index.GetReverted()); err != nil {
		return fmt.Errorf("write the list of its checkpoints: %w", err)
	}
	return nil
}

// Watch implements the action.
func (w *Worker) Watch(ctx context.Context, act cluster.WatchCheckpoints) error {
	used, err := w.Folders.Used(ctx, w.Node.HomeOf(act.Group))
	if g := w.local(act.Group); err == nil && g != nil {
		for _, cmd := range cluster.CheckpointWarnings(g, used, w.Clock.WallMS()) {
			_, perr := w.Node.Propose(ctx, cmd)
			err = errors.Join(err, perr)
		}
	}
	return errors.Join(err, w.Clock.Wait(ctx, measureEvery, nil, nil))
}

// work is one piece of work on a machine's checkpoints.
type work struct {
	*Worker
	id      uint64
	g       *pb.Group // as it was last read
	folder  string
	process Process // nil: the machine is off
	// settled is the revision that the folder has.
	settled uint64
}

// Tend implements the action.
func (w *Worker) Tend(ctx context.Context, act cluster.TendCheckpoints) error {
	res, err := w.Node.Propose(ctx, &pb.Command{Kind: &pb.Command_CheckpointsBegin{CheckpointsBegin: &pb.CheckpointsBegin{Group: act.Group, Epoch: act.Epoch}}})
	if err != nil {
		return err
	}
	// From here on the machine neither starts nor moves.
	k := &work{Worker: w, id: res.Number, g: &pb.Group{Name: act.Group}, folder: w.Node.HomeOf(act.Group), process: w.Folders.Process(act.Group)}
	end := &pb.CheckpointsEnd{Group: act.Group, Epoch: act.Epoch, Work: k.id}
	var fault error
	unfollowed := k.follow(ctx) // its error comes again below, if it lasts
	if end.Request = k.g.Checkpoints.GetRequest().GetId(); unfollowed == nil {
		fault = k.next(ctx)
	}
	// Whatever came of it, the process must use what is committed before it continues.
	if err := k.follow(ctx); err != nil {
		if k.process != nil && !k.process.Gone() && !errors.Is(err, errUnchanged) {
			return errors.Join(fault, err, w.Clock.Wait(ctx, retryAfter, nil, nil))
		}
		fault = cmp.Or(fault, err)
	} else if err := w.Folders.Sweep(ctx, k.g, k.folder); err != nil && fault == nil {
		fault, end.Request = fmt.Errorf("remove files that are not needed any more: %w", err), 0
	}
	switch {
	case errors.Is(fault, errYields):
		fault = nil
	case fault != nil && k.process != nil && k.process.Gone():
		fault = errStopped // instead of what its monitor has said
	}
	if end.Settled = k.settled; fault == nil {
		end.Request = 0
	} else {
		end.Fault = fault.Error()
	}
	_, err = w.Node.Propose(ctx, &pb.Command{Kind: &pb.Command_CheckpointsEnd{CheckpointsEnd: end}})
	return errors.Join(fault, err)
}

var errStopped = errors.New("the machine was stopped meanwhile")

// errUnchanged marks an error after which the process, the folder and the database still agree on the
// layers, so that the work can end.
var errUnchanged = errors.New("the machine's disks are as they were")

// follow makes the folder, and then the process, use the layers that are committed, and lets the machine
// continue.
func (k *work) follow(ctx context.Context) error {
	g, err := k.Node.GroupNow(ctx, k.g.Name)
	if err != nil {
		return err
	}
	if g.Checkpoints.GetWork() != k.id {
		return fmt.Errorf("work %d on its checkpoints has ended", k.id)
	}
	k.g = g
	return k.apply(ctx)
}

// apply is follow for a replica that is known to have all steps of this work.
func (k *work) apply(ctx context.Context) error {
	unwritten := k.Settle(ctx, k.g.Name, k.folder)
	if g := k.local(k.g.Name); g.GetCheckpoints().GetWork() == k.id {
		k.g = g
	}
	cp := k.g.Checkpoints
	if unwritten == nil {
		k.settled = cp.Revision
	}
	if k.process == nil {
		return unwritten
	}
	// Without the index the machine continues all the same: the database has its layers, and a start
	// writes the index first.
	if err := k.process.Follow(ctx, cp); err != nil {
		return errors.Join(unwritten, err)
	}
	if err := k.process.Resume(ctx); err != nil {
		return errors.Join(unwritten, err)
	}
	if unwritten != nil {
		return unchanged{unwritten}
	}
	return nil
}

// unchanged is an error that is errUnchanged.
type unchanged struct{ error }

// Is implements the protocol of errors.Is.
func (unchanged) Is(target error) bool { return target == errUnchanged }

// next carries out the request, or else one merge.
func (k *work) next(ctx context.Context) error {
	if r := k.g.Checkpoints.Request; r != nil {
		return k.request(ctx, r)
	}
	if m, is := cluster.NextMerge(k.g.Checkpoints); is {
		return k.merge(ctx, m)
	}
	return nil
}

// commit proposes a step until the database has answered. Otherwise a step whose answer was lost could be
// committed after the process was made to follow the database without it.
func (k *work) commit(ctx context.Context, step *pb.CheckpointsStep) error {
	step.Group, step.Work = k.g.Name, k.id
	cmd := &pb.Command{Kind: &pb.Command_CheckpointsStep{CheckpointsStep: step}}
	_, err := k.Node.Propose(ctx, cmd)
	for err != nil && !replica.IsRefused(err) && k.Clock.Wait(ctx, proposeAgainAfter, nil, nil) == nil {
		_, err = k.Node.ProposeAgain(ctx, cmd)
	}
	return err
}

// request makes a checkpoint, or returns to one.
func (k *work) request(ctx context.Context, r *pb.CheckpointRequest) error {
	switch {
	case r.Revert != 0 && k.process != nil:
		return errYields // it is still being stopped
	case r.Memory && k.process == nil:
		return errors.New("the machine does not run any more")
	}
	disks, err := k.Folders.NewLayer(ctx, k.g, k.folder)
	if err != nil {
		return err
	}
	hold.At(ctx, "checkpoint", k.g.Name)
	if mutant.On("top is used before it is committed") && k.process != nil {
		early := proto.CloneOf(k.g.Checkpoints)
		early.List = append(early.List, &pb.Checkpoint{Id: r.Id, Parent: early.Current, Layer: early.Top})
		early.Current, early.Top = r.Id, r.Id
		_ = k.process.Follow(ctx, early)
	}
	err = k.commit(ctx, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_LayerMade{LayerMade: &pb.LayerMade{Request: r.Id, Disks: disks}}})
	if err != nil || r.Revert != 0 {
		return err
	}
	taken := &pb.CheckpointTaken{Id: r.Id}
	if r.Memory {
		taken.Memory, err = k.remember(ctx)
	} else {
		err = k.apply(ctx)
	}
	if err != nil {
		return err
	}
	return k.commit(ctx, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_Taken{Taken: taken}})
}

// remember switches the machine to its new layer, and saves its memory of that moment.
func (k *work) remember(ctx context.Context) (*pb.SavedState, error) {
	if err := k.Settle(ctx, k.g.Name, k.folder); err != nil {
		return nil, err
	}
	wanted, end := k.until(ctx, func(_ *pb.State, g *pb.Group) error {
		if g.Checkpoints.Request.GetId() != g.Checkpoints.Current {
			return errors.New("it was cancelled")
		}
		if g.Desire != pb.Desire_DESIRE_STARTED {
			return errors.New("the machine is to be stopped")
		}
		return nil
	})
	defer end()
	state, err := k.process.Remember(wanted, k.local(k.g.Name).GetCheckpoints())
	return state, because(wanted, err)
}

// errYields ends a merge for something more urgent. It is repeated later.
var errYields = errors.New("something else is to be done with the machine first")

func (k *work) merge(ctx context.Context, m cluster.Merge) error {
	cp, running := k.g.Checkpoints, k.process != nil
	wanted, end := k.until(ctx, func(s *pb.State, g *pb.Group) error {
		if cluster.MergeYields(s, g, running) {
			return errYields
		}
		return nil
	})
	defer end()
	defer k.setMerging(k.g.Name, 0, 0)
	progress := func(done, total int64) { k.setMerging(k.g.Name, done, total) }
	hold.At(wanted, "merge", k.g.Name)
	err := wanted.Err()
	if err == nil && running && m.Present {
		err = k.process.Merge(wanted, cp, m, progress)
	}
	if err == nil {
		err = k.Folders.Merge(wanted, k.folder, cp, m, running && m.Present, progress)
	}
	if err != nil {
		return because(wanted, err)
	}
	if err := k.commit(ctx, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_Merged{Merged: m.Checkpoint}}); err != nil {
		return err
	}
	return k.apply(ctx) // at once: the machine may be paused
}

// until returns a context that ends with the work, or with the first error of a look at the database.
func (k *work) until(ctx context.Context, over func(*pb.State, *pb.Group) error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	name := k.g.Name
	look := func() {
		k.DB.View(func(s *pb.State) {
			if g := s.Groups[name]; g.GetCheckpoints().GetWork() != k.id {
				cancel(errYields)
			} else if err := over(s, g); err != nil {
				cancel(err)
			}
		})
	}
	look()
	k.Clock.Go(func() {
		for ctx.Err() == nil {
			next := k.DB.Next()
			look()
			_ = k.Clock.Wait(ctx, time.Hour, next, nil)
		}
	})
	return ctx, func() { cancel(nil) }
}

// because is why a context has ended, if it has, instead of the error that followed from that.
func because(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
