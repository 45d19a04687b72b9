package witness

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/quorum"
)

const cluster = "c1"

var timing = quorum.Timing{Window: 1200 * time.Millisecond, MaxGap: 600 * time.Millisecond}

// voter is a fake raft voter.
type voter struct {
	Hosted
	done    chan struct{}
	stopped atomic.Bool
}

func (v *voter) Done() <-chan struct{} { return v.done }
func (v *voter) Err() error            { return nil }
func (v *voter) Stop()                 { v.stopped.Store(true) }

type rig struct {
	t   *testing.T
	mem *disk.Memory
	// leader is the leader that all nodes see.
	leader atomic.Uint64
	// incarnation is the cluster incarnation for nodes started from now on.
	incarnation uint64
	// voter is the witness ID for nodes started from now on.
	voter  uint64
	voters chan *voter
	broken [3]atomic.Bool // a node whose writes and reads fail
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, mem: disk.NewMemory(128<<20, 512), voter: 1 << 32, voters: make(chan *voter, 10)}
	if err := Format(context.Background(), r.mem.Nexus("setup"), cluster, 0, false); err != nil {
		t.Fatal(err)
	}
	return r
}

var errCable = errors.New("cable cut")

func (r *rig) node(id uint64) *Host { return StartHost(r.options(id)) }

func (r *rig) options(id uint64) Options {
	name := string(rune('a' + id))
	return Options{
		ClusterID: cluster, Incarnation: r.incarnation, Voter: r.voter, Node: id, Every: 200 * time.Millisecond, Timing: timing,
		Log: zap.NewNop(),
		Open: func(context.Context) (Place, error) {
			return OnLUN(disk.NewFaulty(r.mem.Nexus(name), func(disk.Op) error {
				if r.broken[id].Load() {
					return errCable
				}
				return nil
			}), cluster), nil
		},
		Situation: func() quorum.Situation {
			return quorum.Situation{Self: id, Leader: r.leader.Load(), Wanted: true}
		},
		Start: func(h Hosted) (Instance, error) {
			v := &voter{Hosted: h, done: make(chan struct{})}
			r.voters <- v
			return v, nil
		},
	}
}

func TestLeaderHostsAndIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.leader.Store(1)
		h1, h2 := r.node(1), r.node(2)
		defer h1.Stop()
		defer h2.Stop()
		first := <-r.voters
		synctest.Wait() // the host reports that it is hosting only after the voter has started
		if first.Generation != 1 || h1.Status().State != "hosting" {
			t.Fatalf("generation = %d, status of node 1 = %+v; want 1 and hosting", first.Generation, h1.Status())
		}
		// Leadership moves, and the witness follows without a challenge.
		r.leader.Store(2)
		second := <-r.voters
		if second.Generation != 2 || second.Challenged || !first.stopped.Load() {
			t.Fatalf("after the leader changed, witness = %+v, first voter stopped = %v; want generation 2, unchallenged, and true",
				second.Hosted, first.stopped.Load())
		}
		if err := first.Confirm(context.Background()); err == nil {
			t.Fatal("Confirm of the previous host's voter succeeded, want an error")
		}
	})
}

// slowLUN takes a while for each write, and abandons it if the context ends, as an iSCSI session does.
type slowLUN struct{ disk.LUN }

func (l slowLUN) WriteAt(ctx context.Context, p []byte, off int64) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(50 * time.Millisecond):
		return l.LUN.WriteAt(ctx, p, off)
	}
}

// bubbleClock has locks that may be held during a slow write. synctest's clock does not advance while a goroutine waits for a sync.Mutex
// (package testing/synctest, "Blocking").
type bubbleClock struct{ realClock }

func (bubbleClock) NewLock() sync.Locker { return make(channelLock, 1) }

type channelLock chan struct{}

func (l channelLock) Lock()   { l <- struct{}{} }
func (l channelLock) Unlock() { <-l }

