package service

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/files/durable"
)

// A group's unit needs a permit to run: a file that clusterd creates before it asks systemd to start the
// unit, and removes when the unit has stopped. systemd checks the file when it starts the unit, regardless of
// who requested the start, and again before each program of the unit. When the lease expires, noded removes
// all permits and then kills all processes in the slice.

// sliceName is the slice of the groups' units, and the name of its cgroup.
const sliceName = "quorate.slice"

// dropInName sorts after the usual names of administrators' files, and so takes precedence.
const dropInName = "zz-quorate.conf"

// dropIn is added to a unit's configuration. A shutdown stops the unit only after the node was drained.
const dropIn = `# Made by Quorate: the cluster starts and stops this unit, as a resource of a group
# (clusterctl resource). Without a permit, which is the file below, nobody can start it here.
[Unit]
AssertPathExists=%[1]s
Before=quorate-drain.service
[Service]
EnvironmentFile=%[1]s
Slice=` + sliceName + `
Restart=no
`

func (h Host) permitOf(unit string) string { return filepath.Join(h.Permits, unit) }

// permit allows systemd to start a unit.
func (h Host) permit(unit, group, resource string) error {
	err := os.WriteFile(h.permitOf(unit), []byte(groupMark+group+"\nQUORATE_RESOURCE="+resource+"\n"), 0o644)
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("this node has no lease, so no service may start")
	}
	return err
}

// groupMark is the beginning of a permit. Its contents are in the unit's environment.
const groupMark = "QUORATE_GROUP="

// permitted returns the units that may run, with their groups.
func (h Host) permitted() (map[string]string, error) {
	entries, err := os.ReadDir(h.Permits)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	out := map[string]string{}
	for _, e := range entries {
		b, err := os.ReadFile(h.permitOf(e.Name()))
		if err != nil {
			continue // the permit was removed concurrently
		}
		first, _, _ := strings.Cut(string(b), "\n")
		out[e.Name()] = strings.TrimPrefix(first, groupMark)
	}
	return out, err
}

// revoke kills a unit without the help of systemd, and waits until all its processes are gone. The unit
// cannot start again.
func (h Host) revoke(ctx context.Context, unit string) error {
	if err := os.Remove(h.permitOf(unit)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c := h.unitCell(unit)
	if _, err := os.Stat(string(c)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := kill(string(c)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return c.gone(ctx)
}

// revokeAll removes all permits at once: later writes to their directory fail.
func (h Host) revokeAll() error {
	old := h.Permits + ".old"
	err := os.RemoveAll(old)
	if e := os.Rename(h.Permits, old); !errors.Is(e, fs.ErrNotExist) {
		err = errors.Join(err, e)
	}
	return errors.Join(err, os.RemoveAll(old))
}

// unitCell is the cgroup in which systemd runs a unit. systemd adds a _ before names that could be
// those of the kernel's files.
func (h Host) unitCell(unit string) cgroup {
	escaped := filepath.Join(h.Slice, "_"+unit)
	if _, err := os.Stat(escaped); err == nil {
		return cgroup(escaped)
	}
	return cgroup(filepath.Join(h.Slice, unit))
}

// sweep kills the processes in the slice that have no permit: units that systemd was about to start when the
// permits were removed.
func (h Host) sweep() error {
	entries, err := os.ReadDir(h.Slice)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		if _, err := os.Stat(h.permitOf(strings.TrimPrefix(e.Name(), "_"))); errors.Is(err, fs.ErrNotExist) &&
			populated(filepath.Join(h.Slice, e.Name())) {
			if err := kill(filepath.Join(h.Slice, e.Name())); !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

func (h Host) dropInOf(unit string) string {
	return filepath.Join(h.Systemd.Units, unit+".d", dropInName)
}

// Guard makes these units need a permit to start, and stops those that run without one. It removes
// this requirement from other units. It is called on every node that may run the units, even if
// they never ran there: otherwise they could start at the next boot.
func (h Host) Guard(ctx context.Context, units []string) error {
	have, err := filepath.Glob(h.dropInOf("*"))
	if err != nil {
		return err
	}
	var errs []error
	var freed bool
	for _, path := range have {
		if unit := strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d"); !slices.Contains(units, unit) {
			errs = append(errs, os.Remove(path))
			_ = os.Remove(filepath.Dir(path)) // fails if the directory contains other files
			freed = true
		}
	}
	if freed {
		_, err := h.Systemd.Run(ctx, "systemctl", "daemon-reload")
		errs = append(errs, err)
	}
	for _, unit := range units {
		if err := h.guard(ctx, unit); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", unit, err))
		}
	}
	return errors.Join(errs...)
}

// guard is Guard for one unit.
func (h Host) guard(ctx context.Context, unit string) error {
	path, text := h.dropInOf(unit), fmt.Sprintf(dropIn, h.permitOf(unit))
	if have, err := os.ReadFile(path); err != nil || string(have) != text {
		// Stopped first, because without a permit its own stop command could not run.
		if _, err := h.stopIfUnpermitted(ctx, unit); err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := durable.Write(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	p, err := h.stopIfUnpermitted(ctx, unit)
	if err == nil && p["NeedDaemonReload"] == "yes" {
		if _, err = h.Systemd.Run(ctx, "systemctl", "daemon-reload"); err == nil {
			p, err = h.stopIfUnpermitted(ctx, unit)
		}
	}
	if err == nil && p["LoadState"] == "loaded" && p["Slice"] != sliceName {
		return fmt.Errorf("it would run in %s, where it is not killed when the node loses its lease: see `systemctl cat %s`", p["Slice"], unit)
	}
	return err
}

// stopIfUnpermitted stops a unit that runs without a permit. It returns systemd's state of the unit.
func (h Host) stopIfUnpermitted(ctx context.Context, unit string) (map[string]string, error) {
	p, err := h.Systemd.show(ctx, unit, "LoadState", "LoadError", "ActiveState", "Slice", "NeedDaemonReload")
	if err != nil || ended(p["ActiveState"]) {
		return p, err
	}
	if _, err := os.Stat(h.permitOf(unit)); err == nil {
		return p, nil
	}
	_, err = h.Systemd.Run(ctx, "systemctl", "stop", "--", unit)
	return p, err
}
