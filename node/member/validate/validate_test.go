package validate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
)

// TestNothingWrong passes every check, and leaves no key behind.
func TestNothingWrong(t *testing.T) {
	a, b := pair()
	rep := validated(t, Options{}, a, b)
	for _, c := range rep.Checks {
		if c.Result != Passed {
			t.Errorf("got check %v, want passed", c)
		}
	}
	if rep.Errors+rep.Warnings != 0 || len(rep.Checks) < 20 {
		t.Errorf("got %d checks, %d warnings and %d errors, want at least 20 checks and no findings", len(rep.Checks), rep.Warnings, rep.Errors)
	}
	for url, m := range a.luns {
		have, err := m.Nexus("witness").Reservations(t.Context())
		if err != nil || len(have.Keys) != 0 || have.Type != 0 {
			t.Errorf("Reservations of %s after validation = %+v, %v, want none", url, have, err)
		}
	}
}

// The LUNs of a pair.
const witnessLUN, volumeLUN = "iscsi://san/q/1", "iscsi://san/v/1"

// answering changes the answers to one step.
func answering(
	step string, do func(*apipb.ProbeLunRequest, *apipb.ProbeLunResponse),
) func(*apipb.ProbeLunRequest, *apipb.ProbeLunResponse) {
	return func(r *apipb.ProbeLunRequest, res *apipb.ProbeLunResponse) {
		if r.Step == step {
			do(r, res)
		}
	}
}

// finding is a fault of a pair of nodes, and the check that must report it.
type finding struct {
	name   string
	wrong  func(a, b *fake)
	check  string
	result string
	text   string
	also   []string // other checks that fail as a consequence
}

