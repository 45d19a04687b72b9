package mount_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"quorate/csv"
	"quorate/csv/client"
	"quorate/csv/csvpb"
	"quorate/host/disk"
)

// keyed is a rig whose nodes are fenced by removing their reservation keys, as with kernel block devices.
type keyed struct {
	*rig
	test  *testing.T
	mem   *disk.Memory
	gates map[string]*disk.Guard

	mu sync.Mutex
	// The fields below are guarded by mu.
	cut  map[string]bool // nexuses without a path
	held []int64         // offsets of the writes that node 1's kernel is holding back
	left int             // number of commands until the coordinator fails; 0 means never
	flap int             // number of commands until node 1 loses its path; 0 means never
}

type keyGate struct{ *disk.Guard }

func (g keyGate) Withdraw() error { g.Guard.Withdraw(); return nil }
func (g keyGate) Lingers() bool   { return false }

var _ client.Gate = keyGate{}

const nodeKey disk.Key = 1

// register registers the named initiator with a key.
func (k *keyed) register(who string, key disk.Key) *disk.Guard {
	lun := disk.NewFaulty(k.mem.Nexus(who), func(op disk.Op) error { return k.pass(who, op) })
	g, err := disk.NewGuard(lun, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	must(k.t, err)
	must(k.t, g.Admit(background, key))
	k.gates[who] = g
	return g
}

func (k *keyed) pass(who string, op disk.Op) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if who != name(1) && k.left > 0 {
		if k.left--; k.left == 0 {
			k.cut[who] = true
		}
	}
	if who == name(1) && k.flap > 0 {
		if k.flap--; k.flap == 0 {
			k.cut[who] = true
			k.lose(1, true)
		}
	}
	if !k.cut[who] {
		return nil
	}
	if who == name(1) && op.Kind == disk.OpWrite && !op.Done {
		k.held = append(k.held, op.Off)
	}
	return disk.ErrPathLost
}

// setPath cuts or restores node 1's path. On restore, the writes that its kernel held back are sent first.
func (k *keyed) setPath(there bool) {
	k.mu.Lock()
	held := k.held
	k.cut[name(1)], k.held = !there, nil
	k.mu.Unlock()
	for _, off := range held {
		for range 4 { // consume the unit attentions
			if k.mem.Nexus(name(1)).WriteAt(background, bytes.Repeat([]byte{'!'}, 512), off) == nil {
				break
			}
		}
	}
	k.lose(1, !there)
}

func newKeyed(t *testing.T) *keyed {
	k := &keyed{test: t, mem: disk.NewMemory(64<<20, 512), gates: map[string]*disk.Guard{}, cut: map[string]bool{}}
	k.rig = &rig{t: t} // needed by register
	k.rig = newRig(t, func(node string) disk.Device {
		if node == "format" {
			return k.mem.Nexus(node)
		}
		if g := k.gates[node]; g != nil {
			return g
		}
		return k.register(node, 0xc0)
	})
	k.rig.gates = map[csv.NodeID]client.Gate{1: keyGate{k.register(name(1), nodeKey)}}
	k.supplanted = func(string) error { return k.fence(0xc0, nodeKey) }
	return k
}

func (k *keyed) fence(own, victim disk.Key) error {
	_, err := disk.Fence(context.Background(), k.gates["coordinator"].LUN(),
		disk.FenceRequest{Own: own, Victim: victim, Type: disk.WriteExclusiveRegistrantsOnly})
	return err
}

// TestPathIsLostDuringReadmission cuts the path before and after each command of a node's return to direct
// access. The node must be redirected again, and no held-back write may take effect.
func TestPathIsLostDuringReadmission(t *testing.T) {
	for step := 1; step < 40; step++ {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := newKeyed(t)
				defer k.stop()
				c, ino := k.redirected()
				k.mu.Lock()
				k.flap = step
				k.mu.Unlock()
				for what := byte('d'); what < 'p'; what++ {
					if what == 'e' {
						k.setPath(true)
					}
					must(t, c.Write(ino, bytes.Repeat([]byte{what}, 4096), 0))
					reads(t, c, ino, what)
				}
				k.restorePath(c, ino, 'o')
			})
		})
	}
}

// TestCoordinatorIsLostWhileItRedirects fails the coordinator before and after each of its commands to the
// LUN. The next coordinator must finish the redirection, no write held back by the node's kernel may take
// effect, and the node must return with its key.
func TestCoordinatorIsLostWhileItRedirects(t *testing.T) {
	for step := range 16 {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { lostWhileItRedirects(t, step) })
		})
	}
}

func lostWhileItRedirects(t *testing.T, step int) {
	k := newKeyed(t)
	defer k.stop()
	c, ino := k.file()
	k.mu.Lock()
	k.left = step
	k.mu.Unlock()
	k.setPath(false)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, what := range []byte("bc") {
			must(t, c.Write(ino, bytes.Repeat([]byte{what}, 4096), 0))
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute): // the coordinator is lost
		old := k.coord
		k.rig.mu.Lock()
		k.coord = nil
		k.rig.mu.Unlock()
		old.Abandon()
		k.register("next", 0xc1)
		k.gates["coordinator"] = k.gates["next"]
		must(t, k.fence(0xc1, 0xc0))
		k.supplanted = func(string) error { return k.fence(0xc1, nodeKey) }
		k.coordinate()
		<-done
	}
	k.restorePath(c, ino, 'c')
}

// file creates a file on node 1.
func (k *keyed) file() (*node, uint64) {
	c := k.clientOn(1, k.gates[name(1)])
	i, err := c.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
	must(k.t, err)
	must(k.t, c.Write(i.Ino, bytes.Repeat([]byte{'a'}, 65536), 0))
	must(k.t, c.Sync(i.Ino, false))
	synctest.Wait()
	return c, i.Ino
}

// redirected is like file, but the node then loses its path while a write is in progress.
func (k *keyed) redirected() (*node, uint64) {
	c, ino := k.file()
	k.setPath(false)
	must(k.t, c.Write(ino, bytes.Repeat([]byte{'b'}, 4096), 0))
	if s := c.Status(); s.Access != csv.Redirected {
		k.t.Fatalf("Status after the path was lost = %+v, want redirected access", s)
	}
	return c, ino
}

// restorePath restores node 1's path, and checks that the node has direct access, its key and its data.
func (k *keyed) restorePath(c *node, ino uint64, want byte) {
	t := k.t
	k.mu.Lock()
	k.flap = 0
	k.mu.Unlock()
	k.setPath(true)
	reads(k.test, c, ino, want)
	time.Sleep(time.Minute)
	for _, what := range []byte("yz") {
		must(t, c.Write(ino, bytes.Repeat([]byte{what}, 4096), 0))
		reads(k.test, c, ino, what)
	}
	if s, err := c.Status(), k.gates[name(1)].Fenced(); s.Access != csv.Direct || err != nil {
		t.Fatalf("after the path was restored, Status = %+v and Fenced = %v; want direct access and nil", s, err)
	}
	r, err := k.mem.Nexus("look").Reservations(background)
	for err != nil {
		r, err = k.mem.Nexus("look").Reservations(background)
	}
	if !r.Has(nodeKey) {
		t.Fatalf("reservations = %+v, want the node's key to be registered", r)
	}
}
