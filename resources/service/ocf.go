package service

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/internal/secret"
)

// Agent is a service that an OCF resource agent runs (Open Cluster Framework, resource agent API
// 1.1), such as those of Debian's resource-agents.
type Agent struct {
	Host            Host
	Group, Resource string
	// Name is PROVIDER:NAME.
	Name       string
	Parameters map[string]string
	// CheckLevel is the level of thorough checks that recur; empty: 0. Higher levels need
	// parameters in many agents, and fail without them.
	CheckLevel string
	// Interval is the interval of the checks. 0 means a single check whether the resource runs, which OCF
	// agents call a probe and handle differently.
	Interval time.Duration
}

// CheckLevelSetting is the name of CheckLevel in Pacemaker and in the agents' manuals.
const CheckLevelSetting = "OCF_CHECK_LEVEL"

// Directories of agents. They expect the second one to exist.
const (
	ocfRoot    = "/usr/lib/ocf"
	ocfScratch = "/run/resource-agents"
)

// Exit codes of agents: OCF resource agent API 1.1, "Exit status codes", and for the degraded ones
// Pacemaker Administration, "OCF Return Codes": such a resource is active, but more likely to fail
// soon.
const (
	ocfSuccess    = 0
	ocfNotRunning = 7
	ocfDegraded   = 190
)

// ocfLightest is the lightest check, and the default of agents: OCF resource agent API 1.1,
// "Parameters specific to the 'monitor' action".
const ocfLightest = "0"

// ocfMeans describes the other exit codes.
var ocfMeans = map[int]string{
	2: "its parameters are wrong", 3: "it does not support the action", 4: "it has insufficient permissions",
	5: "the software that it controls is not installed on this node",
	6: "its configuration is wrong", 8: "it runs as promoted, which this cluster does not support", 9: "it failed while promoted",
	191: "it runs as promoted, which this cluster does not support",
}

func (a Agent) path() string {
	provider, name, _ := strings.Cut(strings.TrimPrefix(a.Name, "ocf:"), ":")
	return filepath.Join(ocfRoot, "resource.d", provider, name)
}

// env is the environment of an agent: OCF resource agent API 1.1, "Parameter passing", and
// Pacemaker Administration, "Environment Variables", for the CRM_meta ones, whose times are in
// milliseconds.
func (a Agent) env(ctx context.Context, action, level string) []string {
	var interval time.Duration
	if action == "monitor" {
		interval = a.Interval
	}
	provider, name, _ := strings.Cut(strings.TrimPrefix(a.Name, "ocf:"), ":")
	out := []string{
		"OCF_ROOT=" + ocfRoot, "OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=1", "OCF_RESOURCE_PROVIDER=" + provider,
		"OCF_RESOURCE_TYPE=" + name,
		"OCF_RESOURCE_INSTANCE=" + a.Group + "_" + a.Resource, CheckLevelSetting + "=" + level, "OCF_RESKEY_CRM_meta_name=" + action,
		"OCF_RESKEY_CRM_meta_interval=" + strconv.FormatInt(interval.Milliseconds(), 10),
	}
	if end, ok := ctx.Deadline(); ok {
		out = append(out, "OCF_RESKEY_CRM_meta_timeout="+strconv.FormatInt(time.Until(end).Milliseconds(), 10))
	}
	for name, value := range a.Parameters {
		out = append(out, "OCF_RESKEY_"+name+"="+value)
	}
	return out
}

// act runs an action of the agent, and returns its exit status with its output.
func (a Agent) act(ctx context.Context, in cgroup, action, level string, out *os.File) (int, error) {
	if _, err := os.Stat(a.path()); err != nil {
		return -1, fmt.Errorf("the agent %s is not installed on this node: %s is missing, which is usually in the package resource-agents",
			a.Name, a.path())
	}
	if err := os.MkdirAll(ocfScratch, 0o755); err != nil {
		return -1, err
	}
	status, err := process{cell: in, argv: []string{a.path(), action}, env: a.env(ctx, action, level), out: out}.run(ctx)
	if err != nil {
		return status, fmt.Errorf("%s of %s: %w", action, a.Name, err)
	}
	return status, nil
}

func (a Agent) refusal(action string, status int, out *os.File) error {
	err := exitError(action+" of "+a.Name, status, out, secret.AmongParameters(a.Parameters)...)
	if means := ocfMeans[status]; means != "" {
		return fmt.Errorf("%s: %w", means, err)
	}
	return err
}