var general = []finding{
	{
		"node down", func(_, b *fake) {
			b.down = errors.New("connection refused")
		}, "Node answers", Failed, "s2 does not answer: connection refused",
		[]string{"Clocks", "Redundancy", "Reservations"},
	},
	{"clock a bit off", func(_, b *fake) { b.ahead = 3 * time.Second }, "Clocks", Warning, "s2 is 3s ahead of that of s1", nil},
	{"clock far off", func(a, _ *fake) { a.ahead = -time.Minute }, "Clocks", Failed, "s2 is 1m0s ahead of that of s1", nil},
	{"a clock without a source", func(_, b *fake) {
		b.finds.Time = &apipb.TimeSource{Text: "no time service corrects its clock"}
	}, "Time sources", Warning, "s2: no time service corrects its clock", nil},
	{"a name that is not known", func(a, _ *fake) {
		a.finds.Hosts[1] = &apipb.ResolvedHost{Host: "s2", Error: "no such host"}
	}, "Name resolution", Warning, "s1 does not find the name s2: no such host", nil},
	{"a name with the address of another node", func(a, _ *fake) {
		a.finds.Hosts[1].Addresses[0] = "192.168.0.10"
	}, "Name resolution", Warning, "s1 finds the address 192.168.0.10 for the name s2, but that is an address of s1", nil},
	{"a name with an old address", func(_, b *fake) {
		b.finds.Hosts[0].Addresses[0] = "192.168.0.99"
	}, "Name resolution", Warning, "s2 finds the address 192.168.0.99 for the name s1, which has no such address", nil},
	{"another node's name on the loopback", func(_, b *fake) {
		b.finds.Hosts[0].Addresses[0] = "127.0.1.1"
	}, "Name resolution", Warning, "s2 finds the address 127.0.1.1 for the name s1", nil},
	{"a program that every node needs", func(a, b *fake) {
		a.finds.Programs[0].Installed, b.finds.Programs[0].Installed = false, false
	}, "Programs", Warning, "s2 lacks qemu-img, needed to create disks of machines: install the package qemu-utils there", nil},
	{"a program that one node has", func(a, _ *fake) {
		a.finds.Programs[1].Installed = true
	}, "Programs", Warning, "s2 lacks exportfs", nil},
	{"a program that does not work", func(_, b *fake) {
		b.finds.Programs[0].Fault = "permission denied"
	}, "Programs", Warning, "on s2, qemu-img (needed to create disks of machines) does not work: permission denied", nil},
	{
		"a node whose survey fails", func(_, b *fake) { b.older = true }, "Programs", Warning, "s2: unsupported operation",
		[]string{"Time sources", "Name resolution"},
	},
	{
		"noded does not run", func(_, b *fake) {
			b.desc.KeeperFault = "its noded does not answer"
		}, "noded", Failed, "s2: its noded does not answer", nil,
	},
	{"kernels", func(_, b *fake) { b.desc.Kernel = "6.12" }, "Operating systems", Warning, "s2: Debian 12, Linux 6.12", nil},
	{"a firewall", func(a, _ *fake) { a.cut[":7401"] = true }, "Ports", Failed, "s1 cannot reach s2 at 192.168.0.11:7401: i/o timeout", nil},
	{"a member's noded that does not listen", func(a, b *fake) {
		a.desc.Joined = true
		b.desc.Joined = true
		a.shut = "7401"
	}, "Ports", Warning, "nobody answers s1 at 192.168.0.11:7401 of s2", []string{"Witness", "Volume", "Writes under load"}},
	{"a firewall that drops UDP", func(a, b *fake) {
		a.desc.Joined = true
		b.desc.Joined = true
		a.deaf = true
	}, "Ports", Warning, "s1 reaches s2 over TCP, but not over UDP: no answer over UDP from 192.168.0.11:7402", []string{
		"Witness", "Volume", "Writes under load",
	}},
	{"slow writes", func(_, b *fake) {
		b.answer = answering("load", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.LatencyUs = []int64{900, 200_000} })
	}, "Writes under load", Warning, "a write of s2 is durable after 900µs (p50), 200ms at most", nil},
	{"no flush", func(_, b *fake) {
		b.answer = answering("load", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
			r.Error = "SYNCHRONIZE CACHE: illegal request"
		})
	}, "Writes under load", Failed, "s2, load: SYNCHRONIZE CACHE: illegal request", []string{"Witness", "Volume"}},
	{"versions", func(_, b *fake) { b.desc.Version = "2" }, "Versions", Warning, "s1: 1; s2: 2", nil},
	{"QEMU", func(_, b *fake) { b.desc.QemuVersion = "8" }, "QEMU versions", Warning, "s2: 8", nil},
	{
		"vendor", func(_, b *fake) { b.desc.CpuVendor = "AuthenticAMD" }, "Processor vendor", Failed, "s2: AuthenticAMD",
		[]string{"Processor model"},
	},
	{"family", func(_, b *fake) { b.desc.CpuFamily = "15" }, "Processor family and model", Warning, "s2: 15, Xeon", nil},
	{
		"emulated", func(_, b *fake) { b.desc.Accelerator, b.desc.AcceleratorNote = "tcg", "no /dev/kvm" }, "Virtualisation", Warning,
		"no /dev/kvm",
		[]string{"Processor model"},
	},
	{
		"no QEMU", func(_, b *fake) { b.desc.Accelerator, b.desc.AcceleratorNote = "none", "not installed" }, "Virtualisation", Failed,
		"not installed",
		[]string{"Processor model"},
	},
	{"a model that one lacks", func(a, b *fake) {
		a.desc.ClusterCpuModel = "Haswell-noTSX"
		b.desc.CpuModels = []*apipb.CpuModel{{Name: "x86-64-v2"}, {Name: "Haswell-noTSX", Missing: []string{"avx2"}}}
	}, "Processor model", Warning, "Haswell-noTSX: s2 lacks avx2", nil},
	{"no model in common", func(a, b *fake) {
		a.desc.CpuModels, b.desc.CpuModels = a.desc.CpuModels[:1], b.desc.CpuModels[1:]
	}, "Processor model", Warning, "each model lacks something", nil},
	{"an older version", func(_, b *fake) { b.desc.CpuModels = nil }, "Processor model", Warning, "s2 did not report its models", nil},
	{"no bridge for a machine", func(a, b *fake) {
		a.desc.VirtualNetworks, b.desc.VirtualNetworks = external("s2=br7"), external("s2=br7")
	}, "Virtual network", Failed, "s2 has no bridge br7", nil},
	{"no bridge of a new node's, and no machine", func(a, _ *fake) {
		a.desc.VirtualNetworks = external()
		a.desc.VirtualNetworks[0].Machines = nil
	}, "Virtual network", Warning, "s2 has no bridge br0", nil},
	{"a bridge that is down", func(a, b *fake) {
		a.desc.VirtualNetworks, b.desc.Bridges.Bridges[0].Up = external("s2=br1"), false
	}, "Virtual network", Warning, "the bridge br1 of s2 is down", nil},
	{"bridges not known", func(a, b *fake) {
		a.desc.VirtualNetworks, b.desc.Bridges = external("s2=br1"), nil
	}, "Virtual network", Warning, "s2 does not report its bridges", nil},
	{
		"one name twice", func(_, b *fake) { b.desc.Name = "s1" }, "Names", Failed, "two nodes have the name s1",
		[]string{"Reservations", "Addresses", "Witness", "Volume"},
	},
	{"copied servers", func(a, b *fake) {
		a.desc.Machine = "m1"
		a.desc.Fingerprint = "f1"
		a.desc.Initiator = "iqn.golden"
		b.desc.Machine = "m1"
		b.desc.Fingerprint = "f1"
		b.desc.Initiator = "iqn.golden"
	}, "Identities", Failed, "s1 and s2 have the same iSCSI name iqn.golden: set a different name on one of them", nil},
	{"another cluster's", func(a, b *fake) {
		a.desc.Joined = true
		a.desc.ClusterId = "1"
		a.desc.ClusterName = "c1"
		b.desc.Joined = true
		b.desc.ClusterId = "2"
		b.desc.ClusterName = "c2"
	}, "Membership", Failed, "s2 is a node of cluster c2", []string{"Witness", "Volume", "Writes under load"}},
	{
		"cut", func(a, _ *fake) {
			a.cut["192.168.101.11"] = true
		}, "Reachability", Failed, "s1 cannot reach s2 at 192.168.101.11:7400: i/o timeout", nil,
	},
	{"a switch without jumbo frames", func(a, b *fake) {
		a.desc.Addresses[0].Mtu, b.desc.Addresses[0].Mtu = 9000, 9000
	}, "Packet size", Failed, "s1 to s2: a packet of 9000 bytes does not arrive, but small packets arrive", nil},
	{"different MTUs", func(_, b *fake) { b.desc.Addresses[0].Mtu = 9000 }, "Packet size", Warning, "from 1500 to 9000 bytes", nil},
	{"FUSE requests end", func(_, b *fake) {
		b.desc.FuseLimits = &apipb.FuseLimits{MaxRequestTimeout: 120}
	}, "FUSE timeouts", Warning, "on s2 fs.fuse.max_request_timeout is 120 s", nil},
	{
		"the key is everywhere", func(a, _ *fake) {
			a.desc.AuthorityEverywhere = true
		}, "Authority", Warning, "every present and former node", nil,
	},
	{
		"one network", func(a, b *fake) { a.desc.Addresses, b.desc.Addresses = a.desc.Addresses[:1], b.desc.Addresses[:1] },
		"Redundancy", Warning, "only 192.168.0.0/24", nil,
	},
	{
		"a network missing", func(_, b *fake) {
			b.desc.Addresses = b.desc.Addresses[:1]
		}, "Same networks", Warning, "s2 has no address on 192.168.101.0/24",
		[]string{"Redundancy"},
	},
	{
		"one address twice", func(a, b *fake) { b.desc.Addresses[0].Host = a.desc.Addresses[0].Host }, "Addresses", Failed,
		"both have the address 192.168.0.10",
		[]string{"Name resolution"},
	},
	{
		"LUN not seen", func(_, b *fake) {
			delete(b.luns, witnessLUN)
		}, "Same LUNs", Failed, "s2 does not see it", []string{"Reservations", "Volume", "Witness"},
	},
	{"two LUNs with one identity", func(a, b *fake) {
		for _, f := range []*fake{a, b} {
			f.luns["iscsi://san/q/2"] = disk.NewMemory(600<<20, 512)
			f.luns["iscsi://san/q/2"].SetInfo(func(i *disk.Info) { i.ID, i.URL = "naa.1", "iscsi://san/q/2" })
		}
	}, "LUN identities", Failed, "on s1, iscsi://san/q/1 and iscsi://san/q/2 both have the identity naa.1", []string{"Witness", "Volume"}},
	{"no LUN", func(a, b *fake) { a.luns, b.luns = nil, nil }, "Shared storage", Warning, "no node sees a LUN", nil},
	{
		"data", func(a, _ *fake) { a.holds[volumeLUN] = "an XFS file system" }, "Reservations", Skipped, "it contains an XFS file system",
		[]string{"Volume"},
	},
	{"in use", func(a, _ *fake) {
		_ = a.luns[witnessLUN].Nexus("other").Reserve(context.Background(), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 77})
	}, "Reservations", Skipped, "key 0x000000000000004d is registered", []string{"Volume", "Witness"}},
	{"slow", func(_, b *fake) { b.slow = 30_000 }, "Latency", Warning, "s2 reads a block in 30ms (p50), 30ms (p99)", nil},
	{"no APTPL", func(a, _ *fake) {
		a.answer = answering("capabilities", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Persist = false })
	}, "Abilities", Warning, "no APTPL", nil},
	{"resets without an answer", func(a, _ *fake) {
		a.answer = answering("capabilities", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { *r.TaskAborted = false })
	}, "Resets", Warning, "TAS=0", nil},
	{"a CHAP user for each node", func(a, _ *fake) {
		a.answer = answering("log-in-as", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Error = "Authentication failure" })
	}, "Sessions", Warning, "s1 cannot log in under the iSCSI name of s2: Authentication failure", nil},
	{"no reservations", func(a, _ *fake) {
		a.answer = answering("capabilities", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Reservations = false })
	}, "Abilities", Failed, "does not support persistent reservations", []string{"Reservations", "Volume", "Witness"}},
	{"loose", func(a, _ *fake) {
		a.answer = answering("reserve", func(q *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
			r.Conflict = r.Conflict && q.Type == witnessType
		})
	}, "Strictness", Warning, "wrong key", nil},
	{"writes get through", func(_, b *fake) {
		b.answer = answering("write", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Conflict = false })
	}, "Reservations", Failed, "a node that is not registered can write", []string{"Volume", "Witness"}},
	{"probe fails", func(_, b *fake) {
		b.answer = answering("write", func(_ *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) { r.Error = "path lost" })
	}, "Reservations", Failed, "s2, write: path lost", []string{"Volume", "Witness"}},
}

