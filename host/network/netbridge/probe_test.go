package netbridge

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/test/kit/skip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// cable creates a NIC for the current namespace, and returns it with the file of its other end.
func cable(t *testing.T, name string) (netlink.Link, *os.File) {
	t.Helper()
	nic := &netlink.Tuntap{LinkAttrs: named(name), Mode: netlink.TUNTAP_MODE_TAP, Flags: netlink.TUNTAP_NO_PI, Queues: 1, NonPersist: true}
	must(t, netlink.LinkAdd(nic))
	return nic, nic.Fds[0]
}

// switchedNode creates a namespace whose bridge br0 has the uplink eth0, and returns the switch's end of its cable.
func switchedNode(t *testing.T) (netns.NsHandle, *os.File) {
	t.Helper()
	ns := enterNamespace(t)
	wire := addLink(t, &netlink.Bridge{LinkAttrs: named("wire")}, nil)
	tap, end := cable(t, "end")
	addLink(t, &netlink.Veth{LinkAttrs: named("eth0"), PeerName: "peer"}, addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil))
	for _, port := range []netlink.Link{tap, &netlink.Veth{LinkAttrs: named("peer")}} {
		must(t, netlink.LinkSetMaster(port, wire))
		must(t, netlink.LinkSetUp(port))
	}
	return ns, end
}

// forward is one direction of a switch that lacks VLAN 43 and has 44 as its native VLAN.
func forward(from, to *os.File) {
	for frame := make([]byte, 2048); ; {
		n, err := from.Read(frame)
		if err != nil {
			return
		}
		if binary.BigEndian.Uint16(frame[12:]) != unix.ETH_P_8021Q {
			continue
		}
		switch binary.BigEndian.Uint16(frame[14:]) {
		case 43:
		case 44:
			to.Write(slices.Concat(frame[:12], frame[16:n]))
		default:
			to.Write(frame[:n])
		}
	}
}

// probeAll runs a probe of VLANs 42 to 44 in each namespace, by the name of its node.
func probeAll(t *testing.T, nodes map[string]netns.NsHandle) map[string][]*Interface {
	t.Helper()
	var wg sync.WaitGroup
	var mu sync.Mutex
	results := map[string][]*Interface{}
	for name, ns := range nodes {
		wg.Go(func() {
			runtime.LockOSThread()
			if err := netns.Set(ns); err != nil {
				t.Error(err)
				return
			}
			probe := Probe{Session: "t", Node: name, Bridge: "br0", VLANs: []uint32{42, 43, 44}, Duration: 3 * time.Second}
			got, err := probe.Run(t.Context())
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			results[name] = got
		})
	}
	wg.Wait()
	return results
}

func TestProbeFindsWhatTheSwitchDoesToEachVLAN(t *testing.T) {
	ns1, end1 := switchedNode(t)
	ns2, end2 := switchedNode(t)
	defer end1.Close()
	defer end2.Close()
	go forward(end1, end2)
	go forward(end2, end1)
	results := probeAll(t, map[string]netns.NsHandle{"s1": ns1, "s2": ns2})
	for node, peer := range map[string]string{"s1": "s2", "s2": "s1"} {
		want := Interface{
			Name: "eth0", Uplink: "eth0",
			Received: map[Sender][]uint32{{peer, "eth0"}: {42}}, Mistagged: []uint32{44}, Diverted: map[uint32]string{},
		}
		if got := results[node]; len(got) != 1 {
			t.Errorf("the probe reported %d interfaces of %s, want 1", len(got), node)
		} else if !reflect.DeepEqual(*got[0], want) {
			t.Errorf("%s: %+v, want %+v", node, *got[0], want)
		}
	}
}

func TestProbeTestsTheStandbyMemberOfABond(t *testing.T) {
	ns := enterNamespace(t)
	bond := netlink.NewLinkBond(named("bond0"))
	bond.Mode = netlink.BOND_MODE_ACTIVE_BACKUP
	if err := netlink.LinkAdd(bond); errors.Is(err, unix.EOPNOTSUPP) {
		skip.NotApplicable(t, "this kernel has no bonding")
	}
	nic0, end0 := cable(t, "eth0")
	nic1, end1 := cable(t, "eth1")
	defer end0.Close()
	defer end1.Close()
	go forward(end0, end1)
	go forward(end1, end0)
	must(t, errors.Join(netlink.LinkSetMaster(nic0, bond), netlink.LinkSetMaster(nic1, bond), netlink.LinkSetUp(bond)))
	must(t, netlink.LinkSetMaster(bond, addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil)))
	attrs := named("bond0.42")
	attrs.ParentIndex = bond.Index
	addLink(t, &netlink.Vlan{LinkAttrs: attrs, VlanId: 42}, nil)
	got := probeAll(t, map[string]netns.NsHandle{"s1": ns})["s1"]
	if len(got) != 2 {
		t.Fatalf("the probe reported %d interfaces, want 2", len(got))
	}
	for i, r := range got {
		if r.Uplink != "bond0" || !slices.Equal(r.Received[Sender{"s1", got[1-i].Name}], []uint32{42}) || r.Diverted[42] != "bond0.42" {
			t.Errorf("probe result = %+v, want uplink bond0, VLAN 42 received from the other member and diverted to bond0.42", *r)
		}
	}
}

func TestProbeLimits(t *testing.T) {
	for want, change := range map[string]func(*Probe){
		"1 to 255 bytes": func(p *Probe) { p.Node = strings.Repeat("n", 256) },
		"1 to 256 at":    func(p *Probe) { p.VLANs = nil },
		"1 to 4094":      func(p *Probe) { p.VLANs = []uint32{4095} },
		"1 to 20 s":      func(p *Probe) { p.Duration = time.Hour },
	} {
		p := Probe{Session: "t", Node: "s1", VLANs: []uint32{1}, Duration: time.Second}
		change(&p)
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestPayloadRoundTrips(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string { return strings.Repeat("x", random.IntN(maxProbeName+1)) }
	for range 1000 {
		want := payload{text(), Sender{text(), text()}, random.Uint32N(4095)}
		data := want.encode()
		if got, ok := decodePayload(append(data, 0, 0)); !ok || got != want {
			t.Fatalf("%+v, want %+v", got, want)
		}
		if _, ok := decodePayload(data[:random.IntN(len(data))]); ok {
			t.Fatalf("a truncated %+v is accepted", want)
		}
	}
}

func FuzzPayload(f *testing.F) {
	f.Add(payload{"t", Sender{"s1", "eth0"}, 42}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, ok := decodePayload(data); ok && !bytes.HasPrefix(data, p.encode()) {
			t.Fatalf("decodePayload(%q) = %+v, which encodes to different bytes", data, p)
		}
	})
}
