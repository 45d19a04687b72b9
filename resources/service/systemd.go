package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Systemd is the node's process 1, if that is systemd.
type Systemd struct {
	// Run runs systemctl(1) or journalctl(1), and returns its output.
	Run func(ctx context.Context, program string, args ...string) (string, error)
	// Units is the directory of the administrator's units.
	Units string
}

// ErrNoSystemd means that units cannot run on this node.
var ErrNoSystemd = errors.New("this node does not run systemd: use start= with a command instead of unit=")

func localSystemd() Systemd { return Systemd{Run: runLocal, Units: "/etc/systemd/system"} }

func runLocal(ctx context.Context, program string, args ...string) (string, error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // sd_booted(3)
		return "", ErrNoSystemd
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "SYSTEMD_COLORS=0")
	cmd.WaitDelay = reapLimit
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	err := cmd.Run()
	switch first, _, _ := strings.Cut(strings.TrimSpace(said.String()), "\n"); {
	case ctx.Err() != nil:
		return "", fmt.Errorf("systemd did not finish in time (%s %s): %w", program, strings.Join(args, " "), ctx.Err())
	case err != nil && first != "":
		return "", errors.New(strings.TrimSuffix(first, "."))
	case err != nil:
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return out.String(), nil
}

// show returns properties of a unit, by their names (org.freedesktop.systemd1(5)). A property with
// several lines, such as ExecStart of a unit with several programs, has them all.
func (s Systemd) show(ctx context.Context, unit string, names ...string) (map[string]string, error) {
	text, err := s.Run(ctx, "systemctl", "show", "--property="+strings.Join(names, ","), "--", unit)
	out := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if before, again := out[name]; again {
			value = before + "\n" + value
		}
		out[name] = value
	}
	return out, err
}

// loaded returns why systemd cannot start such a unit, from its LoadState and LoadError.
func loaded(unit string, p map[string]string) error {
	switch p["LoadState"] {
	case "loaded":
		return nil
	case "not-found":
		return fmt.Errorf("there is no unit %s: install the package that contains it", unit)
	case "masked":
		return fmt.Errorf("%s is masked: run `systemctl unmask %s`", unit, unit)
	}
	_, why, _ := strings.Cut(p["LoadError"], " ") // NAME "TEXT"
	return fmt.Errorf("systemd cannot load %s (%s): %s", unit, p["LoadState"], strings.Trim(why, `"`))
}

// ended reports whether a unit in this ActiveState is stopped, and not about to start.
func ended(state string) bool { return state == "inactive" || state == "failed" }