// findings combines the findings of all test files.
var findings = slices.Concat(general, takeovers)

// TestFindings injects one fault at a time, and checks that the right check reports it and that no other
// check fails.
func TestFindings(t *testing.T) {
	for _, tc := range findings {
		t.Run(tc.name, func(t *testing.T) {
			a, b := pair()
			tc.wrong(a, b)
			rep := validated(t, Options{}, a, b)
			found := false
			for _, c := range rep.Checks {
				hit := c.Name == tc.check && c.Result == tc.result && strings.Contains(c.Text, tc.text)
				found = found || hit
				if c.Result != Passed && c.Name != tc.check && !slices.Contains(tc.also, c.Name) {
					t.Errorf("unexpected finding: %v", c)
				}
				if (c.Result == Failed || c.Result == Warning) && c.Advice == "" {
					t.Errorf("finding has no advice: %v", c)
				}
			}
			if !found {
				t.Errorf("want check %q with result %s and text %q, got %v", tc.check, tc.result, tc.text, rep.Checks)
			}
			for url, m := range a.luns {
				have, _ := m.Nexus("look").Reservations(t.Context())
				if slices.ContainsFunc(have.Keys, func(k disk.Key) bool { return k != 77 }) {
					t.Errorf("Reservations of %s after validation = %v, want no key other than 77", url, have)
				}
			}
		})
	}
}

