package relocate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/treecopy"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/claim"
	"quorate/node/member"
)

// The states of an item.
const (
	waiting = "waiting"
	moving  = "moving"
	moved   = "moved"
	stays   = "stays"
)

// item is something on the volume that moves as a whole.
type item struct {
	kind, name string
	bytes      int64
	// move calls progress with the bytes that it has copied so far.
	move func(ctx context.Context, progress func(done int64)) error
	// obstacle is why the item stays.
	obstacle message.Text

	state     string
	attempted bool
	reported  bool
}

// Drain moves items from one volume to another, one after the other, as one task.
type Drain struct {
	m         *member.Member
	from, to  string
	bandwidth uint64
	// survey returns what is to be moved now.
	survey func(context.Context) ([]*item, error)
	// detail follows "the drain of". whole is false if only a peer's replicas move.
	detail message.Text
	whole  bool

	mu       sync.Mutex
	task     uint64
	items    []*item
	inFlight int64 // the copied bytes of the item that is moving
}

// Volume returns the drain of a whole volume, or why there can be none.
func Volume(m *member.Member, r *apipb.CsvDrainRequest) (*Drain, error) {
	if r.Volume == r.To && r.To != "" {
		return nil, rpcerr.Invalid(catalog.DrainToItself.Err(r.Volume))
	}
	d := &Drain{
		m: m, from: r.Volume, to: r.To, bandwidth: r.Bandwidth,
		detail: catalog.TaskVolumeTo.With(r.Volume, r.To), whole: true,
	}
	d.survey = d.surveyVolume
	return d, checkUsable(m, r.Volume, r.To)
}

// Update returns the progress, with the items that have changed since the last call. The last update has all items.
func (d *Drain) Update(last bool) *apipb.VolumeDrainUpdate {
	d.mu.Lock()
	defer d.mu.Unlock()
	u := &apipb.VolumeDrainUpdate{From: d.from, To: d.to, Task: d.task, Done: last}
	u.Copied, u.Total = d.progressLocked()
	for _, it := range d.items {
		if last || !it.reported {
			info := &apipb.VolumeDrainItem{Kind: it.kind, Name: it.name, Bytes: it.bytes, State: it.state}
			info.Reason, info.CodedReason = messagepb.Split(it.obstacle)
			u.Items = append(u.Items, info)
		}
		it.reported = true
	}
	return u
}

func (d *Drain) progressLocked() (done, total int64) {
	for _, it := range d.items {
		if it.state != stays {
			total += it.bytes
		}
		if it.state == moved {
			done += it.bytes
		}
	}
	return done + d.inFlight, total
}

// Check finds what is to be moved, and returns an error if the target lacks the space. It changes nothing.
func (d *Drain) Check(ctx context.Context) error {
	found, err := agent.Awaited(ctx, func() ([]*item, error) { return d.survey(ctx) })
	if err != nil {
		return err
	}
	d.merge(found)
	return d.checkSpace(ctx)
}

// merge replaces the items that have not moved by those of a new survey. An item that has failed keeps its reason.
func (d *Drain) merge(found []*item) {
	d.mu.Lock()
	defer d.mu.Unlock()
	earlier := d.items
	isSame := func(a *item) func(*item) bool {
		return func(b *item) bool { return a.kind == b.kind && a.name == b.name }
	}
	d.items = slices.DeleteFunc(slices.Clone(earlier), func(it *item) bool { return it.state != moved })
	for _, it := range found {
		it.state = waiting
		if !it.obstacle.IsZero() {
			it.state = stays
		}
		if i := slices.IndexFunc(earlier, isSame(it)); i >= 0 && earlier[i].state == stays && earlier[i].attempted {
			it = earlier[i]
		} else if i >= 0 {
			it.reported = earlier[i].reported && earlier[i].state == it.state
		}
		d.items = append(d.items, it)
	}
}

// checkSpace does not count the target's trash as free, and leaves the reserve below which that trash would be emptied.
func (d *Drain) checkSpace(ctx context.Context) error {
	var need int64
	hasTrash := false
	for _, it := range d.waitingItems() {
		need += it.bytes
		hasTrash = hasTrash || it.kind == kindTrash
	}
	if need == 0 {
		return nil
	}
	_, err := agent.Awaited(ctx, func() (struct{}, error) {
		bin := d.m.Agent.Bin(d.to)
		size, free, err := bin.Space()
		if entries, _ := bin.List(); hasTrash || len(entries) > 0 {
			d.m.DB.View(func(s *pb.State) { need += cluster.TrashReserve(s.Volumes[d.to], size) })
		}
		if err == nil && free < need {
			err = rpcerr.Refused(catalog.DrainLacksSpace.Err(d.to, free, need))
		}
		return struct{}{}, err
	})
	return err
}

