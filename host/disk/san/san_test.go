//go:build cgo

package san

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

const testIQN = "iqn.2026-11.test.quorate:san"

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startTarget runs a tgtd on loopback and returns its portal.
func startTarget(t *testing.T, change ...func(*tgt.Options)) (tgttest.Target, string) {
	t.Helper()
	o := tgt.Options{IQN: testIQN, LUNs: []tgt.LUN{
		{Number: 1, Name: "Q", Size: 128 << 20, ID: "51000001", Serial: "A0001"},
		{Number: 2, Name: "V", Size: 1 << 30, ID: "51000002", Serial: "B0002"},
	}}
	return tgttest.Start(t, o, change...)
}

func openSan(t *testing.T, dir string) *San {
	t.Helper()
	s, err := Open(Options{StateDir: dir, Log: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// TestFavourites keeps a target over a restart, and finds its LUNs by identity,
// serial number and URL.
func TestFavourites(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	target, portal := startTarget(t)
	dir := t.TempDir()
	s := openSan(t, dir)
	seen, err := s.Discover(ctx, portal, iscsi.CHAP{})
	if err != nil || len(seen) != 1 || len(seen[0].LUNs) != 2 || seen[0].Favourite || seen[0].Error != "" {
		t.Fatalf("Discover = %+v, %v; want one target with 2 LUNs that is not a favourite", seen, err)
	}
	if kept, _ := s.List(ctx); len(kept) != 0 {
		t.Fatalf("List before any Login = %+v, want none", kept)
	}
	if _, err := s.Login(ctx, portal, "iqn.2026-11.test:none", iscsi.CHAP{}); !errors.Is(err, ErrNotFound) ||
		!strings.Contains(err.Error(), testIQN) {
		t.Fatalf("Login to a missing target = %v, want ErrNotFound that names %s", err, testIQN)
	}
	if _, err := s.Login(ctx, portal, "", iscsi.CHAP{}); err != nil {
		t.Fatal(err)
	}
	s.Close()

	again := openSan(t, dir)
	if again.InitiatorName() != s.InitiatorName() {
		t.Errorf("the initiator name changed from %s to %s", s.InitiatorName(), again.InitiatorName())
	}
	luns, err := again.LUNs(ctx)
	if err != nil || len(luns) != 2 || luns[0].Serial != "A0001" || luns[0].Holds != "" {
		t.Fatalf("LUNs after the restart = %+v, %v; want 2, the first empty and with serial A0001", luns, err)
	}
	for _, name := range []string{luns[1].ID, luns[1].Serial, luns[1].URL} {
		if url, err := again.Find(ctx, name); err != nil || url != luns[1].URL {
			t.Errorf("Find(%s) = %q, %v; want %q", name, url, err, luns[1].URL)
		}
	}
	if _, err := again.Find(ctx, "X"); !errors.Is(err, ErrNotFound) {
		t.Errorf("Find of an unknown LUN = %v, want ErrNotFound", err)
	}
	if fi, err := os.Stat(filepath.Join(dir, "san.yaml")); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("mode of san.yaml = %v, %v; want 0600", fi.Mode(), err)
	}
	target.Kill()
	kept, err := again.List(ctx)
	if err != nil || len(kept) != 1 || kept[0].Error == "" || !kept[0].Favourite {
		t.Errorf("List with the target down = %+v, %v; want one favourite with an error", kept, err)
	}
	if err := again.Logout(testIQN); err != nil {
		t.Error(err)
	}
	if err := again.Logout(testIQN); !errors.Is(err, ErrNotFound) {
		t.Errorf("second Logout = %v, want ErrNotFound", err)
	}
}

func TestLogoutOfAPortalThatIsOff(t *testing.T) {
	skip.IfShort(t)
	target, portal := startTarget(t, func(*tgt.Options) {})
	dir := t.TempDir()
	s := openSan(t, dir)
	if _, err := s.Login(t.Context(), portal, "", iscsi.CHAP{}); err != nil {
		t.Fatal(err)
	}
	target.Kill()
	if _, err := s.LogoutOfPortal("192.0.2.1:3260"); !errors.Is(err, ErrNotFound) {
		t.Errorf("LogoutOfPortal of another portal = %v, want ErrNotFound", err)
	}
	if targets, err := s.LogoutOfPortal(portal); err != nil || len(targets) != 1 || targets[0] != testIQN {
		t.Errorf("LogoutOfPortal = %q, %v; want %s", targets, err, testIQN)
	}
	if kept, err := openSan(t, dir).List(t.Context()); err != nil || len(kept) > 0 {
		t.Errorf("List after a restart = %+v, %v; want no target", kept, err)
	}
}

// TestCHAP checks that a secret is saved and reused, and that a wrong secret saves nothing.
func TestCHAP(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t, func(o *tgt.Options) { o.User, o.Password = "node", "a-secret-of-12" })
	s := openSan(t, t.TempDir())
	if got, err := s.Login(ctx, portal, testIQN, iscsi.CHAP{User: "node", Password: "wrong-secret-1"}); err == nil {
		t.Fatalf("Login with a wrong secret = %+v, want an error", got)
	}
	if kept, _ := s.List(ctx); len(kept) != 0 {
		t.Fatalf("List after the failed Login = %+v, want none", kept)
	}
	got, err := s.Login(ctx, portal, testIQN, iscsi.CHAP{User: "node", Password: "a-secret-of-12"})
	if err != nil || len(got) != 1 || len(got[0].LUNs) != 2 {
		t.Fatalf("Login = %+v, %v; want one target with 2 LUNs", got, err)
	}
	if luns, err := s.LUNs(ctx); err != nil || len(luns) != 2 {
		t.Fatalf("LUNs = %+v, %v; want 2", luns, err)
	}
	if s.CHAP(got[0].LUNs[0].URL).Password != "a-secret-of-12" {
		t.Error("CHAP for the LUN's URL did not return the saved secret")
	}
	if again, err := s.Login(ctx, portal, testIQN, iscsi.CHAP{}); err != nil || len(again) != 1 {
		t.Errorf("Login with the saved secret = %+v, %v; want one target", again, err)
	}
}

// TestHolds checks that data on a LUN is detected, and that a probe touches neither such a LUN nor one with a
// foreign key.
func TestHolds(t *testing.T) {
	skip.IfShort(t)
	ctx := t.Context()
	_, portal := startTarget(t)
	s := openSan(t, t.TempDir())
	if _, err := s.Login(ctx, portal, "", iscsi.CHAP{}); err != nil {
		t.Fatal(err)
	}
	luns, err := s.LUNs(ctx)
	if err != nil {
		t.Fatal(err)
	}
	lun, err := s.Open(ctx, luns[0].URL, "user")
	if err != nil {
		t.Fatal(err)
	}
	defer lun.Close()
	block := make([]byte, 4096)
	copy(block, "XFSB")
	if _, err := retried(func() (int, error) { return 0, lun.WriteAt(ctx, block, 0) }); err != nil {
		t.Fatal(err)
	}
	if luns, err = s.LUNs(ctx); err != nil || luns[0].Holds != "an XFS file system" {
		t.Errorf("LUNs = %+v, %v; want an XFS file system on the first", luns, err)
	}
	key := ProbeKeys | 1
	if _, err := s.Probe(ctx, ProbeRequest{URL: luns[0].URL, Step: "register", Key: key, Session: "d"}); !errors.Is(err, ErrInUse) {
		t.Errorf("Probe(register) on a LUN with data = %v, want ErrInUse", err)
	}
	user, err := s.Open(ctx, luns[1].URL, "user")
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close()
	if _, err := retried(func() (int, error) {
		return 0, user.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xc0ffee})
	}); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"register", "write", "clear", "preempt"} {
		r := ProbeRequest{URL: luns[1].URL, Step: step, Key: key, Session: "k"}
		if _, err := s.Probe(ctx, r); !errors.Is(err, ErrInUse) {
			t.Errorf("Probe(%s) on a LUN with a foreign key = %v, want ErrInUse", step, err)
		}
	}
}

