package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/resources/vm"
)

// mirror is QEMU's state of a storage move, which outlives clusterd.
type mirror struct {
	move uint64
	to   string
	held bool // the VM's writes are blocked
	// equal is the time at which both sides are in sync.
	equal time.Duration
}

// folder is a VM's directory on a volume.
type folder struct {
	move  uint64 // the storage move that created or left it
	whole bool   // it contains all of the VM's writes
}

var (
	errFolder = errors.New("the folder cannot be made or read")
	errMirror = errors.New("mirroring a disk failed")
)

// storageCheck verifies that a VM starts from a directory that contains all its writes, and that this
// directory is never removed. Forcing quorum may lose a storage move that other nodes committed.
type storageCheck struct {
	w       *world
	folders map[string]map[string]*folder // by VM and volume
	written map[string]int                // number of writes, by VM
	// accepted is the number of the last write that the LUN has accepted, by VM. It refuses those of a fenced node that wakes up.
	accepted map[string]int
}

// begins is called for each initial VM.
func (c *storageCheck) begins(group, volume string) {
	c.folders[group] = map[string]*folder{volume: {whole: true}}
}

// starts is called when a VM's process is created.
func (c *storageCheck) starts(m *machine) {
	if f := c.folders[m.group][m.volume]; (f == nil || !f.whole) && c.w.incarnation == 0 {
		c.w.fail("storage", "%s starts on %s from %s, which lacks some of its writes", m.group, m.n.name, m.volume)
	}
}

// wrote is called when a VM begins a write, and returns the number of that write.
func (c *storageCheck) wrote(m *machine) int {
	c.written[m.group]++
	for volume, f := range c.folders[m.group] {
		f.whole = volume == m.volume
	}
	return c.written[m.group]
}

// accept is called when the LUN has accepted a write.
func (c *storageCheck) accept(group string, number int) {
	c.accepted[group] = max(c.accepted[group], number)
}

// removed is called when a VM's directory is removed.
func (c *storageCheck) removed(n *node, group, volume string) {
	delete(c.folders[group], volume)
	for _, f := range c.folders[group] {
		if f.whole || c.w.incarnation > 0 {
			return
		}
	}
	c.w.fail("storage", "%s removes from %s the only directory with all writes of %s", n.name, volume, group)
}

// usable reports whether this node can access directories on a volume.
func (c *clusterd) usable(volume string) bool {
	d := c.n.noded
	if d == nil || d.p.frozen {
		return false
	}
	a := d.volumes[volume]
	return a != nil && !a.shut
}

// home is the destination directory of a storage move. It tracks whether it contains all of the VM's writes,
// and implements agent.Home.
type home struct {
	c        *clusterd
	from, to string // volumes
	group    string
	move     uint64
	runs     bool
	made     *folder
	written  int
}

func newHome(c *clusterd, from, to string, act cluster.MoveStorage, runs bool) *home {
	h := &home{c: c, move: act.Move, runs: runs}
	h.from, h.group = placeOf(from)
	h.to, _ = placeOf(to)
	return h
}

// pass waits for span, and fails if one of the volumes becomes unusable meanwhile.
func (c *clusterd) pass(ctx context.Context, span time.Duration, volumes ...string) error {
	for end := c.w.e.now + span; c.w.e.now < end; {
		c.w.e.sleep(100 * time.Millisecond)
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, v := range volumes {
			if !c.usable(v) {
				return errFolder
			}
		}
	}
	return nil
}

// Make implements agent.Home.
func (h *home) Make(ctx context.Context, _ bool) error {
	check := &h.c.w.checks.storage
	folders := check.folders[h.group]
	if !h.c.usable(h.from) || !h.c.usable(h.to) || folders[h.to] != nil { // the name is taken
		return errFolder
	}
	h.made, h.written = &folder{move: h.move}, check.written[h.group]
	folders[h.to] = h.made
	span := h.c.w.e.between(200*time.Millisecond, 8*time.Second)
	if h.runs {
		span /= 8
	}
	return h.c.pass(ctx, span, h.from, h.to)
}

