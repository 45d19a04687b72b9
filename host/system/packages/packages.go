// Package packages reports the updates that are available for a server with apt or dnf, and provides the command that installs them.
package packages

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/system/tool"
)

// ErrUnsupported means that the server has neither apt nor dnf.
var ErrUnsupported = errors.New("the server has neither apt nor dnf: update it with its own package manager")

var toolGate = tool.NewGate()

// Update is a package that the upgrade installs.
type Update struct {
	// Name is the package's name, From its installed version, and To its new version.
	// From is empty for a new package that an update depends on, such as a Debian kernel.
	Name, From, To string
	// Security reports whether the distribution publishes the update as a security fix.
	Security bool
	// NeedsReboot is true for the kernel, microcode, firmware, libc and systemd.
	NeedsReboot bool
}

// State is the update status of a server.
type State struct {
	// Updates is sorted by name.
	Updates []Update
	// RebootPending is true if a newer kernel is installed than is running, or if /run/reboot-required exists.
	RebootPending bool
	// Refreshed is when the package lists were downloaded, or zero if that is unknown.
	Refreshed time.Time
}

// Server is a computer whose packages Available examines. The zero value is this computer.
type Server struct {
	// Root is the prefix of /boot, /proc, /run and /var, for tests.
	Root string
	// Tools is the directory of apt-get or dnf, for tests.
	Tools string
}

func (v Server) path(name string) string { return filepath.Join(v.Root, name) }

func (v Server) tools() tool.Finder { return tool.Finder{Root: v.Root, Dir: v.Tools} }

// Available reads the server's package lists. With refresh it downloads them first, and a mirror that fails is an error.
// It changes no package, returns when ctx ends, and never runs two tools at once, even if it is called concurrently.
func (v Server) Available(ctx context.Context, refresh bool) (State, error) {
	var state State
	err := toolGate.Do(ctx, func() error {
		var err error
		state, err = v.readState(ctx, refresh)
		return err
	})
	if err != nil {
		return State{}, err
	}
	return state, nil
}

func (v Server) readState(ctx context.Context, refresh bool) (State, error) {
	var list func(context.Context, bool) ([]Update, error)
	var listFiles string
	switch {
	case v.tools().Has("apt-get"):
		list, listFiles = v.aptUpdates, aptListFiles
	case v.tools().Has("dnf"):
		list, listFiles = v.dnfUpdates, dnfListFiles
	default:
		return State{}, ErrUnsupported
	}
	updates, err := list(ctx, refresh)
	if err != nil {
		return State{}, err
	}
	slices.SortFunc(updates, func(a, b Update) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From))
	})
	state := State{Updates: slices.Compact(updates), RebootPending: v.isRebootPending(), Refreshed: time.Now()}
	if !refresh {
		state.Refreshed = latestChange(v.path(listFiles))
	}
	return state, nil
}

// latestChange uses the status change time, because a downloaded list has the modification time of the mirror's copy.
func latestChange(pattern string) time.Time {
	var latest time.Time
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		var stat unix.Stat_t
		if err := unix.Stat(path, &stat); err != nil {
			continue
		}
		if changed := time.Unix(stat.Ctim.Unix()); changed.After(latest) {
			latest = changed
		}
	}
	return latest
}
