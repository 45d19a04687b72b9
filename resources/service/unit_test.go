package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// systemd is a fake systemd. Its units run sleep, and it reads and obeys the cluster's drop-ins on a reload.
type systemd struct {
	h Host

	mu    sync.Mutex
	units map[string]map[string]string // their properties
	// hangs, if set, blocks the fake until it is closed.
	hangs chan struct{}
}

func newSystemd(h *Host, t *testing.T) *systemd {
	t.Helper()
	must(t, os.Mkdir(h.Slice, 0o755))
	s := &systemd{units: map[string]map[string]string{}}
	h.Systemd = Systemd{Run: s.run, Units: t.TempDir()}
	s.h = *h
	return s
}

// install adds a unit, as a package does.
func (s *systemd) install(name string, properties ...string) {
	p := map[string]string{
		"Id": name, "LoadState": "loaded", "ActiveState": "inactive", "Slice": "system.slice", "Type": "simple", "UnitFileState": "disabled",
	}
	for _, text := range properties {
		key, value, _ := strings.Cut(text, "=")
		p[key] = value
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.units[name] = p
}

func (s *systemd) run(ctx context.Context, program string, args ...string) (string, error) {
	s.mu.Lock()
	hangs := s.hangs
	s.mu.Unlock()
	if hangs != nil {
		select {
		case <-hangs:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if program != "systemctl" {
		return "what it wrote", nil
	}
	if args[0] == "daemon-reload" {
		for name, p := range s.units {
			p["loaded"], p["NeedDaemonReload"] = s.dropIn(name), "no"
		}
		return "", nil
	}
	name := args[len(args)-1]
	p := s.units[name]
	if args[0] == "list-unit-files" {
		if p == nil {
			return "", nil
		}
		return name + " disabled enabled\n", nil
	}
	if p == nil {
		p = map[string]string{"LoadState": "not-found", "ActiveState": "inactive"}
	}
	c := s.h.unitCell(name)
	if p["ActiveState"] == "active" && !c.populated() {
		p["ActiveState"], p["Result"] = "failed", "signal"
	}
	switch args[0] {
	case "show":
		p["NeedDaemonReload"] = "no"
		if p["loaded"] != s.dropIn(name) {
			p["NeedDaemonReload"] = "yes"
		}
		if strings.Contains(p["loaded"], "Slice="+sliceName) {
			p["Slice"] = sliceName
		}
		var out strings.Builder
		for key := range strings.SplitSeq(strings.TrimPrefix(args[1], "--property="), ",") {
			fmt.Fprintf(&out, "%s=%s\n", key, p[key])
		}
		return out.String(), nil
	case "stop":
		p["ActiveState"] = "inactive"
		if populated(string(c)) {
			return "", c.end(ctx)
		}
	case "restart", "start":
		return "", s.start(p, name)
	}
	return "", nil
}

func (s *systemd) dropIn(name string) string {
	b, _ := os.ReadFile(filepath.Join(s.h.Systemd.Units, name+".d", dropInName))
	return string(b)
}

// start starts a unit as systemd does for any requester. The caller holds s.mu.
func (s *systemd) start(p map[string]string, name string) error {
	if loaded(name, p) != nil {
		return fmt.Errorf("Unit %s not found.", name) //nolint:revive,staticcheck // as systemd says it
	}
	if _, path, is := strings.Cut(p["loaded"], "AssertPathExists="); is {
		path, _, _ = strings.Cut(path, "\n")
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("Assertion failed on job for %s.", name) //nolint:revive,staticcheck // as systemd says it
		}
	}
	p["ActiveState"] = "active"
	return s.spawn(name)
}

// spawn starts the unit's program.
func (s *systemd) spawn(name string) error {
	out, err := os.CreateTemp("", "")
	if err != nil {
		return err
	}
	defer errors.Join(os.Remove(out.Name()), out.Close())
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = process{cell: cgroup(filepath.Join(s.h.Slice, name)), argv: shell("sleep 1000 &"), out: out}.run(ctx)
	return err
}

// byHand simulates a request from an administrator, a timer, or Restart= in a unit.
func (s *systemd) byHand(verb, unit string) error {
	_, err := s.run(context.Background(), "systemctl", verb, unit)
	return err
}

func TestUnitStartsByAPermitAlone(t *testing.T) {
	h := newHost(t)
	s := newSystemd(&h, t)
	s.install("nginx.service")
	ctx, cancel := within()
	defer cancel()
	u := Unit{
		Host: h, Group: "shop", Resource: "web", Name: "nginx.service", CheckWith: "test -e " + h.Logs + "/works || { echo broken; exit 3; }",
	}
	must(t, s.byHand("start", u.Name)) // this node has not been notified yet
	must(t, h.Guard(ctx, []string{u.Name}))
	refused := func(when string) {
		t.Helper()
		if runs, err := u.Check(ctx, true); runs || err != nil {
			t.Errorf("%s: Check = %v, %v; want false, nil", when, runs, err)
		}
		if err := s.byHand("start", u.Name); err == nil || !strings.Contains(err.Error(), "Assertion failed") {
			t.Errorf("%s: manual start = %v, want \"Assertion failed\"", when, err)
		}
		if h.unitCell(u.Name).populated() {
			t.Errorf("%s: the unit has processes, want none", when)
		}
	}
	refused("before the group starts")
	must(t, u.Start(ctx))
	for quick, want := range map[bool]string{true: "", false: "returned 3: broken"} {
		runs, err := u.Check(ctx, quick)
		if !runs || want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Check(quick = %v) = %v, %v; want true and error text %q", quick, runs, err, want)
		}
	}
	if names, err := h.Populated(); err != nil || !slices.Equal(names, []string{"shop"}) {
		t.Errorf("Populated() = %v, %v; want [shop]", names, err)
	}
	must(t, u.Stop(ctx))
	refused("after the group has stopped")
	must(t, u.Stop(ctx))
	must(t, u.Start(ctx))
	must(t, h.End(ctx, "shop"))
	refused("where the group does not belong")
	must(t, h.Guard(ctx, nil))
	must(t, s.byHand("start", u.Name)) // no group owns the unit
	must(t, s.byHand("stop", u.Name))
	if left, err := os.ReadDir(h.Systemd.Units); err != nil || len(left) != 0 {
		t.Errorf("the units directory has %v, %v; want no drop-ins", left, err)
	}
}

// TestUnitEndsWithTheLease checks that a unit is killed with the lease, and that all later starts are
// rejected, including one by a late clusterd.
func TestUnitEndsWithTheLease(t *testing.T) {
	h := newHost(t)
	s := newSystemd(&h, t)
	s.install("nginx.service")
	ctx, cancel := within()
	defer cancel()
	u := Unit{Host: h, Group: "shop", Resource: "web", Name: "nginx.service"}
	must(t, u.Start(ctx))
	if n, err := h.Shut(); n != 1 || err != nil {
		t.Fatalf("Shut = %d, %v; want 1, nil", n, err)
	}
	must(t, h.unitCell(u.Name).empty(ctx))
	if err := s.byHand("restart", u.Name); err == nil {
		t.Error("a restart of the unit after Shut succeeded, want an error")
	}
	if err := u.Start(ctx); err == nil || !strings.Contains(err.Error(), "no lease") {
		t.Errorf("Start after the lease expired = %v, want a refusal", err)
	}
	must(t, h.Admit())
	if runs, err := u.Check(ctx, true); runs || err != nil {
		t.Errorf("Check = %v, %v; want false, nil", runs, err)
	}
	if err := s.byHand("restart", u.Name); err == nil {
		t.Error("the unit started with an expired permit")
	}
	must(t, u.Start(ctx))
	must(t, u.Stop(ctx))
}

// TestSystemdHangs checks that a unit is killed even if systemd hangs, as is a unit that systemd was about to
// start.
func TestSystemdHangs(t *testing.T) {
	h := newHost(t)
	s := newSystemd(&h, t)
	s.install("nginx.service")
	ctx, cancel := within()
	defer cancel()
	u := Unit{Host: h, Group: "shop", Resource: "web", Name: "nginx.service"}
	must(t, u.Start(ctx))
	s.hangs = make(chan struct{})
	short, end := context.WithTimeout(ctx, 20*time.Millisecond)
	defer end()
	if err := u.Stop(short); err == nil {
		t.Error("Stop succeeded although systemd hangs")
	}
	must(t, u.Force(ctx))
	if h.unitCell(u.Name).populated() {
		t.Error("the unit still has processes after Force")
	}
	close(s.hangs)
	must(t, s.spawn(u.Name)) // systemd had checked the permit before it hung
	must(t, h.Admit())
	must(t, h.unitCell(u.Name).empty(ctx))
}

func TestUnitsThatGroupsCannotHave(t *testing.T) {
	h := newHost(t)
	s := newSystemd(&h, t)
	ctx, cancel := within()
	defer cancel()
	for want, properties := range map[string]string{
		"": "Type=notify",
		"is masked: run `systemctl unmask x.service`": "LoadState=masked",
		"cannot load x.service (bad-setting): " +
			"it has no ExecStart": `LoadState=bad-setting LoadError=org.freedesktop.systemd1.BadUnitSetting_"it_has_no_ExecStart"`,
		"is an alias of y.service: use unit=y.service": "Id=y.service",
		"Type=oneshot": "Type=oneshot RemainAfterExit=no",
		"lets another daemon run the service, " +
			"with /usr/bin/docker": "ExecStart={_path=/usr/bin/docker_;_argv[]=docker_run",
		"starts at boot, but only the cluster": "UnitFileState=enabled",
		"runs and starts at boot, but only the cluster may start it: run `systemctl disable --now x.service`": "UnitFileState=enabled " +
			"ActiveState=activating",
	} {
		var all []string
		for word := range strings.FieldsSeq(properties) {
			all = append(all, strings.ReplaceAll(word, "_", " "))
		}
		s.install("x.service", all...)
		if err := (Unit{Host: h, Name: "x.service"}).Validate(ctx); want == "" && err != nil ||
			want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Validate with %s = %v, want %q", properties, err, want)
		}
	}
	for _, err := range []error{(Unit{Host: h, Name: "z.service"}).Validate(ctx), (Unit{Host: h, Name: "z.service"}).Start(ctx)} {
		if err == nil || !strings.Contains(err.Error(), "there is no unit z.service: install the package that contains it") {
			t.Errorf("error for a missing unit = %v, want advice to install its package", err)
		}
	}
	s.install("other.service")
	h.Systemd.Run = func(ctx context.Context, program string, args ...string) (string, error) {
		out, err := s.run(ctx, program, args...)
		return strings.Replace(out, "Slice="+sliceName, "Slice=mine.slice", 1), err // by a drop-in that comes later
	}
	if err := (Unit{Host: h, Name: "other.service"}).Start(ctx); err == nil || !strings.Contains(err.Error(), "would run in mine.slice") {
		t.Errorf("Start in another slice = %v, want an error that names the slice", err)
	}
	h.Systemd = localSystemd()
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		if err := (Unit{Host: h, Name: "x.service"}).Validate(ctx); !errors.Is(err, ErrNoSystemd) {
			t.Errorf("Validate on a node without systemd = %v, want ErrNoSystemd", err)
		}
	}
}
