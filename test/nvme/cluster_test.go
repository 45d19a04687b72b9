//quorate:tier test

package nvme

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/node/member/validate"
	"quorate/test/lab/nvmevm"
)

// node is a server in namespaces of its own, which sees its own connection to the target.
type node struct {
	name, dir, address string
	path               *nvmevm.Path
	first              *exec.Cmd // its process 1
}

const nodeScript = `set -e
mount --make-rprivate /; mount -t proc proc /proc; hostname $0
mount --bind $1/by-id /dev/disk/by-id; mount --bind $1/run /run; mount --bind $1/var /var; mount --bind $1/volumes /ClusterStorage
controller=$(readlink -f /sys/class/nvme/$3); mount -t tmpfs none /sys/class/nvme; ln -s $controller /sys/class/nvme/
until ip link set $0 up 2>/dev/null; do sleep 0.1; done
ip link set lo up; ip address add $2/24 dev $0
noded & clusterd & wait`

func boot(t *testing.T, s *nvmevm.Target, number int) *node {
	name := fmt.Sprint("s", number)
	n := &node{name: name, dir: "/tmp/" + name, address: fmt.Sprint("192.168.7.", number), path: s.Connect(t, number)}
	n.path.Names(t, n.dir+"/by-id")
	for _, dir := range []string{"run", "var", "volumes"} {
		must(t, os.Mkdir(filepath.Join(n.dir, dir), 0o755))
	}
	log, err := os.Create(n.dir + "/log")
	must(t, err)
	n.first = exec.Command("/bin/busybox", "sh", "-c", nodeScript, name, n.dir, n.address, n.path.Controller)
	n.first.Stdout, n.first.Stderr = log, log
	n.first.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWPID}
	must(t, n.first.Start())
	t.Cleanup(func() {
		_ = n.first.Process.Kill()
		if b, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s: %s", name, b[max(len(b)-8000, 0):])
		}
	})
	link, err := netlink.LinkByName(name)
	must(t, err)
	must(t, netlink.LinkSetNsPid(link, n.first.Process.Pid))
	return n
}

func (n *node) try(args ...string) (string, error) {
	out, err := exec.Command("/bin/clusterctl", append([]string{"--socket", n.dir + "/run/quorate/clusterd.sock"}, args...)...).
		CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return string(out), err
}

func (n *node) ctl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := n.try(args...)
	must(t, err)
	t.Logf("%s$ clusterctl %s\n%s", n.name, strings.Join(args, " "), out)
	return out
}

func says(t *testing.T, out string, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in: %s", want, out)
		}
	}
}

// cluster checks that two nodes discover their LUNs, fail over on them, and leave a LUN with data untouched.
func cluster(t *testing.T) {
	s := nvmevm.NewTarget(t)
	foreign := s.Add(t, 600<<20, 0, true) // the smallest
	s.Add(t, 700<<20, 0, true)
	s.Add(t, 1100<<20, 0, true)
	nvmevm.Run(t, "/bin/busybox", "mkswap", foreign)
	for _, dir := range []string{"/etc/quorate", "/dev/disk/by-id", "/ClusterStorage"} {
		must(t, os.MkdirAll(dir, 0o755))
	}
	must(t, os.WriteFile("/etc/quorate/enroll.key", []byte("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n"), 0o600))
	must(t, os.WriteFile("/etc/quorate/clusterd.yaml", []byte("profile: wan\n"), 0o600)) // an emulated server responds slowly
	must(t, netlink.LinkAdd(&netlink.Veth{Name: "s1", PeerName: "s2"}))
	a, b := boot(t, s, 1), boot(t, s, 2)
	must(t, opened(t, a.path).Close())
	for _, n := range []*node{a, b} {
		until(t, "clusterd is there", func() error { _, err := n.try("node", "enroll"); return err })
	}
	name := func(n int) string { return "/dev/disk/by-id/nvme-" + s.ID(n) }
	says(t, a.ctl(t, "san", "list"), name(1), name(2), name(3), "swap space")
	t.Run("validation", func(t *testing.T) {
		checkValidation(t, a, []string{"--node", a.address, "--node", b.address}, "Reservations", "Arbitration", "Failover", "Witness", "Volume")
	})
	t.Run("creation", func(t *testing.T) {
		says(t, a.ctl(t, "create", "--name", "c", "--node", a.address, "--node", b.address), "disks that every node sees: 2\n",
			"node-and-disk-majority", name(1)+" was not added")
	})
	t.Run("failover", func(t *testing.T) { failover(t, a, b) })
	f, err := os.Open(foreign)
	must(t, err)
	defer f.Close()
	head := make([]byte, disk.SignatureSize)
	_, err = f.Read(head)
	must(t, err)
	says(t, disk.Signature(head), "swap space")
}

// checkValidation expects the given storage checks to pass, and no storage check to fail. Other checks fail in this
// VM.
func checkValidation(t *testing.T, n *node, args []string, passed ...string) {
	t.Helper()
	out, _ := exec.Command("/bin/clusterctl", append([]string{"--socket", n.dir + "/run/quorate/clusterd.sock", "validate", "-o", "json"},
		args...)...).Output()
	var report struct {
		Checks []struct{ Category, Name, Subject, Result, Text string }
	}
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatalf("parse the validation report: %v: %s", err, out)
	}
	for _, c := range report.Checks {
		if c.Category != validate.Storage {
			continue
		}
		t.Logf("%s %s, %s: %s", c.Result, c.Name, c.Subject, c.Text)
		if c.Result == validate.Failed {
			t.Errorf("check %q failed", c.Name)
		}
		passed = slices.DeleteFunc(passed, func(name string) bool { return name == c.Name && c.Result == validate.Passed })
	}
	if len(passed) > 0 {
		t.Errorf("checks %q did not pass", passed)
	}
}