// TestReservationsOfOneLUN checks that a LUN with broken reservations is refused with the reason, and that
// other LUNs are not tested.
func TestReservationsOfOneLUN(t *testing.T) {
	a, b := pair()
	members := []Member{{"s1", a}, {"s2", b}}
	if err := Reservations(t.Context(), members, "t", "naa.1"); err != nil {
		t.Fatal(err)
	}
	if err := Reservations(t.Context(), members, "t", "naa.9"); err == nil || !strings.Contains(err.Error(), "no node sees it") {
		t.Fatalf("Reservations of an unknown LUN = %v, want an error containing \"no node sees it\"", err)
	}
	b.answer = func(r *apipb.ProbeLunRequest, res *apipb.ProbeLunResponse) {
		if r.Step == "write" {
			res.Conflict = false
		}
	}
	if err := Reservations(t.Context(), members, "t", "naa.1"); err == nil ||
		!strings.Contains(err.Error(), "a node that is not registered can write") {
		t.Fatalf("Reservations on a target that allows unregistered writes = %v, want an error that says so", err)
	}
	b.answer = nil
	a.holds["iscsi://san/q/1"] = "an XFS file system"
	if err := Reservations(t.Context(), members, "t", "naa.1"); err == nil || !strings.Contains(err.Error(), "XFS") {
		t.Fatalf("Reservations of a LUN with a file system = %v, want an error that names XFS", err)
	}
}

