package netplan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/host/network/netplan/netplanpb"
)

const (
	management = "management nics=eno1,eno2 subnet=192.168.100.0/24 gateway=192.168.100.1"
	storage    = "storage nics=eno3 subnet=10.0.0.0/24 mtu=9000"
	migration  = "migration nics=eno1,eno2 subnet=10.30.0.0/24 vlan=30"
	machines   = "vms nics=eno1,eno2"
)

// twoServers have four NICs and one address each. The first two NICs are in the same VLAN.
func twoServers() Surroundings {
	in := Surroundings{Served: []string{"192.168.100.200"}, Portals: []string{"10.0.0.1:3260"}}
	for number := 1; number <= 2; number++ {
		s := &Survey{Name: fmt.Sprint("s", number), Gateway: "192.168.100.1"}
		for i := 1; i <= 4; i++ {
			s.Nics = append(s.Nics, &NIC{
				Name: fmt.Sprint("eno", i), Mac: fmt.Sprintf("02:00:00:00:0%d:0%d", number, i), Enabled: true, Link: true, Mtu: 1500, SpeedMbit: 1000,
				Port: &netplanpb.SwitchPort{Switch: "core", Port: fmt.Sprintf("%d/%d", number, i), Vlan: uint32(max(i, 2))},
			})
		}
		s.Nics[0].Addresses = []*netplanpb.NicAddress{{Prefix: fmt.Sprintf("192.168.100.1%d/24", number), Mtu: 1500}}
		in.Servers = append(in.Servers, s)
	}
	return in
}

// complete takes lines of networks, and lines of servers that begin with a plus.
func complete(in Surroundings, lines ...string) (Change, error) {
	typed := &Plan{}
	for _, line := range lines {
		if rest, isServer := strings.CutPrefix(line, "+"); isServer {
			s, err := ParseServer(rest)
			if err != nil {
				return Change{}, err
			}
			typed.Servers = append(typed.Servers, s)
			continue
		}
		n, err := ParseNetwork(line)
		if err != nil {
			return Change{}, err
		}
		typed.Networks = append(typed.Networks, n)
	}
	change, faults := Complete(typed, in)
	return change, faults.Err()
}

func mustComplete(t *testing.T, in Surroundings, lines ...string) Change {
	t.Helper()
	change, err := complete(in, lines...)
	if err == nil {
		err = Verify(change.Plan)
	}
	if err != nil {
		t.Fatalf("%q: %v", lines, err)
	}
	return change
}

func TestPlanIsReadAsPeopleTypeIt(t *testing.T) {
	want := mustComplete(t, twoServers(), management).Plan
	for _, line := range []string{
		"Management: NICs = eno2, eno1 Subnet = 192.168.100.11 / 24 Gateway=192.168.100.001 MTU=1500\r\n",
		"management\u00a0nics=eno1+eno2 subnet=192.168.100.0/255.255.255.0 gateway=192.168.100.1/24 vlan=none bond=Active-Standby",
		"management nics=eno1;eno2 subnet=１９２.168.100.0/24 gateway=192.168.100.1",
	} {
		if got := mustComplete(t, twoServers(), line).Plan; !proto.Equal(got, want) {
			t.Errorf("%q is read as %v, want %v", line, got, want)
		}
	}
}

func TestMistakesAreRefusedByName(t *testing.T) {
	for line, want := range map[string]string{
		"backup nics=eno3":                                 `"backup" is not a network`,
		"storage nics=eno3 speed=10":                       `no setting "speed"`,
		"storage nics=eno3 nics=eno4":                      "twice",
		"storage nics=eno9 subnet=10.0.0.0/24":             `s2 has no NIC "eno9"`,
		"storage nics=eno3 subnet=10.0.0.0":                `"10.0.0.0": use an IPv4 subnet`,
		"storage nics=eno3 subnet=10.0.0.0/255.0.255.0":    "use an IPv4 subnet",
		"storage nics=eno3 subnet=fd00::/24":               "use an IPv4 subnet",
		"storage nics=eno3 subnet=10.0.0.64/28":            "s1 has no address for storage",
		"storage nics=eno3 subnet=192.168.0.0/16":          "overlap",
		"storage nics=eno2 subnet=10.0.0.0/24":             "share NICs",
		"storage nics=eno3,eno4 bond=rr mtu=90000":         `"rr": use active-backup or lacp; the MTU of storage is "90000"`,
		"storage nics=eno1,eno2 subnet=10.0.0.0/24 vlan=1": "VLAN 1",
		"migration nics=eno1,eno2 vlan=7 mtu=9000":         "management has no VLAN of its own",
		"vms2 nics=eno3 bridge=br*":                        `"br*"`,
		"vms2 nics=eno3 bridge=eno4":                       `"eno4"`,
		"vms2 nics=eno3 bridge=br0":                        "the same bridge",
		"vms2 nics=eno3 vlans=1-999":                       "at most 256",
		"+s3 management=192.168.100.13":                    `"s3": use one of s1, s2`,
		"+s1 management=192.168.100.12":                    "belongs to s2",
		"+s1 management=192.168.100.1":                     "belongs to the gateway",
		"+s1 management=192.168.100.200":                   "belongs to the cluster",
		"+s1 management=192.168.100.255":                   "not the address of a host",
		"+s1 eno2=eno1":                                    `"s1 eno1" is in the plan twice`,
		"+s1 eno7=eno3":                                    `no setting "eno7"`,
	} {
		if _, err := complete(twoServers(), management, machines, line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want a refusal with %q", line, err, want)
		}
	}
}

