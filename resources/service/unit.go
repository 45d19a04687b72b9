package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Unit is a service that systemd runs (systemd.service(5)).
type Unit struct {
	Host            Host
	Group, Resource string
	// Name is the unit's name, such as nginx.service.
	Name string
	// CheckWith, which may be empty, fails if the service does not work.
	CheckWith string
}

func (u Unit) systemctl(ctx context.Context, args ...string) error {
	_, err := u.Host.Systemd.Run(ctx, "systemctl", append(args, "--", u.Name)...)
	return err
}

// state is systemd's state of the unit.
func (u Unit) state(ctx context.Context) (map[string]string, error) {
	return u.Host.Systemd.show(ctx, u.Name,
		"Id", "LoadState", "LoadError", "ActiveState", "SubState", "Result", "ExecMainStatus", "InactiveExitTimestamp")
}

// Start asks systemd to start the unit, and returns when systemd reports that it is running.
func (u Unit) Start(ctx context.Context) error {
	if err := u.Host.guard(ctx, u.Name); err != nil {
		return err
	}
	if err := u.Host.permit(u.Name, u.Group, u.Resource); err != nil {
		return err
	}
	_ = u.systemctl(ctx, "reset-failed") // the cluster limits restarts itself
	// A unit that was killed without systemd's knowledge may count as active.
	err := u.systemctl(ctx, "restart")
	p, unseen := u.state(ctx)
	switch {
	case err != nil && loaded(u.Name, p) != nil && unseen == nil:
		return loaded(u.Name, p)
	case err != nil:
		return u.withJournal(ctx, err, p)
	case unseen == nil && ended(p["ActiveState"]):
		return u.withJournal(ctx, errors.New("it exited immediately after its start"), p)
	}
	return unseen
}

// journalLimit is how long the report of a failure waits for journald.
const journalLimit = 3 * time.Second

// withJournal adds the unit's last output from the journal to an error. It selects by time, because a line that journald reads after the
// unit has ended has no invocation ID (client_context_read_invocation_id in systemd's journald-context.c).
func (u Unit) withJournal(ctx context.Context, err error, p map[string]string) error {
	if started := p["InactiveExitTimestamp"]; started != "" {
		ctx, cancel := context.WithTimeout(ctx, journalLimit)
		defer cancel()
		_, _ = u.Host.Systemd.Run(ctx, "journalctl", "--sync")
		// Without --reverse, systemd before 254 prints the first lines since that time (its issue 26657).
		text, _ := u.Host.Systemd.Run(ctx, "journalctl", "--quiet", "--no-pager", "--output=cat", "--reverse", "--lines=2",
			"--since="+started, "_SYSTEMD_UNIT="+p["Id"])
		if lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }); len(lines) > 0 {
			slices.Reverse(lines)
			return fmt.Errorf("%w: %s", err, strings.Join(lines, "; "))
		}
	}
	return err
}

// Stop asks systemd to stop the unit, and kills the remaining processes.
func (u Unit) Stop(ctx context.Context) error {
	// Stop twice, because the node may be shutting down, or being drained for a shutdown: the first command
	// also stops the units that depend on this unit, and would wait for the shutdown.
	err := u.systemctl(ctx, "stop", "--no-block")
	if err == nil {
		err = u.systemctl(ctx, "stop", "--job-mode=ignore-dependencies")
	}
	switch p, unseen := u.state(ctx); {
	case unseen != nil:
		return unseen
	case !ended(p["ActiveState"]): // otherwise the unit may no longer exist
		return cmp.Or(err, fmt.Errorf("systemd did not stop it: it is %s (%s)", p["ActiveState"], p["SubState"]))
	}
	return u.Host.revoke(ctx, u.Name)
}

// Force kills all of the unit's processes without the help of systemd.
func (u Unit) Force(ctx context.Context) error { return u.Host.revoke(ctx, u.Name) }

// Check reports whether systemd considers the unit active. A thorough check also runs the check command.
func (u Unit) Check(ctx context.Context, quick bool) (bool, error) {
	if _, err := os.Stat(u.Host.permitOf(u.Name)); errors.Is(err, os.ErrNotExist) {
		return false, nil // without a permit, the unit is not running for the group
	}
	p, err := u.state(ctx)
	if err != nil {
		return true, err
	}
	switch p["ActiveState"] {
	case "active", "reloading", "refreshing":
	case "inactive":
		return false, nil
	case "failed":
		return true, u.withJournal(ctx, fmt.Errorf("it failed (%s, status %s)", p["Result"], p["ExecMainStatus"]), p)
	default:
		return true, fmt.Errorf("its start or stop was interrupted: it is %s (%s)", p["ActiveState"], p["SubState"])
	}
	if quick || u.CheckWith == "" {
		return true, nil
	}
	return true, Command{Host: u.Host, Group: u.Group, Resource: u.Resource}.short(ctx, "the check command", u.CheckWith)
}

// elsewhere are programs that make another daemon run something, in that daemon's cgroup.
var elsewhere = []string{"ctr", "docker", "docker-compose", "machinectl", "nerdctl", "systemctl", "systemd-run", "virsh"}

// Validate returns why a group cannot have this unit on this node yet.
func (u Unit) Validate(ctx context.Context) error {
	p, err := u.Host.Systemd.show(ctx, u.Name,
		append([]string{"Id", "LoadState", "LoadError", "ActiveState", "UnitFileState"}, wrapperProperties...)...)
	if err == nil {
		err = loaded(u.Name, p)
	}
	if err != nil {
		return err
	}
	away := slices.IndexFunc(programs(p["ExecStart"]), func(program string) bool { return slices.Contains(elsewhere, filepath.Base(program)) })
	var does []string
	if !ended(p["ActiveState"]) {
		does = append(does, "runs")
	}
	// enabled-runtime means that a generator has enabled the unit, as with Debian's
	// postgresql@15-main.service, which `systemctl disable` does not change, or that it is enabled
	// until the next reboot.
	if p["UnitFileState"] == "enabled" {
		does = append(does, "starts at boot")
	}
	if p["Id"] != u.Name {
		return fmt.Errorf("%s is an alias of %s: use unit=%s", u.Name, p["Id"], p["Id"])
	}
	if err := u.Host.Systemd.refuseWrapper(ctx, u.Name, p); err != nil {
		return err
	}
	_, err = os.Stat(u.Host.permitOf(u.Name))
	switch ours := err == nil; {
	case p["Type"] == "oneshot" && p["RemainAfterExit"] != "yes":
		return fmt.Errorf("%s exits immediately after its start (Type=oneshot) and so is not a service, unless it has RemainAfterExit=yes",
			u.Name)
	case away >= 0:
		return fmt.Errorf("%s lets another daemon run the service, with %s: when the node loses its lease, the service could not be "+
			"killed in time", u.Name, programs(p["ExecStart"])[away])
	case len(does) > 0 && !ours:
		return fmt.Errorf("%s %s, but only the cluster may start it: run `systemctl disable --now %s`",
			u.Name, strings.Join(does, " and "), u.Name)
	}
	return nil
}