// TestInUse touches nothing on LUNs that are in use.
func TestInUse(t *testing.T) {
	a, b := pair()
	for url := range a.luns {
		a.holds[url] = "the witness of a Quorate cluster"
	}
	validated(t, Options{}, a, b)
	for _, s := range append(a.steps, b.steps...) {
		if s != "latency" && s != "capabilities" && s != "log-in-as" && s != "close" {
			t.Errorf("validation ran step %s on a LUN in use", s)
		}
	}
}

// TestNoLoadTestInRunningCluster checks that the load test is skipped, because it would slow down VMs on
// other LUNs of the SAN.
func TestNoLoadTestInRunningCluster(t *testing.T) {
	a, b := pair()
	for _, joined := range []bool{false, true} {
		a.steps = nil
		b.steps = nil
		a.desc.Joined = joined
		b.desc.Joined = joined
		validated(t, Options{}, a, b)
		if loaded := slices.Contains(append(a.steps, b.steps...), "load"); loaded == joined {
			t.Errorf("with joined = %v, the load test ran = %v, want %v", joined, loaded, !joined)
		}
	}
}

// TestHealthyClusterHasNoErrors checks that disks in use and reservation conflicts on the witness are not
// errors, and that the report lists the skipped tests.
func TestHealthyClusterHasNoErrors(t *testing.T) {
	a, b := pair()
	for _, f := range []*fake{a, b} {
		f.desc.Joined = true
		f.desc.ClusterId = "1"
		f.desc.ClusterName = "c1"
		f.desc.Disks = map[string]string{"naa.1": "the witness", "naa.2": "a shared volume"}
	}
	for url := range a.luns {
		a.holds[url], b.holds[url] = "the witness of a Quorate cluster", "the witness of a Quorate cluster"
		_ = a.luns[url].Nexus("witness").Reserve(t.Context(), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 77})
	}
	a.answer = func(q *apipb.ProbeLunRequest, r *apipb.ProbeLunResponse) {
		if q.Step == "capabilities" { // as nodes of an older version answer it
			r.Conflict = true
			r.Reservations = false
			r.Keys = nil
		}
	}
	rep := validated(t, Options{}, a, b)
	if rep.Errors > 0 {
		t.Errorf("got %d errors, want 0: %v", rep.Errors, rep.Checks)
	}
	told := 0
	for _, c := range rep.Checks {
		if c.Name == "Reservations" && c.Result == Skipped && strings.Contains(c.Text, "would disturb the cluster") {
			told++
		}
	}
	if told != 2 {
		t.Errorf("got %d skipped Reservations checks with a reason, want 2: %v", told, rep.Checks)
	}
	for _, s := range append(a.steps, b.steps...) {
		if s != "latency" && s != "capabilities" && s != "read-keys" && s != "log-in-as" && s != "close" {
			t.Errorf("validation ran step %s on a LUN in use", s)
		}
	}
}