func TestPlanTakesNothingThatIsNeeded(t *testing.T) {
	in := twoServers()
	in.Servers[0].Nics[0].Bridge, in.Servers[0].Nics[0].HasVms = "lan", true
	in.ReachedAt = map[string]string{"s2": "192.168.100.12:7400"}
	_, err := complete(in, "management nics=eno1 subnet=10.5.0.0/24")
	for _, want := range []string{"s1 would lose the bridge lan", "the subnet of 192.168.100.200", "s2 is reached at 192.168.100.12"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the refusal %q lacks %q", err, want)
		}
	}
}

func TestStorageKeepsTheSubnetOfItsPortal(t *testing.T) {
	in := twoServers()
	in.Servers[0].Nics[2].Addresses = []*netplanpb.NicAddress{{Prefix: "10.0.0.11/24"}}
	mustComplete(t, in, management, storage)
	_, err := complete(in, management, "storage nics=eno3 subnet=10.0.5.0/24")
	if !strings.Contains(fmt.Sprint(err), "s1 would leave the subnet of 10.0.0.1:3260") {
		t.Errorf("a mistyped subnet for storage: got %v, want a refusal that names the portal", err)
	}
}

func TestWarningsNameWhatAServerLoses(t *testing.T) {
	in := twoServers()
	in.Servers[1].ManagedBy = "ifupdown"
	nics := in.Servers[0].Nics
	nics[0].Addresses[0].Leased, nics[0].Routes = true, []string{"172.16.0.0/12"}
	nics[1].Addresses, nics[1].SpeedMbit = []*netplanpb.NicAddress{{Prefix: "2001:db8::1/64"}}, 100
	change := mustComplete(t, in, management)
	for _, want := range []string{"s2 is left alone", "without DHCP", "route to 172.16.0.0/12", "2001:db8::1/64", "port 1/2) runs at 100"} {
		if got := fmt.Sprint(change.Warnings.Err()); !strings.Contains(got, want) {
			t.Errorf("the warnings %q lack %q", got, want)
		}
	}
	if !slices.Equal(change.Servers, []string{"s1"}) {
		t.Errorf("the plan changes %q, want only s1", change.Servers)
	}
}

func TestNICsAreFollowedByTheirAddresses(t *testing.T) {
	in := twoServers()
	in.Current = mustComplete(t, in, management, storage, "+S2 eno3=02-00-00-00-02-04 storage=10.0.0.99").Plan
	for _, s := range in.Servers {
		s.Kept = in.Current
		s.Nics[0].Name, s.Nics[2].Name = s.Nics[2].Name, s.Nics[0].Name
	}
	if again := mustComplete(t, in); again.Servers != nil || !proto.Equal(again.Plan, in.Current) {
		t.Errorf("after NICs were renamed, the plan is %v and changes %q; want %v", again.Plan, again.Servers, in.Current)
	}
	if idle := mustComplete(t, in, management).Plan.Servers[1].Idle; !slices.Equal(idle, []string{"02:00:00:00:02:04"}) {
		t.Errorf("without storage, the idle NICs of s2 are %q, want the one that has left the plan", idle)
	}
}

