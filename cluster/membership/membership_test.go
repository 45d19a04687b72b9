package membership

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"quorate/test/kit/port"
	"quorate/test/kit/wait"
)

func start(t *testing.T, name string, key byte) (*Gossip, string) {
	t.Helper()
	p := port.Reserve(t)
	g, err := Start(Options{
		Name: name, Advertise: "127.0.0.1", Port: p, Key: bytes.Repeat([]byte{key}, 32), Addresses: func(string) []string { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Stop() })
	return g, fmt.Sprintf("127.0.0.1:%d", p)
}

// TestPing checks that any node with the key responds to a UDP ping, whatever its name.
func TestPing(t *testing.T) {
	a, _ := start(t, "s1", 1)
	_, addr := start(t, "s2", 1)
	_, foreign := start(t, "s3", 2)
	if err := a.Ping(t.Context(), addr); err != nil {
		t.Error(err)
	}
	if err := a.Ping(t.Context(), foreign); err == nil || !strings.Contains(err.Error(), foreign) {
		t.Errorf("Ping of a node with another key = %v, want an error with its address", err)
	}
}

func TestOnlyHoldersOfTheKeyAreHeard(t *testing.T) {
	a, addr := start(t, "s1", 1)
	b, _ := start(t, "s2", 1)
	stranger, _ := start(t, "s3", 2)
	if err := b.Join(map[string]string{"s1": addr}); err != nil {
		t.Fatal(err)
	}
	if err := stranger.Join(map[string]string{"s1": addr}); err == nil {
		t.Fatal("Join with another key succeeded, want an error")
	}
	if !wait.True(wait.Limit, func() bool { return a.States()["s2"] == Alive }) {
		t.Fatalf("states on s1 = %v, want s2 alive", a.States())
	}
	if _, seen := a.States()["s3"]; seen {
		t.Fatal("s1 sees s3, which has another key")
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	if !wait.True(wait.Limit, func() bool { return a.States()["s2"] != Alive }) {
		t.Fatalf("states on s1 after s2 stopped = %v, want s2 not alive", a.States())
	}
}

func TestNeverInTheClear(t *testing.T) {
	if _, err := Start(Options{Name: "s1", Advertise: "127.0.0.1", Port: 7402}); err == nil {
		t.Fatal("Start without a key succeeded")
	}
}

// TestGossipSpansNetworks checks that gossip uses another network when the address that memberlist knows is
// unreachable.
func TestGossipSpansNetworks(t *testing.T) {
	where := map[string]string{}
	var mu sync.Mutex
	addresses := func(name string) []string {
		mu.Lock()
		defer mu.Unlock()
		return []string{"127.0.0.1:9", where[name]} // discard: nobody listens
	}
	var all []*Gossip
	for _, name := range []string{"s1", "s2"} {
		p := port.Reserve(t)
		mu.Lock()
		where[name] = fmt.Sprintf("127.0.0.1:%d", p)
		mu.Unlock()
		g, err := Start(Options{Name: name, Advertise: "127.0.0.1", Port: p, Key: bytes.Repeat([]byte{1}, 32), Addresses: addresses})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { g.Stop() })
		all = append(all, g)
	}
	if err := all[1].Join(map[string]string{"s1": "127.0.0.1:9"}); err != nil {
		t.Fatal(err)
	}
	if !wait.True(wait.Limit, func() bool { return all[0].States()["s2"] == Alive && all[1].States()["s1"] == Alive }) {
		t.Fatalf("s1 sees %v, s2 sees %v, want each to see the other alive", all[0].States(), all[1].States())
	}
	// A packet that only the second address takes is answered.
	if _, err := all[1].list.Ping("s1", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9}); err != nil {
		t.Fatal(err)
	}
}

// TestKeyChangesUnderway checks that the new key works immediately, and that the old key is rejected once the
// change is complete.
func TestKeyChangesUnderway(t *testing.T) {
	a, addr := start(t, "s1", 1)
	b, _ := start(t, "s2", 1)
	if err := b.Join(map[string]string{"s1": addr}); err != nil {
		t.Fatal(err)
	}
	next := bytes.Repeat([]byte{2}, 32)
	if err := a.SetKey(next); err != nil {
		t.Fatal(err)
	}
	if err := b.SetKey(next); err != nil {
		t.Fatal(err)
	}
	if err := b.Join(map[string]string{"s1": addr}); err != nil {
		t.Fatalf("both have the new key: %v", err)
	}
	a.mu.Lock()
	a.forgetLocked()
	a.mu.Unlock()
	late, _ := start(t, "s3", 1)
	if err := late.Join(map[string]string{"s1": addr}); err == nil {
		t.Error("Join with the old key succeeded")
	}
}

func TestNonMemberIsIgnored(t *testing.T) {
	p := port.Reserve(t)
	a, err := Start(Options{
		Name: "s1", Advertise: "127.0.0.1", Port: p, Key: bytes.Repeat([]byte{1}, 32), Addresses: func(string) []string { return nil },
		Admit: func(name string) error {
			if name == "removed" {
				return fmt.Errorf("%s is no member", name)
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Stop() })
	removed, _ := start(t, "removed", 1)
	member, _ := start(t, "s2", 1)
	for _, g := range []*Gossip{removed, member} {
		_ = g.Join(map[string]string{"s1": fmt.Sprintf("127.0.0.1:%d", p)}) // what s1 sees counts
	}
	if !wait.True(wait.Limit, func() bool { return a.States()["s2"] == Alive }) {
		t.Fatalf("states on s1 = %v, want s2 alive", a.States())
	}
	if _, seen := a.States()["removed"]; seen {
		t.Error("s1 sees a node that was removed")
	}
}