// TestLUNsWithUnreachablePortal checks that an unreachable portal hides no LUN of another target, and is
// named if no LUN is found.
func TestLUNsWithUnreachablePortal(t *testing.T) {
	a, b := pair()
	members, away := []Member{{"s1", a}, {"s2", b}}, []string{"192.168.0.9:3260"}
	luns, err := LUNs(t.Context(), members, away)
	if err != nil || len(luns) != 2 || luns[0].SeenBy != 2 || luns[0].LUN.Url != "iscsi://san/q/1" {
		t.Errorf("LUNs = %v, %v, want two LUNs seen by both nodes", luns, err)
	}
	b.luns = nil
	if _, err := LUNs(t.Context(), members, away); err == nil || !strings.Contains(err.Error(), "node s2") ||
		!strings.Contains(err.Error(), away[0]) {
		t.Errorf("LUNs when s2 sees no LUN = %v, want an error that names s2 and the portal", err)
	}
}

// TestPortalFails checks that the report names the node and the portal that it cannot reach.
func TestPortalFails(t *testing.T) {
	a, b := pair()
	rep := validated(t, Options{Portals: []string{"192.168.0.1:3260"}}, a, b)
	i := slices.IndexFunc(rep.Checks, func(c *apipb.Check) bool { return c.Name == "SAN answers" })
	if c := rep.Checks[i]; c.Result != Failed || c.Subject != "s1" || !strings.Contains(c.Text, "portal 192.168.0.1:3260: no route to host") {
		t.Errorf("got check %v, want a failure of s1 that names the portal", c)
	}
}

func TestOptions(t *testing.T) {
	err := Options{Timeout: -1}.Validate()
	for _, field := range []string{"Session", "Timeout", "Now"} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("Validate = %v, want an error that names %s", err, field)
		}
	}
}

// TestPathsAreNoTwins checks that a second portal or target to the same LUN is not reported as a duplicate
// identity.
func TestPathsAreNoTwins(t *testing.T) {
	one := &apipb.Lun{Url: "iscsi://10.0.0.1:3260/iqn.san:a/1", Id: "naa.1", Serial: "A", Size: 1 << 30}
	for _, c := range []struct {
		url, serial string
		size        int64
		want        bool
	}{
		{"iscsi://10.0.1.1:3260/IQN.SAN:a/1", "A", 1 << 30, false},
		{"iscsi://10.0.1.1:3260/iqn.san:b/7", "A", 1 << 30, false},
		{"/dev/disk/by-id/x", "A", 1 << 30, false},
		{"iscsi://10.0.1.1:3260/iqn.san:a/2", "A", 1 << 30, true},
		{"iscsi://10.0.1.1:3260/iqn.san:b/1", "B", 1 << 30, true},
		{"iscsi://10.0.1.1:3260/iqn.san:b/1", "A", 2 << 30, true},
	} {
		if got := twins(one, &apipb.Lun{Url: c.url, Id: "naa.1", Serial: c.serial, Size: c.size}); got != c.want {
			t.Errorf("twins(%+v) = %v, want %v", c, got, c.want)
		}
	}
}

