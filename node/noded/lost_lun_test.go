package noded

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/csv"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// noUnit returns a target's error for a LUN that does not exist.
func noUnit(op disk.Op) error {
	if op.Done {
		return nil
	}
	return disk.ErrNoUnit
}

func (n *testNode) volume1() *keeperpb.VolumeStatus {
	for _, v := range n.fetchStatus().Volumes {
		if v.Name == "Volume1" {
			return v
		}
	}
	return &keeperpb.VolumeStatus{}
}

// TestLUNThatIsGoneIsALostPath checks that an idle node notices and reports that its LUN no longer exists,
// and continues when the LUN is back. Meanwhile the node can stop, and reports the volumes with writes
// possibly in flight.
func TestLUNThatIsGoneIsALostPath(t *testing.T) {
	r := newRig(t)
	a := r.start(1, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	a.onLUN(noUnit)
	wait.For(t, "the path is lost", func() bool {
		v := a.volume1()
		return v.State == csv.Paused.String() && v.Reason == string(csv.ReasonPathLost) && v.Fault == string(csv.ReasonNoLUN)
	})
	a.onLUN(func(disk.Op) error { return nil })
	wait.For(t, "it is back", func() bool { return a.volume1().State == csv.Direct.String() && a.volume1().Fault == "" })

	a.onLUN(noUnit)
	wait.For(t, "the path is lost", func() bool { return a.volume1().Fault != "" })
	res, err := a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{Partly: true}))
	must(t, err)
	if s := a.fetchStatus(); s.State != string(released) || len(s.Volumes) != 0 {
		t.Fatalf("status after Release = %v, want released and no volumes", s)
	}
	if unsettled := res.Msg.Unsettled; len(unsettled) > 0 && !slices.Equal(unsettled, []string{"Volume1"}) {
		t.Fatalf("Release left %v unsettled, want at most Volume1", unsettled)
	}
	// The cluster abandons the volume, so the node no longer has to settle it.
	_, err = a.api.Detach(background, connect.NewRequest(&keeperpb.DetachRequest{Volume: "Volume1", Forget: true}))
	must(t, err)
	_, err = a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
}

// TestNameOfALostVolumeIsUsedAgain checks that unsettled writes to an abandoned volume are remembered while
// the cluster may still use it, and do not affect another volume with the same name.
func TestNameOfALostVolumeIsUsedAgain(t *testing.T) {
	r := newRig(t)
	var gone atomic.Bool
	r.adjust = func(o *Options) {
		open := o.OpenLUN
		o.OpenLUN = func(ctx context.Context, l *keeperpb.Lun, purpose string) (disk.LUN, error) {
			if gone.Load() && l.Url == r.at().Url {
				return nil, disk.ErrNoUnit
			}
			return open(ctx, l, purpose)
		}
	}
	a := r.start(1, 1)
	r.format(a)
	r.attach(a, 0x101, a, 1)
	gone.Store(true)
	a.onLUN(noUnit)
	for range 2 { // clusterd retries if it could not report the result
		_, err := a.api.Detach(background, connect.NewRequest(&keeperpb.DetachRequest{Volume: "Volume1", Abandon: true}))
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
			t.Fatalf("Detach with Abandon = %v, want nil or NotFound", err)
		}
	}
	_, err := a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Id: r.lun.Info().ID, Lun: r.at(), Key: 0x101, Epoch: 1,
		Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{a.addr()}},
	}))
	if err == nil || !strings.Contains(err.Error(), errUnclean.Error()) {
		t.Fatalf("error = %v, want an unclean release: the writes in progress were forgotten", err)
	}

	const id = "naa.6000000000000002"
	r.lun = disk.NewMemory(256<<20, 512)
	r.lun.SetInfo(func(i *disk.Info) { i.ID = id })
	a.onLUN(func(disk.Op) error { return nil })
	other := &keeperpb.Lun{Url: "memory:other"}
	_, err = a.api.Format(background, connect.NewRequest(&keeperpb.FormatRequest{Lun: other, Volume: "Volume1", ClusterId: "cluster1"}))
	must(t, err)
	_, err = a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
		Volume: "Volume1", Id: id, Lun: other, Key: 0x101, Epoch: 1, Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{a.addr()}},
	}))
	must(t, err)
	r.coordinate(a, 1)
}

// TestUnresponsiveLUNBlocksNoOtherVolume checks that an unresponsive LUN prevents neither attaching another
// volume nor stopping the node.
func TestUnresponsiveLUNBlocksNoOtherVolume(t *testing.T) {
	r := newRig(t)
	asked := make(chan struct{}, 1)
	r.adjust = func(o *Options) {
		open := o.OpenLUN
		o.OpenLUN = func(ctx context.Context, l *keeperpb.Lun, purpose string) (disk.LUN, error) {
			if l.Url != "memory:silent" {
				return open(ctx, l, purpose)
			}
			asked <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	a := r.start(1, 1)
	r.format(a)
	ended := make(chan error, 1)
	go func() {
		_, err := a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{
			Volume: "Volume2", Lun: &keeperpb.Lun{Url: "memory:silent"}, Key: 0x101, Epoch: 1,
			Coordinator: &keeperpb.Coordinator{NodeId: 1, Addrs: []string{a.addr()}},
		}))
		ended <- err
	}()
	<-asked
	r.attach(a, 0x101, a, 1)
	r.coordinate(a, 1)
	_, err := a.api.Release(background, connect.NewRequest(&keeperpb.ReleaseRequest{}))
	must(t, err)
	if err := <-ended; err == nil {
		t.Fatal("the volume on a silent target was attached")
	}
}
