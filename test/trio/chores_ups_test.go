package trio

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/power/nut"
	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// nutServer is upsd with the simulated UPS "rack".
type nutServer struct {
	t            *testing.T
	dir, address string
	upsd, driver *os.Process
}

func startNUT(t *testing.T) *nutServer {
	number := port.Reserve(t)
	s := &nutServer{t: t, dir: t.TempDir(), address: fmt.Sprint("rack@127.0.0.1:", number)}
	writeInto(t, s.dir, "ups.conf", "pollinterval = 1\n[rack]\ndriver = dummy-ups\nport = rack.seq\n")
	writeInto(t, s.dir, "upsd.conf", fmt.Sprintln("LISTEN 127.0.0.1", number))
	writeInto(t, s.dir, "upsd.users", "")
	writeInto(t, s.dir, "rack.seq", "ups.status: OL\n")
	env := []string{"NUT_CONFPATH=" + s.dir, "NUT_STATEPATH=" + s.dir, "NUT_ALTPIDPATH=" + s.dir}
	s.driver = startServer(t, env, "/lib/nut/dummy-ups", "-a", "rack", "-F", "-u", "root")
	s.upsd = startServer(t, env, "/lib/nut/upsd", "-F", "-u", "root")
	s.report("OL")
	return s
}

// report changes the status of the UPS, and waits until the server has it.
func (s *nutServer) report(status string) {
	writeInto(s.t, s.dir, "rack.seq", "battery.charge: 87\nbattery.runtime: 900\nups.status: "+status+"\n")
	address, err := nut.ParseAddress(s.address)
	check(s.t, err)
	wait.For(s.t, "upsd reports "+status, func() bool {
		reading, _ := nut.Read(s.t.Context(), address)
		return strings.Join(reading.Status, " ") == status
	})
}

func (c *Cluster) awaitProcesses(vm string, count int) {
	c.t.Helper()
	c.Until(fmt.Sprintf("%s runs on %d nodes", vm, count), func() bool { return len(c.Running(vm)) == count })
}

func TestChoreUPS(t *testing.T) {
	skip.UnlessChores(t)
	ups := startNUT(t)
	c := Start(t)
	o := ownerInChromium(t, c)
	o.Begin("/settings", "Add a UPS", "Address", strings.Replace(ups.address, "rack", "ups", 1))
	o.Confirm("use rack")
	o.Begin("/settings", "Add a UPS", "Address", ups.address, "Time on mains", "1s", "Shut the VMs down", "yes")
	o.Confirm("Every node reaches")
	o.Visit("/settings")
	o.Sees("87 %")
	o.Shots("settings-ups")

	check(t, ups.upsd.Signal(syscall.SIGSTOP))
	c.awaitProblem("cannot read the UPS", "does not respond")
	c.Machine(c.Nodes[0], "web")
	o.Sees("cannot read the UPS")
	check(t, ups.upsd.Signal(syscall.SIGCONT))
	ups.report("OL RB")
	c.awaitProblem("its battery must be replaced")

	ups.report("OB")
	o.Visit("/")
	o.Sees("the UPS is on battery")
	if len(c.Running("web")) != 1 {
		t.Fatal("web has stopped before the battery was low")
	}
	ups.report("OB LB")
	c.awaitProcesses("web", 0)
	ups.report("OL")
	c.awaitProcesses("web", 1)
	c.awaitNoProblem("UPS")

	for _, n := range c.Nodes {
		n.bootWithSystemd()
	}
	o.Visit("/wizard?do=ups")
	o.FillAll("Time on battery", "3s", "Switch the servers off", "yes")
	o.Press("Next")
	o.Confirm("Every node reaches")
	ups.report("OB")
	for _, n := range c.Nodes {
		c.Until(n.Name+" switches off", func() bool { return n.readSystem("told") == "--no-block poweroff\n" })
		if len(c.Running("web")) > 0 {
			t.Fatalf("%s switches off while web runs", n.Name)
		}
	}
	for _, n := range slices.Backward(c.Nodes[:]) {
		n.PowerOff()
	}
	ups.report("OL")
	for _, n := range c.Nodes {
		n.Start()
	}
	c.awaitProcesses("web", 1)

	o.Visit("/wizard?do=ups-remove")
	o.Confirm("The UPS was removed")
	o.Visit("/settings")
	o.Sees("The cluster watches no UPS")
}

func TestChoreUPSLostOnBattery(t *testing.T) {
	skip.UnlessChores(t)
	ups := startNUT(t)
	c := Start(t)
	c.Machine(c.Nodes[0], "web")
	set := func(s *apipb.UpsSettings) error {
		s.Address = ups.address
		_, err := c.Nodes[1].Root().Servers.UpsSet(t.Context(), connect.NewRequest(s))
		return err
	}
	wantRefusal(t, "a negative time", set(&apipb.UpsSettings{AfterMs: -1000}), "--after is -1s")
	wantRefusal(t, "switching off without systemd", set(&apipb.UpsSettings{SwitchOff: true}), "systemd does not run")
	ups.report("OB LB")
	wantRefusal(t, "a UPS with a low battery", set(&apipb.UpsSettings{}), "would shut down at once")
	ups.report("OB")
	check(t, set(&apipb.UpsSettings{Stop: true}))
	c.awaitProblem("the UPS is on battery")
	check(t, ups.driver.Kill())
	c.awaitProblem("has no contact with the UPS")
	c.awaitProcesses("web", 0)
}