// external is a virtual network on br0, with the bridges NODE=BRIDGE of nodes.
func external(own ...string) []*apipb.VirtualNetworkInfo {
	v := &apipb.VirtualNetworkInfo{Name: "External Virtual Network", Bridge: "br0", Machines: []string{"sql"}}
	for _, text := range own {
		node, bridge, _ := strings.Cut(text, "=")
		v.Nodes = append(v.Nodes, &apipb.VirtualNetworkNode{Node: node, Bridge: bridge})
	}
	return []*apipb.VirtualNetworkInfo{v}
}

// TestVirtualNetworkOnEveryNode checks that the check passes when one node's bridge has a different name.
func TestVirtualNetworkOnEveryNode(t *testing.T) {
	a, b := pair()
	a.desc.VirtualNetworks = external("s2=br1")
	for _, c := range validated(t, Options{}, a, b).Checks {
		if c.Name == "Virtual network" {
			if c.Result != Passed || c.Text != "its bridge exists on every node and is up" {
				t.Errorf("got check %v, want passed", c)
			}
			return
		}
	}
	t.Error("the report has no check of the VM network")
}

// TestOneServerNamedTwice checks that a server is not compared with itself, and that two clones are
// distinguished.
func TestOneServerNamedTwice(t *testing.T) {
	a, b := pair()
	b.desc.Name = "s1"
	a.desc.Instance = "i1"
	b.desc.Instance = "i1"
	members := []Member{{"s1", a}, {"S1.LAB.LOCAL", b}}
	opt := Options{Session: "t", Now: a.now}
	_, err := Run(t.Context(), members, opt, func(*apipb.ValidateUpdate) {})
	if err == nil || !strings.Contains(err.Error(), "s1 and S1.LAB.LOCAL are the same server") {
		t.Errorf("Run with one server under two names = %v, want an error that says so", err)
	}
	b.desc.Instance = "i2"
	if _, err := Run(t.Context(), members, opt, func(*apipb.ValidateUpdate) {}); err != nil {
		t.Errorf("two servers of one name: %v", err)
	}
}

// TestSpareCapacity checks that a capacity shortage is reported even if the placement settings require no
// reserve.
func TestSpareCapacity(t *testing.T) {
	a, b := pair()
	for _, c := range []struct {
		s2     *pb.Node
		result string
		text   string
	}{
		{&pb.Node{Id: 2, Name: "s2", State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{MemoryMib: 16384}}, Passed, "have room"},
		{
			&pb.Node{Id: 2, Name: "s2", State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{MemoryMib: 4096}}, Warning,
			"if s1 failed, there would be no capacity for sql (8192 MiB)",
		},
		{&pb.Node{Id: 2, Name: "s2", State: pb.NodeState_NODE_STATE_DOWN}, Warning, "only one node is up"},
	} {
		s := &pb.State{
			Cluster: &pb.Cluster{Name: "c1"},
			Nodes:   map[uint64]*pb.Node{1: {Id: 1, Name: "s1", State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{MemoryMib: 16384}}, 2: c.s2},
			Groups:  map[string]*pb.Group{"sql": {Name: "sql", Type: cluster.TypeVM, Owner: 1, Desire: pb.Desire_DESIRE_STARTED, MemoryMib: 8192}},
		}
		rep := validated(t, Options{State: s}, a, b)
		i := slices.IndexFunc(rep.Checks, func(k *apipb.Check) bool { return k.Name == "Room for a failure" })
		if i < 0 || rep.Checks[i].Result != c.result || !strings.Contains(rep.Checks[i].Text, c.text) {
			t.Errorf("checks = %v, want a capacity check with %q", rep.Checks, c.text)
		}
	}
}
