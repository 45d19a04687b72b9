package noded

import (
	"errors"
	"os"
	"strings"
	"testing"

	"quorate/node/noded/holder"
	"quorate/resources/vm/process"
	"quorate/test/kit/wait"
)

// loseMountAtExit leaves the holder without the volume's mount, as on a kernel that cannot resend requests.
func (p *daemon) loseMountAtExit() {
	p.r.t.Helper()
	h, err := holder.Dial(p.run())
	must(p.r.t, err)
	defer h.Close()
	wait.For(p.r.t, "the holder knows the lease", func() bool { _, lease, err := h.List(); return err == nil && lease.Until > 0 })
	must(p.r.t, h.Drop("Volume1"))
}

// TestVMsDoNotContinueOnABrokenMount checks that the next noded kills the VMs if their files ended with the previous one. They could
// never do I/O again, and no fence on that volume would wait for them.
func TestVMsDoNotContinueOnABrokenMount(t *testing.T) {
	p, file, vm := withVM(t, true)
	disk, err := os.Open(file)
	must(t, err)
	defer disk.Close()
	p.loseMountAtExit()
	p.kill()
	p.start()
	if s, exists := process.StandingOf(vm.Process.Pid); exists && s.Memory && !s.Killed {
		t.Fatalf("the VM's process is %+v under the next noded, want it killed", s)
	}
	p.attach(2)
	reads(t, file, "survives")
}

// TestUnusedBrokenMountCostsNoVM checks that VMs on other volumes continue if no file of a broken mount is open.
func TestUnusedBrokenMountCostsNoVM(t *testing.T) {
	p, _, vm := withVM(t, true)
	p.loseMountAtExit()
	p.kill()
	p.start()
	awaitFrozen(t, vm, false)
	if s, _ := process.StandingOf(vm.Process.Pid); s.Killed {
		t.Fatalf("the VM's process is %+v under the next noded, want it running", s)
	}
}

// TestHeldVMsWaitForAPendingVolume restarts noded during a hold. The leader's lease returns first, and may be that of an old majority.
func TestHeldVMsWaitForAPendingVolume(t *testing.T) {
	p, _, vm := withVM(t, true)
	p.kill()
	awaitFrozen(t, vm, true)
	lun := strings.TrimPrefix(p.r.url, "iscsi://")
	must(t, errors.Join(os.Rename(lun, lun+".away"), os.Mkdir(lun, 0o700)))
	p.start()
	var held int64
	wait.For(t, "the lease", func() bool { s := p.fetchStatus(); held = s.Lapse.GetHeldMs(); return s.Lease.GetValid() })
	wait.For(t, "another second of the hold, or its end",
		func() bool { s := p.fetchStatus(); return s.Lapse.GetHeldMs() > held+1000 || !s.Holding })
	if !p.fetchStatus().Holding {
		t.Fatal("the VMs continue, although no volume has responded")
	}
	must(t, errors.Join(os.Remove(lun), os.Rename(lun+".away", lun)))
	awaitFrozen(t, vm, false)
}

// TestStateOfAnAbandonedRunIsNotInherited checks that a noded that starts from scratch in the same epoch does not leave its predecessor's
// lapse to its successor, which would stop the groups at a reload.
func TestStateOfAnAbandonedRunIsNotInherited(t *testing.T) {
	p, _, _ := withVM(t, false)
	p.r.lapse(p.testNode)
	p.kill()
	p.killHolder()
	p.start()
	p.r.endLapse(p.testNode)
	if saved, err := loadRunState(p.run(), 1); err != nil || saved.GroupsStopped {
		t.Errorf("the state for the next noded = %+v, %v; want groups that may run", saved, err)
	}
}
