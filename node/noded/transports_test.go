package noded

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/host/disk/iscsi"
	"quorate/host/disk/open"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/kit/wire"
	"quorate/test/lab/nvmevm"
	"quorate/test/lab/scsivm"
)

// TestOutagesOverISCSI runs on tgt, and in the suite lio on LIO.
func TestOutagesOverISCSI(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	r, _ := newTarget(t)
	portal, name, lun, err := iscsi.ParseURL(r.url)
	must(t, err)
	path := wire.To(t, portal)
	outages(t, iscsi.URL(path.Addr().String(), name, lun), r.url, path.Cut)
}

func TestOutagesOverKernelDevices(t *testing.T) {
	scsivm.Run(t, scsivm.Options{
		Test: "TestOutagesInside", Paths: 2, Size: 256 << 20, MemoryMiB: 1024, Limit: 8 * time.Minute, Modules: []string{"fuse"},
		RecentKernel: true, // a reload needs Linux 6.9
	})
}

func TestOutagesInside(t *testing.T) {
	scsivm.Inside(t)
	outages(t, scsivm.Path(t, 0), scsivm.Path(t, 1), func(cut bool) { scsivm.Cut(0, cut) })
}

func TestOutagesOverNVMe(t *testing.T) {
	if !nvmevm.Inside(t, nvmevm.Hosts) {
		return
	}
	target := nvmevm.NewTarget(t)
	target.Add(t, 256<<20, 0, true)
	own, other := target.Connect(t, 1), target.Connect(t, 2)
	lun, err := open.Open(t.Context(), own.Device(t, 1), open.Options{})
	must(t, err)
	wait.For(t, "commands from before the boot can no longer arrive", func() bool { return lun.ResetUnit(t.Context()) == nil })
	must(t, lun.Close())
	outages(t, own.Device(t, 1), other.Device(t, 1), own.Cut)
}

// transportRig is a noded with a VM on a real LUN, which it coordinates and to which its path can be cut.
type transportRig struct {
	*daemon
	mount string
	vm    *exec.Cmd
	cut   func(bool)
}

// outages takes a busy node through a reload, a crash, a hold and a fence. own and other are one LUN, as two nodes reach it.
func outages(t *testing.T, own, other string, cut func(bool)) {
	p := &transportRig{daemon: newDaemon(t), cut: cut}
	p.r.urls, p.r.storageLeases = map[uint64]string{1: own, 2: other}, true
	p.r.heartbeatMs = 500 // the CPU may be emulated
	p.start()
	p.configure(p.r, 1)
	wait.For(t, "active", func() bool { return p.fetchStatus().State == string(active) })
	p.r.format(p.testNode)
	p.mount, p.vm = p.attach(1), p.machine()
	p.awaitHolder()
	p.keepCoordinating()
	busy := loadOn(t, p.mount)
	const crashes = 1
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"a reload", p.reload},
		{"a crash", func() { p.kill(); p.start() }},
		{"the loss of the leader", func() { p.r.lapse(p.testNode) }},
		{"a hold", p.holdUntilThePathReturns},
		{"the return of the leader", func() { p.r.endLapse(p.testNode) }},
		{"a reload during a hold", p.reloadDuringAHold},
	} {
		busy.waitForRounds(3)
		began := time.Now()
		step.do()
		busy.waitForRounds(3)
		awaitFrozen(t, p.vm, false)
		t.Logf("the VM runs and writes %v after the start of %s", time.Since(began).Round(time.Millisecond), step.name)
	}
	busy.end(crashes)
	p.checkVolume()
	p.fenceDuringAHold()
}

// keepCoordinating does what clusterd does: it starts the coordinator again whenever that has stopped.
func (p *transportRig) keepCoordinating() {
	ctx := p.r.t.Context()
	go func() {
		for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
			_, _ = p.api.Coordinate(ctx, connect.NewRequest(&keeperpb.CoordinateRequest{Volume: "Volume1", Epoch: 1}))
		}
	}()
}

// holdUntilThePathReturns expects a node that has lost the leader.
func (p *transportRig) holdUntilThePathReturns() {
	p.cut(true)
	awaitFrozen(p.r.t, p.vm, true)
	p.cut(false)
	awaitFrozen(p.r.t, p.vm, false)
}

func (p *transportRig) reloadDuringAHold() {
	p.r.lapse(p.testNode)
	p.cut(true)
	awaitFrozen(p.r.t, p.vm, true)
	isReplaced := p.askToReload()
	// On a SCSI disk of the kernel, the new program starts only when the commands of the old one have ended.
	wait.For(p.r.t, "the old noded has ended", func() bool { is, err := isReplaced(); return is || err != nil })
	awaitFrozen(p.r.t, p.vm, true)
	p.cut(false)
	wait.For(p.r.t, "the new noded responds", func() bool { is, _ := isReplaced(); return is })
	p.r.endLapse(p.testNode)
}

// fenceDuringAHold checks that a write which was held up on the path never lands after the other node has taken the volume over, and
// that the VM is killed when the path returns.
func (p *transportRig) fenceDuringAHold() {
	t := p.r.t
	name := filepath.Join(p.mount, "x")
	put(t, name, 'a')
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	p.r.lapse(p.testNode)
	p.cut(true)
	late := make(chan error, 1)
	go func() {
		var err error
		for err == nil { // a cut can take effect a little later
			_, err = f.WriteAt(bytes.Repeat([]byte{'a'}, 4096), 0)
			err = errors.Join(err, f.Sync())
		}
		late <- err
	}()
	awaitFrozen(t, p.vm, true)

	next := p.r.start(2, 1)
	name = filepath.Join(p.r.attach(next, 0x102, next, 2), "x")
	_, err = next.api.RevokeLease(background, connect.NewRequest(&keeperpb.RevokeLeaseRequest{Volume: "Volume1", Node: 1, NodeEpoch: 1}))
	must(t, err)
	_, err = next.api.FenceKey(background, connect.NewRequest(&keeperpb.FenceKeyRequest{Volume: "Volume1", VictimKey: 0x101, VictimNode: 1}))
	must(t, err)
	p.r.coordinate(next, 2, 1)
	shows(t, name, 'a')
	put(t, name, 'b')

	p.cut(false)
	killed(t, p.vm)
	t.Logf("the write of the fenced node ended with: %v", <-late)
	shows(t, name, 'b')
	check, err := next.api.Check(background, connect.NewRequest(&keeperpb.CheckRequest{Volume: "Volume1"}))
	must(t, err)
	for _, f := range check.Msg.Findings {
		t.Errorf("Check of the volume found %q, want no findings", f.What)
	}
}
