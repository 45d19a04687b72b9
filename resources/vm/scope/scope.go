// Package scope moves the processes of a VM out of clusterd's control group, into a systemd scope of their own in machine.slice.
//
// It is called by resources/vm. A VM does not depend on its scope: it is started first and moved afterwards, so that it also starts
// while systemd hangs. noded finds VMs by their users, whatever their control group is.
package scope

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
	"github.com/prometheus/procfs"
)

const (
	// maxTasks limits the threads of one VM, which has one for each vCPU and vhost queue, and up to 64 for I/O.
	maxTasks = uint64(16384)
	// moveTimeout is how long systemd may take to create a scope.
	moveTimeout = time.Minute
)

// Manager is a systemd that runs as process 1.
type Manager struct {
	// Socket is systemd's private socket, which root can use without a bus daemon. A server may not have a
	// bus daemon.
	Socket string
	// Daemon is the end of the path of clusterd's control group.
	Daemon string
}

// System is the systemd of this server.
var System = Manager{Socket: "/run/systemd/private", Daemon: "/clusterd.service"}

// Needed reports whether a process is in the control group of clusterd.service. That is never so without systemd.
func (m Manager) Needed(pid int) bool {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return false
	}
	groups, _ := p.Cgroups() // the process may have exited
	return slices.ContainsFunc(groups, func(g procfs.Cgroup) bool { return strings.HasSuffix(g.Path, m.Daemon) })
}

// notInUnitName matches the characters that systemd.unit(5) does not allow in a name, under "Description".
var notInUnitName = regexp.MustCompile(`[^A-Za-z0-9_.-]`)

// property is an argument of StartTransientUnit (org.freedesktop.systemd1(5)).
type property struct {
	Name  string
	Value dbus.Variant
}

// Move creates a scope with the processes of a VM, and returns when they are in it. The first process is QEMU. systemd removes the
// scope when the last process has ended.
func (m Manager) Move(vm string, pids []int) error {
	ctx, cancel := context.WithTimeout(context.Background(), moveTimeout)
	defer cancel()
	// The PID makes the name unique: the scope of the VM's previous process may still exist.
	unit := fmt.Sprintf("quorate-vm-%s-%d.scope", notInUnitName.ReplaceAllString(vm, "_"), pids[0])
	var members []uint32
	for _, pid := range pids {
		members = append(members, uint32(pid))
	}
	err := startTransientUnit(ctx, m.Socket, unit, []property{
		{"Description", dbus.MakeVariant("Quorate VM " + vm)},
		{"Slice", dbus.MakeVariant("machine.slice")},
		{"PIDs", dbus.MakeVariant(members)},
		{"TasksMax", dbus.MakeVariant(maxTasks)},
		// Units stop in the reverse order of their start (systemd.unit(5), Before=). So a shutdown stops the scope after the drain.
		{"Before", dbus.MakeVariant([]string{"quorate-drain.service", "clusterd.service", "noded.service"})},
		// Otherwise the scope of a VM that the OOM killer ended would remain as a failed unit.
		{"CollectMode", dbus.MakeVariant("inactive-or-failed")},
	})
	if err != nil {
		return fmt.Errorf("create %s: %w", unit, err)
	}
	return nil
}