// Start runs the agent's start action.
func (a Agent) Start(ctx context.Context) error {
	out, err := a.Host.log(a.Group, a.Resource)
	if err != nil {
		return err
	}
	defer out.Close()
	status, err := a.act(ctx, a.Host.cell(a.Group, a.Resource), "start", ocfLightest, out)
	if err != nil || status == ocfSuccess || status == ocfDegraded {
		return err
	}
	return a.refusal("start", status, out)
}

// short runs an action that leaves no processes.
func (a Agent) short(ctx context.Context, action, level string) (status int, said error, err error) {
	out, err := a.Host.scratch()
	if err != nil {
		return -1, nil, err
	}
	defer out.Close()
	beside := a.Host.helperCgroup(a.Group, a.Resource)
	status, err = a.act(ctx, beside, action, level, out)
	err = errors.Join(err, beside.clear())
	return status, a.refusal(action, status, out), err
}

// Stop runs the agent's stop action, and kills the remaining processes. If the agent then reports degraded,
// the service is active and has not stopped.
func (a Agent) Stop(ctx context.Context) error {
	status, said, err := a.short(ctx, "stop", ocfLightest)
	switch {
	case err != nil:
		return err
	case status != ocfSuccess:
		return said
	}
	return a.Host.cell(a.Group, a.Resource).end(ctx)
}

// Check runs the agent's monitor action.
func (a Agent) Check(ctx context.Context, quick bool) (bool, error) {
	level := ocfLightest
	if !quick && a.Interval > 0 {
		level = cmp.Or(a.CheckLevel, ocfLightest)
	}
	status, said, err := a.short(ctx, "monitor", level)
	switch {
	case err != nil:
		return true, err
	case status == ocfNotRunning:
		return false, nil
	case status != ocfSuccess && status != ocfDegraded:
		return true, said
	}
	return true, nil
}

// Force kills the service's processes, and lets the agent clean up. It fails if the agent reports that the
// service still runs.
func (a Agent) Force(ctx context.Context) error {
	if err := a.Host.cell(a.Group, a.Resource).end(ctx); err != nil {
		return err
	}
	err := a.Stop(ctx)
	if err == nil {
		return nil
	}
	if runs, _ := a.Check(ctx, true); !runs {
		return nil
	}
	return fmt.Errorf("its processes were killed, but its agent cannot stop it: %w", err)
}

// metadata is the part of an agent's metadata that is used here.
type metadata struct {
	Parameters []struct {
		Name     string `xml:"name,attr"`
		Required string `xml:"required,attr"`
	} `xml:"parameters>parameter"`
}

// Validate returns which parameters the agent does not have or requires, according to its metadata.
// An agent that is not on this node may be on the nodes that will run it, so there is no error.
func (a Agent) Validate(ctx context.Context) error {
	if _, err := strconv.ParseUint(cmp.Or(a.CheckLevel, ocfLightest), 10, 8); err != nil {
		return fmt.Errorf("%s=%s is not a valid check level: use 0 (light), 10 (medium) or 20 (heavy)", CheckLevelSetting, a.CheckLevel)
	}
	if _, err := os.Stat(a.path()); err != nil {
		return nil //nolint:nilerr // see above
	}
	out, err := a.Host.scratch()
	if err != nil {
		return err
	}
	defer out.Close()
	asks := a.Host.helperCgroup(a.Group, a.Resource)
	status, err := a.act(ctx, asks, "meta-data", ocfLightest, out)
	if err = errors.Join(err, asks.clear()); err != nil {
		return err
	}
	text, err := readOutput(out)
	if err != nil {
		return err
	}
	var m metadata
	if status != 0 || xml.Unmarshal([]byte(text), &m) != nil || len(m.Parameters) == 0 {
		return nil // the agent does not describe its parameters
	}
	var names []string
	var errs []error
	for _, p := range m.Parameters {
		names = append(names, p.Name)
		if (p.Required == "1" || p.Required == "true") && a.Parameters[p.Name] == "" {
			errs = append(errs, fmt.Errorf("%s requires the parameter %s=", a.Name, p.Name))
		}
	}
	for name := range a.Parameters {
		if !slices.Contains(names, name) {
			errs = append(errs, fmt.Errorf("%s has no parameter %s; it has %s", a.Name, name, strings.Join(names, ", ")))
		}
	}
	return errors.Join(errs...)
}