// TestStopDuringAWriteReleasesTheWitness stops the host at each phase of its heartbeat, and while its voter confirms a message.
func TestStopDuringAWriteReleasesTheWitness(t *testing.T) {
	for after := 10 * time.Millisecond; after < 400*time.Millisecond; after += 20 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			opt := r.options(1)
			opt.Clock = bubbleClock{}
			opt.Open = func(context.Context) (Place, error) { return OnLUN(slowLUN{r.mem.Nexus("slow")}, cluster), nil }
			h := StartHost(opt)
			v := <-r.voters
			running, cancel := context.WithTimeout(t.Context(), after)
			defer cancel()
			_ = v.Confirm(running) // a voter that stops discards the result
			<-running.Done()
			h.Stop()
			beat, _, err := readHead(t.Context(), OnLUN(r.mem.Nexus("reader"), cluster), cluster, 0)
			if err != nil || !beat.Released || beat.Generation != 1 {
				t.Errorf("heartbeat of a host that was stopped after %v = %+v, %v; want generation 1, released", after, beat, err)
			}
		})
	}
}

func TestSilentHostIsFencedAndCannotSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.leader.Store(1)
		h1 := r.node(1)
		defer h1.Stop()
		first := <-r.voters
		h2 := r.node(2)
		defer h2.Stop()
		time.Sleep(2 * time.Second)
		if len(r.voters) != 0 {
			t.Fatal("the witness was taken over from a healthy host")
		}
		r.broken[1].Store(true)
		cut := time.Now()
		r.leader.Store(0)
		second := <-r.voters
		if took := time.Since(cut); took < timing.Window-200*time.Millisecond || took > timing.Window+600*time.Millisecond {
			t.Fatalf("the takeover took %v, want about the window of %v", took, timing.Window)
		}
		if !second.Challenged || second.Generation != 2 {
			t.Fatalf("takeover = %+v, want a challenged takeover in generation 2", second.Hosted)
		}
		r.broken[1].Store(false)
		if err := first.Confirm(context.Background()); err == nil {
			t.Fatal("Confirm of the fenced host's voter succeeded, want an error")
		}
		if err := second.Confirm(context.Background()); err != nil {
			t.Fatal(err)
		}
	})
}

// TestForcedSideTakesTheWitnessFromALivingHost checks that the later incarnation takes the witness
// immediately, and that the earlier one never gets it back.
func TestForcedSideTakesTheWitnessFromALivingHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.leader.Store(1)
		h1 := r.node(1)
		defer h1.Stop()
		first := <-r.voters
		r.incarnation = 1
		h2 := r.node(2)
		second := <-r.voters
		if err := first.Confirm(context.Background()); err == nil {
			t.Fatal("Confirm of the previous voter succeeded, want an error")
		}
		if second.Challenged {
			t.Fatal("Challenged = true after a takeover from a running host, want false")
		}
		h2.Stop() // the LUN is free, but the earlier incarnation still may not take it
		time.Sleep(time.Minute)
		if st := h1.Status(); st.State != "unreachable" || !strings.Contains(st.Reason, "quorum was forced") || len(r.voters) != 0 {
			t.Fatalf("status of node 1 = %+v, want unreachable with \"quorum was forced\", and no new voter", st)
		}
	})
}

// TestEarlierWitnessNeverTakesThePlace checks that a node that does not know the LUN's newer voter leaves it
// alone even when it is free. Otherwise it would overwrite a log that quorum may depend on.
func TestEarlierWitnessNeverTakesThePlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		stale := r.node(1)
		first := <-r.voters
		r.voter++
		r.broken[1].Store(true) // disconnected at first, and reconnected later
		now := r.node(2)
		second := <-r.voters
		if second.Journal.Owner == first.Journal.Owner {
			t.Fatal("the earlier and the newer witness have the same journal owner")
		}
		now.Stop()
		r.broken[1].Store(false)
		time.Sleep(time.Minute)
		if st := stale.Status(); st.State != "unreachable" || !strings.Contains(st.Reason, "newer witness") || len(r.voters) != 0 {
			t.Fatalf("status of node 1 = %+v, want unreachable with \"newer witness\", and no new voter", st)
		}
		stale.Stop()
		// If quorum was forced on a replica that did not know the later witness, the host proceeds.
		r.voter, r.incarnation = 1<<32, 1
		forced := r.node(1)
		defer forced.Stop()
		if third := <-r.voters; third.Journal.Owner != first.Journal.Owner {
			t.Fatalf("voter after force = %+v, want log owner %s", third.Hosted, first.Journal.Owner)
		}
	})
}

