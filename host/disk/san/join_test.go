//go:build cgo

package san

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

const secondIQN = testIQN + ".port2"

func logIn(t *testing.T, s *San, portals ...string) {
	t.Helper()
	for _, portal := range portals {
		if _, err := s.Login(t.Context(), portal, "", iscsi.CHAP{}); err != nil {
			t.Fatal(err)
		}
	}
}

func admit(t *testing.T, s *San, url string, key disk.Key) *disk.Guard {
	t.Helper()
	lun, err := s.Open(t.Context(), url, "volume")
	if err != nil {
		t.Fatal(err)
	}
	g, err := disk.NewGuard(lun, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	if err := g.Admit(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	return g
}

// TestTargetForEachPort checks that a LUN survives the loss of either port of an array whose ports are separate targets,
// both if it is new and if a cluster already uses it.
func TestTargetForEachPort(t *testing.T) {
	skip.IfShort(t)
	if tgttest.LIO() {
		skip.NotApplicable(t, "the relay is made for tgt")
	}
	_, portal := startTarget(t)
	ports := []*tgttest.Cable{
		tgttest.NewCable(t, tgttest.Renamed(t, portal, testIQN, testIQN), 0),
		tgttest.NewCable(t, tgttest.Renamed(t, portal, testIQN, secondIQN), 0),
	}
	for key := disk.Key(1); key <= 2; key++ { // the second node finds the key of the first
		s := openSan(t, t.TempDir())
		logIn(t, s, ports[0].Portal, ports[1].Portal)
		g := admit(t, s, iscsi.URL(ports[0].Portal, testIQN, 1), key)
		for round := range byte(2) {
			var active string
			wait.For(t, "one path is active and one ready", func() bool {
				paths := disk.PathsOf(g.LUN())
				i := slices.IndexFunc(paths, func(p disk.Path) bool { return p.State == disk.PathActive })
				if len(paths) != 2 || i < 0 {
					return false
				}
				active = paths[i].Portal
				return paths[1-i].State == disk.PathReady
			})
			lost := ports[slices.IndexFunc(ports, func(c *tgttest.Cable) bool { return c.Portal == active })]
			lost.Break()
			want, got := bytes.Repeat([]byte{round + 1}, 4096), make([]byte, 4096)
			err := disk.ErrPathLost
			wait.For(t, "a write gets through", func() bool {
				err = errors.Join(g.WriteAt(t.Context(), want, 1<<20), g.ReadAt(t.Context(), got, 1<<20))
				return !errors.Is(err, disk.ErrPathLost)
			})
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("write and read after the loss of %s = %v, data %x...; want %x...", active, err, got[:4], want[:4])
			}
			lost.Mend()
		}
		r, err := g.LUN().Reservations(t.Context())
		if err != nil || slices.ContainsFunc(r.Keys, func(k disk.Key) bool { return isProbeKey(uint64(k)) }) {
			t.Errorf("Reservations = %+v, %v; want no key of a probe", r, err)
		}
	}
}

// TestTwoSANsWithOneIdentityAreNotJoined has two targets that describe their LUNs alike.
func TestTwoSANsWithOneIdentityAreNotJoined(t *testing.T) {
	skip.IfShort(t)
	_, first := startTarget(t)
	_, second := startTarget(t, func(o *tgt.Options) { o.IQN = secondIQN })
	for key := disk.Key(1); key <= 2; key++ {
		s := openSan(t, t.TempDir())
		logIn(t, s, first, second)
		if g := admit(t, s, iscsi.URL(first, testIQN, 1), key); disk.HasPaths(g.LUN()) {
			t.Errorf("node %d has the paths %+v, want only the portal of the URL", key, disk.PathsOf(g.LUN()))
		}
	}
}

func TestLoginUnderAnotherName(t *testing.T) {
	skip.IfShort(t)
	if tgttest.LIO() {
		skip.NotApplicable(t, "the relay is made for tgt")
	}
	_, portal := startTarget(t, func(o *tgt.Options) { o.User, o.Password = tgttest.CHAPUser, tgttest.CHAPPassword })
	for _, quirk := range []tgttest.Quirk{{}, tgttest.UserForEachNode} {
		s, portal := openSan(t, t.TempDir()), quirk.Before(t, portal)
		if err := s.keep([]favourite{{portal, testIQN, secret{User: quirk.UserOf(s.name), Password: tgttest.CHAPPassword}}}); err != nil {
			t.Fatal(err)
		}
		res, err := s.Probe(t.Context(), ProbeRequest{
			URL: iscsi.URL(portal, testIQN, 1), Step: "log-in-as", Initiator: "iqn.2026-11.test.quorate:other", Session: "test",
		})
		if refused := strings.Contains(res.Error, "Authentication failure"); err != nil || refused != quirk.CHAP || !refused && res.Error != "" {
			t.Errorf("login under another name with the quirk %q = %q, %v; want refused: %v", quirk.Name, res.Error, err, quirk.CHAP)
		}
	}
}
