package iscsi

import (
	"os"
	"slices"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// wire returns when a probe sent at a given time completes, and with which access state. Times are relative
// to the start.
type wire func(sent time.Duration) (time.Duration, scsi.Access)

func steady(trip time.Duration, a scsi.Access) wire {
	return func(sent time.Duration) (time.Duration, scsi.Access) { return sent + trip, a }
}

func until(at time.Duration, before, after wire) wire {
	return func(sent time.Duration) (time.Duration, scsi.Access) {
		if sent < at {
			return before(sent)
		}
		return after(sent)
	}
}

// stalls responds for 20 ms after each pause.
func stalls(pause time.Duration) wire {
	return func(sent time.Duration) (time.Duration, scsi.Access) {
		period := pause + 20*time.Millisecond
		return max(sent, sent/period*period+pause), scsi.Symmetric
	}
}

// firstMove probes two paths for a minute, and returns when the first path is abandoned, or 0.
func firstMove(busy bool, wires ...wire) time.Duration {
	zero := time.Unix(1e9, 0)
	all, next := []*health{{portal: "a"}, {portal: "b"}}, []time.Duration{0, 70 * time.Millisecond}
	for at := time.Duration(0); at < time.Minute; at += time.Millisecond {
		now, heard := zero.Add(at), zero
		for i, h := range all {
			if h.asked.IsZero() && at >= next[i] {
				h.asked = now
			}
			if due, access := wires[i](h.asked.Sub(zero)); !h.asked.IsZero() && at >= due {
				h.recordResponse(now, access)
				next[i] = at + probeEvery
			}
		}
		if busy {
			heard = now
		}
		if choose(all[0], all, now, heard, time.Time{}).to != nil {
			return at
		}
	}
	return 0
}

func TestWhenAPathIsLeft(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	well, dead := steady(ms, scsi.Symmetric), steady(time.Hour, scsi.Symmetric)
	for _, c := range []struct {
		name        string
		used, other wire
		busy        bool // commands complete on the active path
		from, to    time.Duration
	}{
		{"both are healthy", well, well, false, 0, 0},
		{"it falls silent", until(5*s, well, dead), well, false, 5*s + silentFor, 6 * s},
		{"only its probes hang", until(5*s, well, dead), well, true, 0, 0},
		{"the other falls silent", well, until(5*s, well, dead), false, 0, 0},
		{"both fall silent", until(5*s, well, dead), until(5*s, well, dead), false, 0, 0},
		{"the SAN stalls", stalls(3 * s), stalls(3 * s), false, 0, 0},
		{"the SAN is slow", steady(1500*ms, scsi.Symmetric), steady(s, scsi.Symmetric), false, 0, 0},
		{"TCP repeats a probe twice", until(5*s, well, until(5*s+250*ms, steady(620*ms, scsi.Symmetric), well)), well, false, 0, 0},
		{"it goes to standby", until(5*s, well, steady(ms, scsi.Standby)), steady(ms, scsi.NonOptimized), true, 5 * s, 5*s + 250*ms},
		{"the other is in standby", until(5*s, well, dead), steady(ms, scsi.Standby), false, 0, 0},
		{"the other is optimized", steady(ms, scsi.NonOptimized), steady(5*ms, scsi.Optimized), true, steadyFor, steadyFor + s},
		{"the other is faster, and not optimized", steady(50*ms, scsi.Optimized), steady(ms, scsi.NonOptimized), true, 0, 0},
		{"the other is a little faster", steady(8*ms, scsi.Symmetric), well, true, 0, 0},
		{"the other is much faster", steady(30*ms, scsi.Symmetric), well, true, steadyFor, steadyFor + 2*s},
	} {
		if at := firstMove(c.busy, c.used, c.other); at < c.from || at > c.to {
			t.Errorf("%s: left at %v, want from %v to %v", c.name, at, c.from, c.to)
		}
	}
}

func TestResponsivePathWithoutTheLUNIsAbandoned(t *testing.T) {
	now := time.Unix(1e9, 0)
	used, other := &health{}, &health{asked: now}
	used.fail(disk.ErrNoUnit)
	other.recordResponse(now, scsi.Symmetric)
	if m := choose(used, []*health{used, other}, now, now, now); m.to != other || !m.urgent {
		t.Errorf("choose = %+v, want an urgent switch to the other path", m)
	}
}

func TestAlternatives(t *testing.T) {
	two := []string{"10.0.0.1:3260", "10.0.1.1:3260"}
	if got := Alternatives("192.0.2.1:3260", append([]string{"0.0.0.0:3260", "127.0.0.1:3260", "[fe80::1]:3260"}, two...)); !slices.Equal(got,
		two) {
		t.Errorf("Alternatives = %v, want %v", got, two)
	}
	if got := Alternatives("192.0.2.1:3260", []string{"10.0.0.1:3260", "[::]:3260"}); got != nil {
		t.Errorf("Alternatives of one portal behind address translation = %v, want nil", got)
	}
}

func TestBookOutlivesDamage(t *testing.T) {
	const target = "iqn.2026-11.test:SAN"
	b := NewBook(t.TempDir())
	if err := b.Add(target, "10.0.0.1", "no portal"); err != nil {
		t.Fatal(err)
	}
	if got := b.read("iqn.2026-11.test:san").Portals; len(got) != 1 || got["10.0.0.1:3260"] {
		t.Errorf("portals = %v, want only the valid one, not yet reached", got)
	}
	if err := os.WriteFile(b.file(target), []byte(`{"portals": 3`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := b.Add(target, "10.0.1.1"); err != nil || len(b.read(target).Portals) != 1 {
		t.Errorf("Add to a damaged file gave %v, %v; want one portal", b.read(target), err)
	}
}