func TestProposalFollowsTheCabling(t *testing.T) {
	const first = "management nics=eno1,eno2 bond=active-backup subnet=192.168.100.0/24 gateway=192.168.100.1 mtu=1500; "
	const shared = "vms nics=eno1,eno2 bond=active-backup bridge=br0 mtu=1500; "
	for want, recable := range map[string]func(s1, s2 []*NIC){
		first + shared + "storage nics=eno3 mtu=1500; storage2 nics=eno4 mtu=1500; ": func(_, _ []*NIC) {},
		first + shared + "storage nics=eno4 mtu=1500; ":                              func(_, s2 []*NIC) { s2[2].Link = false },
		first + "vms nics=eno3,eno4 bond=lacp bridge=br0 mtu=1500; ": func(s1, _ []*NIC) {
			s1[2].Port = &netplanpb.SwitchPort{Aggregated: true}
			s1[3].Port = s1[2].Port
		},
		first + shared + "storage nics=eno4 subnet=10.0.0.0/24 mtu=9000; " +
			"migration nics=eno3 subnet=10.3.0.0/16 vlan=3 mtu=1500; ": func(s1, _ []*NIC) {
			s1[2].Addresses = []*netplanpb.NicAddress{{Prefix: "10.3.0.7/16", Vlan: 3, Mtu: 1500}}
			s1[3].Addresses = []*netplanpb.NicAddress{{Prefix: "10.0.0.7/24", Mtu: 9000}}
		},
	} {
		in, got := twoServers(), ""
		recable(in.Servers[0].Nics, in.Servers[1].Nics)
		for _, n := range Propose(in.Servers, in.Portals).Networks {
			got += NetworkLine(n) + "; "
		}
		if got != want {
			t.Errorf("the proposal is\n%s\nwant\n%s", got, want)
		}
	}
}

func TestFilesPutTheServersVLANOnTheBridge(t *testing.T) {
	files := Files(Layout(mustComplete(t, twoServers(), management, machines, storage, migration).Plan, "s2")...)
	for name, lines := range map[string][]string{
		"nic-020000000202.network": {"PermanentMACAddress=02:00:00:00:02:02", "Bond=bond-management", "MTUBytes=1500"},
		"nic-020000000203.network": {"Address=10.0.0.12/24", "MTUBytes=9000"},
		"bond-management.network":  {"Bridge=br0", "PVID=1", "VLAN=30"},
		"br0.network":              {"Address=192.168.100.12/24", "Gateway=192.168.100.1", "VLAN=vlan-migration", "VLAN=30"},
		"vlan-migration.netdev":    {"Id=30"},
	} {
		for _, line := range lines {
			if !strings.Contains(files[name], "\n"+line+"\n") {
				t.Errorf("%s lacks %s:\n%s", name, line, files[name])
			}
		}
	}
}

func TestNoTextOfAPlanBecomesALineOfAFile(t *testing.T) {
	const more = "\nDHCP=yes"
	for i, spoil := range []func(*Plan){
		func(p *Plan) { p.Networks[0].Gateway += more },
		func(p *Plan) { p.Networks[0].Gateway += "\n" },
		func(p *Plan) { p.Networks[0].Name += more },
		func(p *Plan) { p.Networks[1].Bridge = "../../x" },
		func(p *Plan) { p.Servers[1].Nics["eno2"] += more },
		func(p *Plan) { p.Servers[1].Addresses[Management] += more },
		func(p *Plan) { p.Servers[1].Idle = []string{more} },
	} {
		plan := mustComplete(t, twoServers(), management, machines).Plan
		spoil(plan)
		if Verify(plan) == nil {
			t.Errorf("spoiled plan %d passes: %v", i, plan)
		}
	}
}

// checkLine checks that a plan with any line is either refused, or valid and the same when its own lines are read again.
func checkLine(t *testing.T, line string) (accepted bool) {
	change, err := complete(twoServers(), management, line)
	if err != nil {
		return false
	}
	var lines []string
	for _, n := range change.Plan.Networks {
		lines = append(lines, NetworkLine(n))
	}
	for _, s := range change.Plan.Servers {
		lines = append(lines, "+"+ServerLine(s))
	}
	if again := mustComplete(t, twoServers(), lines...).Plan; !proto.Equal(again, change.Plan) {
		t.Errorf("%q gives %v, whose lines give %v", line, change.Plan, again)
	}
	return true
}

func TestRandomLinesSurviveARoundTrip(t *testing.T) {
	random, accepted := rand.New(rand.NewPCG(59, 3)), 0
	words := strings.Fields("nics=eno3 nics=eno4,eno3 nics=eno2+eno1 subnet=10.1.2.3/16 subnet=010.0.0.0/8 " +
		"vlan=030 mtu=9000 bond=LACP vlans=9,2-4 =")
	for range 2000 {
		line := Names[random.IntN(len(Names))]
		for range 1 + random.IntN(4) {
			line += " " + words[random.IntN(len(words))]
		}
		if checkLine(t, line) {
			accepted++
		}
	}
	if accepted < 100 {
		t.Errorf("only %d lines were valid, want at least 100", accepted)
	}
}

func FuzzLine(f *testing.F) {
	for _, line := range []string{storage, migration, machines, "+s2 eno2=eno4 management=192.168.100.9"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) { checkLine(t, line) })
}
