package nfs

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/test/chaos/rig"
)

// vmNode is a node with its own processes and mounts. It runs one VM, whose disk is on the share.
type vmNode struct {
	*client
	name, vm string
	first    *exec.Cmd // its process 1
}

const vmNodeScript = `set -e
mount --make-rprivate /; mount -t proc proc /proc
mount --bind $0/cluster ` + clusterShare + `; mount --bind $0/volumes /ClusterStorage
noded --state $0/state --run $0/run & clusterd --state $0/state --run $0/run --accel tcg & wait`

func bootNode(t *testing.T, c *client, name string) *vmNode {
	n := &vmNode{client: c, name: name, vm: "vm-" + name}
	c.mount(t, "cluster", plain, 0)
	must(t, os.Mkdir(filepath.Join(c.dir, "volumes"), 0o755))
	log, err := os.Create(filepath.Join(c.dir, "daemons.log"))
	must(t, err)
	n.first = exec.Command("/bin/busybox", "sh", "-c", vmNodeScript, c.dir)
	n.first.Stdout, n.first.Stderr = log, log
	n.first.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID}
	must(t, c.inside(n.first.Start))
	t.Cleanup(func() {
		c.plug(t) // its processes cannot close their files without the server
		_ = n.first.Process.Kill()
		_ = n.first.Wait()
		if b, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s: %s", name, b[max(len(b)-20000, 0):])
		}
	})
	until(t, "clusterd is there", func() bool { _, err := c.ctl("node", "enroll"); return err == nil })
	return n
}

func (n *vmNode) mustCtl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := n.ctl(args...)
	if err != nil {
		t.Fatalf("%s: clusterctl %s: %v: %s", n.name, strings.Join(args, " "), err, out)
	}
	return out
}

// runFile returns a file of a VM's run directory as the node sees it, or nothing.
func (n *vmNode) runFile(vm, name string) []byte {
	cmd := exec.Command("/bin/busybox", "cat", filepath.Join(n.dir, "run", "machines", vm, name))
	cmd.SysProcAttr = &unix.SysProcAttr{Chroot: fmt.Sprintf("/proc/%d/root", n.first.Process.Pid)}
	out, _ := cmd.Output() // the file is missing until the VM starts
	return out
}

// process returns the ID of a VM's QEMU on the node, or "" if that does not exist.
func (n *vmNode) process(vm string) string {
	pid := strings.TrimSpace(string(n.runFile(vm, "qemu.pid")))
	if argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/root/proc/%s/cmdline", n.first.Process.Pid, pid)); pid == "" || len(argv) == 0 {
		return ""
	}
	return pid
}

// lastWrite returns the number of the last write that a guest has acknowledged on the node. It fails if the guest reports an error.
func (n *vmNode) lastWrite(t *testing.T, vm string) (last uint32) {
	t.Helper()
	for _, r := range rig.ParseReports(n.runFile(vm, "console.log")) {
		if r.Kind == rig.IOError || r.Kind == rig.Corrupt {
			t.Fatalf("%s on %s reports %c at record %v, want no error", vm, n.name, r.Kind, r.Record)
		}
		if r.Kind == rig.Written {
			last = r.Record.Number
		}
	}
	return last
}

func (n *vmNode) awaitWrites(t *testing.T, vm string) {
	t.Helper()
	before := n.lastWrite(t, vm)
	until(t, vm+" writes on "+n.name, func() bool { return n.lastWrite(t, vm) > before+2 })
}

// expectSameProcess returns a check that the node's VM writes, in the process that it has now.
func (n *vmNode) expectSameProcess(t *testing.T) (check func()) {
	t.Helper()
	before := n.process(n.vm)
	return func() {
		t.Helper()
		n.awaitWrites(t, n.vm)
		if now := n.process(n.vm); now != before || now == "" {
			t.Fatalf("the process of %s is %q, want %q as before", n.vm, now, before)
		}
	}
}

// dropPacketsTo makes the node drop its packets to an address, until the returned function is called.
func (n *vmNode) dropPacketsTo(t *testing.T, address string) (undo func()) {
	t.Helper()
	route := &netlink.Route{Dst: &net.IPNet{IP: net.ParseIP(address).To4(), Mask: net.CIDRMask(32, 32)}, Type: unix.RTN_UNREACHABLE}
	must(t, n.inside(func() error { return netlink.RouteAdd(route) }))
	return func() { must(t, n.inside(func() error { return netlink.RouteDel(route) })) }
}

// hasEvent reports whether the node knows an event of a kind.
func (n *vmNode) hasEvent(t *testing.T, kind string) bool {
	t.Helper()
	return slices.ContainsFunc(strings.Split(n.mustCtl(t, "events", "-o", "json"), "\n"), func(line string) bool {
		var e struct{ Kind string }
		return json.Unmarshal([]byte(line), &e) == nil && e.Kind == kind
	})
}

