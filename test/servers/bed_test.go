package servers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/test/lab/tgt"
)

const (
	namespace = "quorate-servers"
	// sharePath is where both servers mount a directory of this computer.
	sharePath = "/mnt/share"
	// slowdown is how many times slower than real time the servers' clocks run: their kernels are given a TSC
	// frequency that is too high by this factor.
	slowdown     = 4
	firstNICSlot = 4
	// patience limits each wait, in real time.
	patience     = 6 * time.Minute
	pollInterval = 2 * time.Second
)

// switches are the bridges of the namespace, each with the prefix of its /24 subnet. The test has the address 1.
var switches = map[string]string{"clients": "192.168.100", "storage0": "192.168.0", "storage1": "192.168.1"}

// nics are the NICs of a server, in the order of their PCI slots.
var nics = []struct{ name, network string }{{"eno1", "clients"}, {"eno2", "clients"}, {"san0", "storage0"}, {"san1", "storage1"}}

// bed is the two servers and their SAN. Its state is in its directory and in the namespace, so that a later
// test process can continue with it.
type bed struct {
	dir, tree, image string
	s1, s2           *server
}

func bedDir(t *testing.T) string { return filepath.Join(cacheDir(t), "bed") }

// enterBed does the setup that needs the external network, and then reruns the test in the namespace.
func enterBed(t *testing.T, images func(*testing.T) (tree, image string)) {
	_, err := os.Stat("/run/netns/" + namespace)
	if exists := err == nil; !exists || os.Getenv(keepEnv) == "" {
		removeNamespace(t)
		must(t, os.RemoveAll(bedDir(t)))
		makeNamespace(t)
	}
	if os.Getenv(keepEnv) == "" {
		defer removeNamespace(t)
	}
	images(t)
	fillShare(t, bedDir(t)+"/share")
	t.Logf("the logs are in %s", bedDir(t))
	inside := exec.Command("ip", append([]string{"netns", "exec", namespace}, os.Args...)...)
	inside.Env = append(os.Environ(), insideEnv+"=1")
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	if err := inside.Run(); err != nil {
		t.Errorf("in the namespace: %v", err)
	}
}

func makeNamespace(t *testing.T) {
	local(t, "ip", "netns", "add", namespace)
	ip := func(line string) { local(t, append([]string{"ip", "-n", namespace}, strings.Fields(line)...)...) }
	ip("link set lo up")
	for name, subnet := range switches {
		ip("link add " + name + " up address 02:00:00:00:00:01 type bridge")
		ip("address add " + subnet + ".1/24 dev " + name)
	}
	for _, server := range []string{"s1", "s2"} {
		for _, nic := range nics {
			ip("tuntap add " + server + nic.name + " mode tap")
			ip("link set " + server + nic.name + " master " + nic.network + " up")
		}
	}
}

func removeNamespace(t *testing.T) {
	if _, err := os.Stat("/run/netns/" + namespace); err == nil {
		killOthers(t)
		local(t, "ip", "netns", "delete", namespace)
	}
}

// killOthers kills the emulators and the targets: nothing else runs in the namespace, except the test.
func killOthers(t *testing.T) {
	await(t, "the end of the bed's processes", func() (err error) {
		for field := range strings.FieldsSeq(local(t, "ip", "netns", "pids", namespace)) {
			if pid, _ := strconv.Atoi(field); pid > 0 && pid != os.Getpid() && syscall.Kill(pid, syscall.SIGKILL) == nil {
				err = fmt.Errorf("process %d was still there", pid)
			}
		}
		return err
	})
}

func newBed(t *testing.T, tree, image string) *bed {
	b := &bed{dir: bedDir(t), tree: tree, image: image}
	b.s1, b.s2 = &server{bed: b, number: 1, name: "s1"}, &server{bed: b, number: 2, name: "s2"}
	return b
}

func (b *bed) servers() []*server { return []*server{b.s1, b.s2} }

func (b *bed) other(s *server) *server { return b.servers()[2-s.number] }

// targets returns the SAN of the manual, and a second target with two portals for the kernel's initiator.
func (b *bed) targets() []tgt.Options {
	const gib = 1 << 30
	return []tgt.Options{
		{Dir: b.dir + "/state/san", Portal: "192.168.0.1:3260", IQN: "iqn.2026-12.test:san", LUNs: []tgt.LUN{
			{Number: 1, Name: "witness", Size: gib, ID: "a1", Serial: "a1"},
			{Number: 2, Name: "volume", Size: 20 * gib, ID: "a2", Serial: "a2"},
		}},
		{Dir: b.dir + "/state/array", Portal: "192.168.0.1:3261", Second: "192.168.1.1:3261", IQN: "iqn.2026-12.test:array", LUNs: []tgt.LUN{
			{Number: 1, Name: "multipath", Size: 4 * gib, ID: "b1", Serial: "b1"},
		}},
	}
}

// oneAddress is the variant of servers that have systemd-networkd with one address on one NIC. It is a word of the kernel's command line.
const oneAddress = "one_address"

func (b *bed) variant() string {
	word, _ := os.ReadFile(b.dir + "/state/epoch")
	return string(word)
}

// reset replaces the servers and the SAN by new ones, with the networks of the manual, and boots them.
func (b *bed) reset(t *testing.T) { b.resetTo(t, "") }

func (b *bed) resetTo(t *testing.T, variant string) {
	b.resetSAN(t, variant)
	for _, s := range b.servers() {
		s.eraseDisk(t)
	}
	b.boot(t, b.servers()...)
}

// resetSAN removes the servers too.
func (b *bed) resetSAN(t *testing.T, variant string) {
	killOthers(t)
	must(t, os.RemoveAll(b.dir+"/state"))
	for _, o := range b.targets() {
		must(t, os.MkdirAll(o.Dir, 0o755))
		must(t, o.Prepare())
		b.spawn(t, o.Path("tgtd.log"), o.Env(), o.Daemon()...)
		admin := func(argv []string) []string { return append(append([]string{"env"}, o.Env()...), argv...) }
		await(t, "tgtd", func() error { return exec.Command("env", admin(o.Ping())[1:]...).Run() })
		for _, argv := range o.Setup() {
			local(t, admin(argv)...)
		}
	}
	must(t, os.WriteFile(b.dir+"/state/epoch", []byte(variant), 0o644))
	b.startLLDP(t)
}

// boot switches on those of the servers that are off, and waits until they have booted.
func (b *bed) boot(t *testing.T, servers ...*server) {
	var started []*server
	for _, s := range servers {
		if !s.powered() {
			s.powerOn(t)
			started = append(started, s)
		}
	}
	for _, s := range started {
		s.awaitBoot(t)
	}
}

// now returns the time of the servers' slow clocks.
func (b *bed) now(t *testing.T) time.Time {
	epoch, err := os.Stat(b.dir + "/state/epoch")
	must(t, err)
	return epoch.ModTime().Add(time.Since(epoch.ModTime()) / slowdown).UTC()
}

// spawn starts a process that outlives the test process, and returns its ID.
func (b *bed) spawn(t *testing.T, log string, env []string, argv ...string) int {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(t, err)
	defer out.Close()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	must(t, cmd.Start())
	go cmd.Wait()
	// Other programs must not take the CPUs from the servers. Each session has its own share (sched(7), autogroup).
	os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", cmd.Process.Pid), []byte("-10"), 0)
	return cmd.Process.Pid
}

// await polls until check returns nil.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("waited %v for %s: %v", patience, what, err)
		case <-poll.C:
		}
	}
}
