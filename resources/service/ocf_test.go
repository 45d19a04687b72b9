package service

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// agentOf is one of Debian's resource-agents.
func agentOf(t *testing.T, h Host, name string, parameters map[string]string) Agent {
	t.Helper()
	a := Agent{Host: h, Group: "shop", Resource: "ocf", Name: name, Parameters: parameters}
	if _, err := os.Stat(a.path()); err != nil {
		t.Skip("resource-agents is not installed: ", err)
	}
	return a
}

func TestAgentsRunByTheOCFInterface(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	state := filepath.Join(t.TempDir(), "state")
	// anything is an agent that runs any program, and keeps its process id in a file.
	a := agentOf(t, h, "heartbeat:anything", map[string]string{"binfile": "/bin/sleep", "cmdline_options": "1000", "pidfile": state})
	must(t, a.Validate(ctx))
	runs := func(want bool) {
		t.Helper()
		for _, quick := range []bool{true, false} {
			if got, err := a.Check(ctx, quick); got != want || err != nil {
				t.Fatalf("Check(quick = %v) = %v, %v; want %v, nil", quick, got, err, want)
			}
		}
	}
	runs(false)
	must(t, a.Start(ctx))
	runs(true)
	if !h.cell("shop", "ocf").populated() {
		t.Error("the agent's processes are not in its cgroup")
	}
	must(t, a.Stop(ctx))
	runs(false)
	must(t, a.Start(ctx))
	must(t, a.Force(ctx))
	runs(false)
}

func TestAgentErrorsAreReported(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	a := agentOf(t, h, "heartbeat:anything", map[string]string{"binfil": "/bin/sleep"})
	err := a.Validate(ctx)
	if err == nil || !strings.Contains(err.Error(), "requires the parameter binfile=") ||
		!strings.Contains(err.Error(), "no parameter binfil; it has binfile") {
		t.Errorf("Validate = %v, want the missing and the unknown parameter", err)
	}
	a.Name, a.Parameters = "heartbeat:pgsql", map[string]string{"pgctl": "/no/such/program"}
	if err := a.Start(ctx); err == nil || !strings.Contains(err.Error(), "not installed on this node: start of heartbeat:pgsql returned 5") {
		t.Errorf("Start without the program = %v, want exit status 5 explained", err)
	}
	a.Name = "heartbeat:none-such"
	if err := a.Start(ctx); err == nil || !strings.Contains(err.Error(), "is not installed on this node") {
		t.Errorf("Start of a missing agent = %v, want \"not installed\"", err)
	}
}

// TestAgentsGetCheckIntervalAndLevel checks that a recurring check passes its interval, since agents otherwise
// treat it as a probe, and that no check exceeds the requested level.
func TestAgentsGetCheckIntervalAndLevel(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	dir := t.TempDir()
	a := agentOf(t, h, "heartbeat:anything", map[string]string{
		"binfile": "/bin/sleep", "cmdline_options": "1000", "pidfile": filepath.Join(dir, "state"),
		"monitor_hook": `echo "$OCF_CHECK_LEVEL $OCF_RESKEY_CRM_meta_interval $(ocf_is_probe && echo probe)" >` + dir + `/told`,
	})
	must(t, a.Start(ctx))
	for _, c := range []struct {
		quick    bool
		interval time.Duration
		level    string
		want     string
	}{
		{false, 0, "", "0 0 probe"},
		{false, 0, "10", "0 0 probe"},
		{true, 5 * time.Second, "10", "0 5000"},
		{false, time.Minute, "", "0 60000"},
		{false, time.Minute, "10", "10 60000"},
	} {
		a.Interval, a.CheckLevel = c.interval, c.level
		if runs, err := a.Check(ctx, c.quick); !runs || err != nil {
			t.Fatalf("Check = %v, %v; want true, nil", runs, err)
		}
		if told, err := os.ReadFile(filepath.Join(dir, "told")); strings.TrimSpace(string(told)) != c.want {
			t.Errorf("%+v: the agent got %q, %v; want %q", c, told, err, c.want)
		}
	}
	must(t, a.Stop(ctx))
	a.CheckLevel = "thorough"
	if err := a.Validate(ctx); err == nil || !strings.Contains(err.Error(), "OCF_CHECK_LEVEL=thorough is not a valid check level") {
		t.Errorf("Validate = %v, want an invalid check level", err)
	}
}

// TestDegradedResourceRuns checks that a resource is considered running if its agent reports it as degraded
// (active, but likely to fail soon).
func TestDegradedResourceRuns(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	a := agentOf(t, h, "heartbeat:anything", map[string]string{
		"binfile": "/bin/sleep", "cmdline_options": "1000", "pidfile": filepath.Join(t.TempDir(), "state"), "monitor_hook": "exit 190",
	})
	must(t, a.Start(ctx))
	for _, quick := range []bool{true, false} {
		if runs, err := a.Check(ctx, quick); !runs || err != nil {
			t.Errorf("Check = %v, %v; want true, nil", runs, err)
		}
	}
	a.Parameters["monitor_hook"] = "exit 191"
	if runs, err := a.Check(ctx, true); !runs || err == nil || !strings.Contains(err.Error(), "promoted") {
		t.Errorf("Check with exit status 191 = %v, %v; want true and an error with \"promoted\"", runs, err)
	}
}