// DataSize implements agent.Home.
func (*home) DataSize() (int64, error) { return 0, nil }

// CopySettings implements agent.Home.
func (*home) CopySettings() error { return nil }

// Settle implements agent.Home.
func (h *home) Settle() error {
	check := &h.c.w.checks.storage
	if f := check.folders[h.group][h.from]; f != nil {
		f.move = h.move
	}
	if !h.runs {
		h.made.whole = check.written[h.group] == h.written
	}
	return nil
}

// Mirrorable implements agent.Machine.
func (h *handle) Mirrorable(ctx context.Context) (vm.Settings, error) { return h.Now(ctx) }

// Mirror implements agent.Machine.
func (h *handle) Mirror(ctx context.Context, folder string, move uint64, _ int64) error {
	if err := h.answers(ctx); err != nil {
		return err
	}
	h.c.w.checks.backup.noCapture(h.m, "is mirrored")
	to, _ := placeOf(folder)
	h.m.mirror = &mirror{move: move, to: to, equal: h.c.w.e.now + h.c.w.e.between(200*time.Millisecond, 7*time.Second)}
	return nil
}

// Mirrored implements agent.Machine.
func (h *handle) Mirrored(ctx context.Context) (copied, total int64, equal bool, err error) {
	if err := h.answers(ctx); err != nil {
		return 0, 0, false, err
	}
	if m := h.m.mirror; m == nil || !h.c.usable(m.to) || !h.c.usable(h.m.volume) {
		return 0, 0, false, errMirror
	}
	return 0, 1, h.c.w.e.now >= h.m.mirror.equal, nil
}

// HoldMirror implements agent.Machine. It waits for the VM's pending writes and blocks new ones.
func (h *handle) HoldMirror(ctx context.Context) error {
	m := h.m
	mir := m.mirror
	if mir == nil || m.p.dead {
		return errMirror
	}
	h.c.w.checks.backup.noCapture(m, "is switched to its mirror")
	mir.held = true
	for end := h.c.w.e.now + 5*time.Second; m.busy || m.p.frozen; h.c.w.e.sleep(20 * time.Millisecond) {
		if m.p.dead || h.c.w.e.now > end || ctx.Err() != nil {
			return errMirror
		}
	}
	if m.p.dead || m.mirror != mir {
		return errMirror
	}
	if f := h.c.w.checks.storage.folders[m.group][mir.to]; f != nil {
		f.whole = true
	}
	return nil
}

// EndMirror implements agent.Machine.
func (h *handle) EndMirror(_ context.Context, move uint64, lives string) error {
	m := h.m
	if m.p.dead {
		return nil
	}
	if m.p.frozen {
		return errMirror
	}
	if m.mirror != nil {
		h.c.w.checks.backup.noCapture(m, "loses its mirror")
	}
	if volume, _ := placeOf(lives); lives != "" && m.volume != volume {
		if m.mirror == nil || !m.mirror.held || m.mirror.move != move {
			return vm.ErrSplit
		}
		m.volume = volume
		h.c.w.done.StorageMoves++
	}
	m.mirror = nil
	return nil
}

// storage starts or cancels a storage move of a VM.
func (a *admin) storage(c *clusterd, g string) {
	if mv := c.db.State().Groups[g].GetStorageMove(); mv.GetStep() == pb.StorageStep_STORAGE_STEP_COPYING && a.w.e.chance(3) {
		a.proposeAndLog(c, "gives up the move of "+g+" to "+mv.To, cluster.StorageFailed(g, mv.Id, message.Plain("the administrator gave it up")))
		return
	}
	to := a.w.volumes[a.w.e.rand.IntN(len(a.w.volumes))].name
	a.proposeAndLog(c, fmt.Sprintf("moves %s to %s", g, to),
		&pb.Command{Kind: &pb.Command_StorageMoveStart{StorageMoveStart: &pb.StorageMoveStart{Group: g, To: to}}})
}
