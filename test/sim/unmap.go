package sim

import (
	"context"
	"encoding/binary"
	"time"

	"connectrpc.com/connect"

	"quorate/csv"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

// unmapTheme has every volume return free space to a thin SAN all the time. The first volume's target executes
// an UNMAP regardless of reservations, as tgt does.
var unmapTheme = theme{"unmap", []chance{
	{"noded hangs", 12, ""},
	{"node hangs", 12, ""},
	{"writes linger", 6, ""},
	{"path to a LUN is lost", 4, ""},
	{"LUN aborts commands", 2, ""},
	{"target restarts", 3, ""},
	{"noded crashes", 3, ""},
	{"node is cut off", 3, ""},
	{"power fails", 3, ""},
}, []chance{{"read", 5, ""}, {"wish", 10, ""}, {"move a volume", 10, ""}}}

// claimOffset is where a volume stores its claim of free space, and freeOffset is that space.
const (
	claimOffset = 2 * blockSize
	freeOffset  = 3 * blockSize
)

func (w *world) unmaps() bool { return w.opt.Theme == unmapTheme.name }

// checksUnmap reports whether the target refuses an UNMAP from a node without a key.
func (l *lun) checksUnmap() bool { return l != l.w.volumes[0] }

// unmapCheck verifies that no UNMAP takes effect on space that a coordinator has made available since the
// UNMAP was issued.
type unmapCheck struct {
	released []bool // by the number of the claim
}

// claim returns the number of a new claim.
func (c *unmapCheck) claim() uint64 {
	c.released = append(c.released, false)
	return uint64(len(c.released) - 1)
}

var _ disk.Unmapper = (*nexus)(nil)

// UnmapLimits implements disk.Unmapper.
func (x *nexus) UnmapLimits(context.Context) (disk.UnmapLimits, error) {
	return disk.UnmapLimits{MaxBytes: blockSize, MaxRanges: 1, Granularity: blockSize}, nil
}

// Unmap implements disk.Unmapper. The sender may be suspended after it has passed the gate, and the target
// takes time like for a write.
func (x *nexus) Unmap(ctx context.Context, _ []disk.Range) error {
	l, w := x.l, x.l.w
	claim, session := x.claim, x.h.(disk.Sessioned).Session()
	w.e.sleep(w.e.between(0, 400*time.Millisecond))
	return x.await(ctx, func(on *login, done func(error)) {
		// Other commands of the session may have consumed the unit attentions of a fence, so only the end of
		// the session stops an UNMAP that the target does not check.
		if l.checksUnmap() || on.h.(disk.Sessioned).Session() != session {
			if err := on.h.WriteAt(on.bound(ctx), nil, freeOffset); err != nil {
				done(err)
				return
			}
		}
		f, incarnation := l.fly(x), l.incarnation
		w.e.after(w.landing(l), nil, func() {
			if l.incarnation != incarnation || f.dropped() {
				return
			}
			if w.checks.unmap.released[claim] {
				w.fail("unmap", "an UNMAP of %s took effect on space of %s that was given out again", x.n.name, l.name)
			}
			w.done.Unmaps++
			l.land(f)
			done(nil)
		})
	})
}

// returnSpace is one round of csv/coordinator's returnFreeSpace, for a volume with one free block.
func (a *attached) returnSpace() bool {
	if c := a.coord; c != nil && c.unmapRate > 0 && !a.unmapping && !a.shut {
		a.unmapping = true
		a.d.p.spawn(func() {
			defer func() { a.unmapping = false }()
			a.claimAndUnmap(c)
		})
	}
	return !a.shut
}

func (a *attached) claimAndUnmap(c *coordinator) {
	const limit = 5 * time.Second
	w, self := a.d.w, csv.NodeID(a.d.n.id)
	block := make([]byte, blockSize)
	// A command is not sent after the coordinator has stopped, also if it waited for another command.
	send := func(do func(context.Context) error) bool {
		return a.modify(limit, func(ctx context.Context) error {
			if a.coord != c {
				return disk.ErrFenced
			}
			return do(ctx)
		}) == nil
	}
	store := func(ctx context.Context) error { return a.g.WriteAt(ctx, block, claimOffset) }
	// No client gets the space before the release is stored, so a fenced coordinator gives out nothing.
	release := func(claim uint64) {
		clear(block)
		if send(store) {
			w.checks.unmap.released[claim] = true
		}
	}
	// This settles the node's abandoned commands first, so the claim that is read is final.
	if !send(func(ctx context.Context) error { return a.g.ReadAt(ctx, block, claimOffset) }) {
		return
	}
	sender := csv.UnmapSender{
		Node: csv.NodeID(binary.LittleEndian.Uint64(block)), Incarnation: binary.LittleEndian.Uint64(block[8:]), Fenceable: block[16] == 1,
	}
	if sender.Node != 0 {
		if !sender.UnmapEnded(self, w.incarnationOf(sender.Node, a.name)) {
			w.done.ClaimsWithheld++
			return
		}
		release(binary.LittleEndian.Uint64(block[24:]))
		return
	}
	a.x.claim = w.checks.unmap.claim()
	binary.LittleEndian.PutUint64(block[24:], a.x.claim)
	binary.LittleEndian.PutUint64(block, uint64(self))
	binary.LittleEndian.PutUint64(block[8:], a.incarnation)
	if c.unmapFenceable {
		block[16] = 1
	}
	if !send(store) || !send(a.g.Flush) {
		return
	}
	unmap := func(ctx context.Context) error {
		return a.g.Unmap(ctx, []disk.Range{{Offset: freeOffset, Length: blockSize}})
	}
	if send(unmap) {
		release(a.x.claim)
	}
}

// incarnationOf returns the incarnation with which a node has attached a volume, or 0.
func (w *world) incarnationOf(id csv.NodeID, volume string) uint64 {
	if n := w.node(uint64(id)); n != nil && n.noded != nil && n.noded.volumes[volume] != nil {
		return n.noded.volumes[volume].incarnation
	}
	return 0
}

// SetUnmap implements keeperpbconnect.KeeperServiceClient.
func (k keeperClient) SetUnmap(
	ctx context.Context, r *connect.Request[keeperpb.SetUnmapRequest],
) (*connect.Response[keeperpb.SetUnmapResponse], error) {
	return answerOf(&keeperpb.SetUnmapResponse{}, k.volume(ctx, r.Msg.Volume, func(a *attached) error {
		if a.coord == nil {
			return errRefused
		}
		a.coord.unmapRate, a.coord.unmapFenceable = r.Msg.Rate, r.Msg.Fenceable
		return nil
	}))
}