// TestInitiatorName checks that the administrator's initiator name is preferred, and that an invalid name is
// refused.
func TestInitiatorName(t *testing.T) {
	etc, state := t.TempDir(), t.TempDir()
	o := Options{StateDir: state, EtcDir: etc}
	made, err := initiatorName(o)
	if err != nil || !strings.HasPrefix(made, "iqn.2026-11.quorate:") {
		t.Fatalf("initiatorName = %q, %v; want a generated name", made, err)
	}
	o.InitiatorName = "iqn.2026-11.test:configured"
	if got, err := initiatorName(o); got != o.InitiatorName || err != nil {
		t.Errorf("initiatorName = %q, %v; want the configured %q", got, err, o.InitiatorName)
	}
	if _, err := initiatorName(Options{StateDir: state, InitiatorName: "nonsense"}); err == nil {
		t.Error("initiatorName with an invalid configured name succeeded, want an error")
	}
	for text, want := range map[string]string{
		"# comment\n\nInitiatorName=iqn.1993-08.org.debian:x\n": "iqn.1993-08.org.debian:x",
		"\ufeffiqn.2026-11.test:y":                              "iqn.2026-11.test:y", "nonsense": "", "": "",
		"initiatorname = IQN.1993-08.org.debian:X\r\n":  "iqn.1993-08.org.debian:x",
		`InitiatorName="iqn.1993-08.org.debian:x"`:      "iqn.1993-08.org.debian:x",
		"\xff\xfei\x00q\x00n\x00.\x00a\x00\r\x00\n\x00": "iqn.a", "iqn.2026-11.test:Y": "iqn.2026-11.test:Y",
	} {
		if err := os.WriteFile(filepath.Join(etc, nameFile), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if got, err := initiatorName(o); got != want || (err == nil) != (want != "") {
			t.Errorf("initiatorName with the file %q = %q, %v; want %q", text, got, err, want)
		}
	}
}

// TestDamagedFavourites checks that a damaged file causes an error that names the file.
func TestDamagedFavourites(t *testing.T) {
	dir := t.TempDir()
	for _, text := range []string{"favourites: [{portal: x, target: y}]", "unknown: 1", "favourites: 7"} {
		if err := os.WriteFile(filepath.Join(dir, "san.yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(Options{StateDir: dir, Log: zap.NewNop()}); err == nil || !strings.Contains(err.Error(), "san.yaml") {
			t.Errorf("Open with the file %q = %v, want an error that names san.yaml", text, err)
		}
	}
}

// TestDeviceThatIsNotALUN checks that a kernel device that is not a LUN is rejected with its name.
func TestDeviceThatIsNotALUN(t *testing.T) {
	s := openSan(t, t.TempDir())
	for name, says := range map[string]string{
		"iscsi://192.0.2.1/x/1":      "is not a device of the kernel",
		"/dev/disk/by-id/wwn-absent": "wwn-absent",
		"/dev/null":                  "/dev/null",
	} {
		if l, err := s.Device(t.Context(), name); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("Device(%s) = %v, %v; want an error with %q", name, l, err, says)
		}
	}
}