func (d *Drain) waitingItems() []*item {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.items), func(it *item) bool { return it.state != waiting })
}

// Run moves all that can move. It returns an error if anything stays.
func (d *Drain) Run(ctx context.Context) error {
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_VOLUME_DRAIN}
	task.Detail, task.CodedDetail = messagepb.Split(d.detail)
	return d.m.Agent.Claims.RunAside(ctx, task, func(ctx context.Context) error {
		d.mu.Lock()
		d.task = claim.ID(ctx)
		d.mu.Unlock()
		if err := d.moveAll(ctx); err != nil {
			return err
		}
		return d.outcome(ctx)
	})
}

// moveAll repeats the survey, because the volume stays in use, and because one move can free another item.
func (d *Drain) moveAll(ctx context.Context) error {
	const maxPasses = 4
	for pass := 0; ; pass++ {
		if err := d.awaitOtherMoves(ctx); err != nil {
			return err
		}
		if err := d.Check(ctx); err != nil {
			return err
		}
		next := d.waitingItems()
		if len(next) == 0 || pass == maxPasses {
			return nil
		}
		for _, it := range next {
			d.moveItem(ctx, it)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
}

// awaitOtherMoves waits for the storage moves from and to the volume, such as one that an interrupted drain has begun.
func (d *Drain) awaitOtherMoves(ctx context.Context) error {
	for d.whole {
		next := d.m.DB.Next()
		var others []*item
		d.m.DB.View(func(s *pb.State) {
			for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
				mv := s.Groups[name].StorageMove
				if mv != nil && mv.Step != pb.StorageStep_STORAGE_STEP_ENDED && (mv.From == d.from || mv.To == d.from) {
					others = append(others, &item{kind: kindVM, name: name, state: moving})
				}
			}
		})
		if len(others) == 0 {
			break
		}
		d.mu.Lock()
		if !slices.ContainsFunc(d.items, func(it *item) bool { return it.state == moving }) {
			d.items = append(d.items, others...) // the caller sees what the drain waits for, until the next survey
		}
		d.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (d *Drain) moveItem(ctx context.Context, it *item) {
	update := func(change func()) {
		d.mu.Lock()
		change()
		done, total := d.progressLocked()
		d.mu.Unlock()
		claim.Progress(ctx, done, total)
	}
	update(func() { it.state, it.attempted, it.reported = moving, true, false })
	err := it.move(ctx, func(done int64) { update(func() { d.inFlight = min(done, it.bytes) }) })
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	update(func() {
		it.state, it.reported, d.inFlight = moved, false, 0
		if err != nil {
			it.state, it.obstacle = stays, textOf(err)
		}
	})
}

func textOf(err error) message.Text {
	if coded := new(connect.Error); errors.As(err, &coded) {
		return rpcerr.TextOf(coded)
	} else if err != nil {
		return message.OfError(err)
	}
	return message.Text{}
}

func (d *Drain) outcome(ctx context.Context) error {
	const maxNamed = 5
	var left []message.Text
	d.mu.Lock()
	for _, it := range d.items {
		if it.state == waiting {
			it.state, it.obstacle = stays, catalog.ArrivedDuringDrain.With()
		}
		if it.state == stays {
			left = append(left, catalog.WithCause.With(it.name, it.obstacle))
		}
	}
	d.mu.Unlock()
	if len(left) > 0 {
		return rpcerr.Refused(catalog.DrainIncomplete.Err(d.from, len(left), message.Join(left[:min(len(left), maxNamed)], "; ")))
	}
	if d.whole {
		d.m.NoteAs(ctx, d.from, catalog.VolumeDrained.With(d.from, d.to))
	}
	return nil
}

// pace returns the limit of the drain for a copy that reports to an item's progress.
func (d *Drain) pace(progress func(done int64)) treecopy.Pace {
	var done int64
	return treecopy.Pace{Bandwidth: int64(d.bandwidth), KeepTimes: true, Copied: func(n int64) {
		done += n
		progress(done)
	}}
}