// startOwnVM starts the node's VM on it, as soon as the node has the volume.
func (n *vmNode) startOwnVM(t *testing.T) {
	t.Helper()
	until(t, n.vm+" starts on "+n.name, func() bool {
		out, err := n.ctl("vm", "start", n.vm, "--on", n.name)
		if err != nil {
			t.Log(out)
		}
		return err == nil
	})
	n.awaitWrites(t, n.vm)
}

// vmsOnAShare runs two nodes whose witness and volume are on the share, with one VM on each. The cases share the cluster.
func vmsOnAShare(t *testing.T, a, b *client) {
	configureNodes(t)
	for _, dir := range []string{"/ClusterStorage", exportDir + "/vms"} {
		must(t, os.MkdirAll(dir, 0o755))
	}
	const image = "/tmp/guest.raw"
	must(t, rig.WriteGuest(image, 0))
	n1, n2 := bootNode(t, a, "n1"), bootNode(t, b, "n2")
	n1.mustCtl(t, "create", "--name", "vms", "--node", a.own, "--node", b.own, "--share", clusterShare)
	n1.mustCtl(t, "csv", "enable")
	n1.mustCtl(t, "csv", "add", "--path", clusterShare+"/vms", "--name", "Shared")
	for _, n := range []*vmNode{n1, n2} {
		n1.mustCtl(t, "vm", "create", n.vm, "--image", image, "--memory", "32MiB")
		n1.mustCtl(t, "vm", "add", n.vm)
		n.startOwnVM(t)
	}
	for _, c := range []struct {
		name string
		run  func(t *testing.T, leader, follower *vmNode)
	}{
		{"StallFencesNobody", stallFencesNobody},
		{"IsolatedVMRunsUntilFenced", isolatedVMRunsUntilFenced},
		{"SurvivorKeepsItsVM", survivorKeepsItsVM},
	} {
		leader, follower := n1, n2
		if s, _ := n1.whole(t, n1.name, n2.name); s.Leader == n2.name {
			leader, follower = n2, n1
		}
		if !t.Run(c.name, func(t *testing.T) { c.run(t, leader, follower) }) {
			return
		}
	}
}

// stallLength is longer than a node may be without its path to a LUN, in every profile.
const stallLength = 30 * time.Second

func stallFencesNobody(t *testing.T, leader, follower *vmNode) {
	checkLeader, checkFollower := leader.expectSameProcess(t), follower.expectSameProcess(t)
	resume := follower.dropPacketsTo(t, follower.server)
	for end := time.Now().Add(stallLength); time.Now().Before(end); {
		checkLeader()
	}
	resume()
	checkFollower()
	if leader.hasEvent(t, "node-down") {
		t.Errorf("a stall of %v has fenced a node, want none:\n%s", stallLength, leader.mustCtl(t, "events"))
	}
}

func isolatedVMRunsUntilFenced(t *testing.T, leader, follower *vmNode) {
	check := follower.expectSameProcess(t)
	rejoin := follower.dropPacketsTo(t, leader.own)
	until(t, follower.name+" is isolated", func() bool { return leader.hasEvent(t, "node-isolated") })
	for end := time.Now().Add(stallLength); time.Now().Before(end); { // its lease from the leader expires meanwhile
		check()
	}
	acknowledged := follower.lastWrite(t, follower.vm)
	leader.mustCtl(t, "fence", "now", follower.name)
	leader.awaitWrites(t, follower.vm)
	if pid := follower.process(follower.vm); pid != "" {
		t.Fatalf("%s writes on %s, and still has process %s on %s", follower.vm, leader.name, pid, follower.name)
	}
	if first := rig.ParseReports(leader.runFile(follower.vm, "console.log"))[0]; first.Record.Number < acknowledged {
		t.Errorf("%s found record %d on its disk, want at least the acknowledged %d", follower.vm, first.Record.Number, acknowledged)
	}
	rejoin()
	leader.mustCtl(t, "vm", "stop", follower.vm, "--hard")
	follower.startOwnVM(t)
}

// survivorKeepsItsVM cuts the power of the leader, whose lock on the witness lasts until the file server breaks it.
func survivorKeepsItsVM(t *testing.T, leader, survivor *vmNode) {
	survivor.whole(t, leader.name)
	check := survivor.expectSameProcess(t)
	leader.pull(t)
	must(t, leader.first.Process.Kill())
	_, took := survivor.whole(t, survivor.name)
	t.Logf("%s hosts the witness %v after the power cut", survivor.name, took)
	check()
	survivor.awaitWrites(t, leader.vm)
	check()
}