// TestLogOfAnotherIncarnationIsLeft checks that if quorum is forced on two nodes whose witnesses have the
// same ID, the later one starts with its own log, wherever an earlier takeover was interrupted.
func TestLogOfAnotherIncarnationIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ctx := context.Background()
		begin := func(of uint64) {
			r.incarnation = of
			h := r.node(1)
			defer h.Stop()
			v := <-r.voters
			if _, _, err := journal.Open(ctx, v.Device, v.Journal); !errors.Is(err, journal.ErrForeign) {
				t.Fatalf("journal.Open in the new incarnation %d = %v, want ErrForeign", of, err)
			}
			if _, err := journal.Create(ctx, v.Device, v.Journal, []byte{byte(of)}); err != nil {
				t.Fatal(err)
			}
		}
		again := func(of uint64) {
			r.incarnation = of
			h := r.node(2)
			defer h.Stop()
			v := <-r.voters
			if _, kept, err := journal.Open(ctx, v.Device, v.Journal); err != nil || !bytes.Equal(kept.Snapshot, []byte{byte(of)}) {
				t.Fatalf("journal.Open in incarnation %d = %v, %v; want that incarnation's snapshot", of, kept, err)
			}
		}
		begin(1)
		again(1)
		// This holds for a takeover that was interrupted at any step before its first heartbeat.
		of, ended := uint64(1), false
		for writes := 0; !ended; writes++ {
			of++
			left := writes
			half := OnLUN(disk.NewFaulty(r.mem.Nexus("d"), func(op disk.Op) error {
				if op.Kind != disk.OpWrite || op.Done {
					return nil
				}
				if left--; left < 0 {
					return errCable
				}
				return nil
			}), cluster)
			o := Options{ClusterID: cluster, Incarnation: of, Voter: r.voter, Node: 4, Clock: realClock{}}
			seen, _, err := readHead(ctx, half, cluster, of)
			if err != nil {
				t.Fatal(err)
			}
			_, err = take(ctx, half, o, seen, quorum.Decision{Take: true})
			ended = err == nil
			begin(of)
			again(of)
		}
		if of < 5 {
			t.Fatalf("the takeover completed after %d writes, want at least 3", of-2)
		}
		// The same applies to a place that was formatted as the witness again, whatever it held before.
		if err := Format(ctx, r.mem.Nexus("setup"), cluster, of, false); err != nil {
			t.Fatal(err)
		}
		begin(of)
	})
}

// TestHangingHostWakes checks that a host that resumes after a hang cannot write, although its session is
// valid.
func TestHangingHostWakes(t *testing.T) {
	ctx := context.Background()
	r := newRig(t)
	opt := Options{ClusterID: cluster, Node: 1, Clock: realClock{}}
	hung, err := take(ctx, OnLUN(r.mem.Nexus("one"), cluster), opt, quorum.Beat{}, quorum.Decision{Challenged: true})
	if err != nil {
		t.Fatal(err)
	}
	opt.Node = 2
	lun2 := r.mem.Nexus("two")
	now, err := take(ctx, OnLUN(lun2, cluster), opt, hung.beat, quorum.Decision{Challenged: true})
	if err != nil {
		t.Fatal(err)
	}
	before := make([]byte, logOffset+blockSize)
	if err := lun2.ReadAt(ctx, before, 0); err != nil {
		t.Fatal(err)
	}
	for off := int64(0); off < int64(len(before)); off += 64 << 10 {
		if err := retryOnAttention(func() error { return hung.log.Device.WriteAt(ctx, make([]byte, blockSize), off) }); !errors.Is(err,
			disk.ErrConflict) {
			t.Fatalf("WriteAt of the resumed host at %d = %v, want ErrConflict", off, err)
		}
	}
	if err := hung.confirm(ctx, time.Second); err == nil {
		t.Fatal("confirm of the resumed host succeeded, want an error")
	}
	after := make([]byte, len(before))
	if err := lun2.ReadAt(ctx, after, 0); err != nil {
		t.Fatal(err)
	}
	if string(before) != string(after) {
		t.Fatal("the resumed host changed the LUN after the takeover")
	}
	if err := now.confirm(ctx, time.Second); err != nil {
		t.Fatal(err)
	}
}

func TestHostThatWroteSinceWasNotSilent(t *testing.T) {
	ctx := context.Background()
	r := newRig(t)
	first, err := take(ctx, OnLUN(r.mem.Nexus("one"), cluster), Options{ClusterID: cluster, Node: 1, Clock: realClock{}}, quorum.Beat{},
		quorum.Decision{})
	if err != nil {
		t.Fatal(err)
	}
	seen := first.beat
	if err := first.confirm(ctx, time.Second); err != nil {
		t.Fatal(err)
	}
	second, err := take(ctx, OnLUN(r.mem.Nexus("two"), cluster), Options{ClusterID: cluster, Node: 2, Clock: realClock{}}, seen,
		quorum.Decision{Challenged: true})
	if err != nil {
		t.Fatal(err)
	}
	if second.challenged {
		t.Fatal("the witness is considered silent, but its host wrote after the last poll")
	}
}

func TestForeignLUNIsRefused(t *testing.T) {
	ctx := context.Background()
	mem := disk.NewMemory(128<<20, 512)
	lun := mem.Nexus("n")
	if err := Format(ctx, lun, "other", 0, false); err != nil {
		t.Fatal(err)
	}
	if err := Format(ctx, lun, cluster, 0, false); !errors.Is(err, ErrForeign) {
		t.Fatalf("Format of another cluster's witness = %v, want ErrForeign", err)
	}
	if _, _, err := readHead(ctx, OnLUN(lun, cluster), cluster, 0); !errors.Is(err, ErrForeign) {
		t.Fatalf("readHead of another cluster's witness = %v, want ErrForeign", err)
	}
	if err := Format(ctx, lun, cluster, 0, true); err != nil {
		t.Fatal(err)
	}
	data := disk.NewMemory(128<<20, 512).Nexus("n")
	if err := data.WriteAt(ctx, []byte("someone's data"+string(make([]byte, 498))), 1024); err != nil {
		t.Fatal(err)
	}
	if err := Format(ctx, data, cluster, 0, false); !errors.Is(err, ErrForeign) {
		t.Fatalf("Format of a LUN with data = %v, want ErrForeign", err)
	}
}

// TestTakeoverAbortsWritesInFlight checks that every takeover resets the LUN, because earlier writes could land
// late and overwrite the new voter's.
func TestTakeoverAbortsWritesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.leader.Store(1)
		h := r.node(1)
		<-r.voters
		if r.mem.Resets() != 1 {
			t.Fatalf("taking a free LUN caused %d resets, want 1", r.mem.Resets())
		}
		r.broken[1].Store(true) // so that the host does not release the reservation
		h.Stop()
		r.broken[1].Store(false)
		h = r.node(1)
		defer h.Stop()
		if second := <-r.voters; second.Generation != 2 || r.mem.Resets() != 2 {
			t.Fatalf("after the host retook its own LUN, generation = %d with %d resets; want 2 and 2", second.Generation, r.mem.Resets())
		}
	})
}

// TestTakeoverIsRepeatedOverAnotherPath has a takeover fail after it has reserved the LUN. A kernel device then
// uses another path, without saying so.
func TestTakeoverIsRepeatedOverAnotherPath(t *testing.T) {
	mem, next := newRig(t).mem, quorum.Beat{Generation: 1, Host: 1}
	if _, err := OnLUN(mem.Nexus("sda"), cluster).Take(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	held, err := OnLUN(mem.Nexus("sdb"), cluster).Take(t.Context(), next)
	if err == nil {
		err = held.WriteHead(t.Context(), encodeBeat(next), beatOffset)
	}
	if err != nil {
		t.Errorf("takeover and heartbeat over the second path = %v, want success", err)
	}
}
