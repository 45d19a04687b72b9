package noded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/node/noded/keeperpb"
)

// DefaultPort is the port for clients of volumes.
const DefaultPort = "7401"

// Options are the options of noded.
type Options struct {
	// StateDir is for persistent data and the node's identity.
	StateDir string
	// RunDir contains noded's socket and, in the subdirectory machines, the sockets of the VMs.
	RunDir string
	// StorageDir is where volumes are mounted.
	StorageDir string
	// Listen is host:port for clients of volumes on other nodes.
	Listen string
	// InitiatorName is the node's iSCSI name if a request gives none.
	InitiatorName string
	// Version is shown in the status.
	Version string
	// OpenLUN opens a LUN. purpose distinguishes several uses of the same LUN by this node. Nil opens
	// it by the scheme of the URL.
	OpenLUN func(ctx context.Context, lun *keeperpb.Lun, purpose string) (disk.LUN, error)
	// Clock returns the time since a fixed instant, including time in suspend.
	Clock func() time.Duration
	// Kill kills the node's VMs and returns their number. If nil, the VM processes below RunDir and all
	// services are killed.
	Kill func() int
	// Machines counts the node's VMs that have a process. If nil, it counts the processes that the default
	// Kill would kill.
	Machines func() int
	// Freeze stops the node's VMs and returns their names, Thaw lets them continue, and Unfrozen counts the processes that Freeze has not
	// stopped. Each that is nil acts on the processes that the default Kill would kill.
	Freeze   func() []string
	Thaw     func()
	Unfrozen func() int
	// Watchdog is the device that resets the node if noded hangs or cannot stop workloads after losing the
	// lease; empty for none. OpenWatchdog opens it; if nil, a kernel watchdog is opened.
	Watchdog     string
	OpenWatchdog func(path string) (Watchdog, error)
	// StartHolder starts `noded hold` for RunDir, so that VMs survive this process. If it is nil, they do
	// not.
	StartHolder func() error
	Log         *zap.Logger

	portals  *iscsi.Book
	wire     addressConfigurer // nil: the node's own interfaces
	services services          // nil if there are none
	// leftovers remove the group resources on this node that are not processes, addresses or disks.
	leftovers []func(context.Context) error
	// disks lists the mount points of group disks. If nil, the mounts of images that noded serves are listed.
	disks func() []string
}

// withMachines returns the options with the defaults of the functions that act on VMs and services.
func (o Options) withMachines() Options {
	if o.Kill == nil {
		o.services, o.leftovers = o.findServices(), leftovers()
		o.Kill = func() int { return killMachines(o.RunDir) }
	}
	o.Kill = killer(o.Kill, o.services, o.Log)
	if o.Machines == nil {
		o.Machines = func() int { return signalMachines(o.RunDir, 0) }
	}
	if o.Freeze == nil {
		o.Freeze = func() []string { return freezeMachines(o.RunDir) }
	}
	if o.Thaw == nil {
		o.Thaw = func() { signalMachines(o.RunDir, unix.SIGCONT) }
	}
	if o.Unfrozen == nil {
		o.Unfrozen = func() int { return unfrozenMachines(o.RunDir) }
	}
	return o
}

// DefaultOptions are the options of an installed node.
func DefaultOptions(hostname string, log *zap.Logger) Options {
	return Options{
		StateDir: "/var/lib/quorate", RunDir: "/run/quorate", StorageDir: "/ClusterStorage", Listen: ":" + DefaultPort,
		InitiatorName: "iqn.2026-11.io.quorate:" + hostname, Clock: BootTime, Log: log,
	}
}

// Validate returns all errors in the options.
func (o Options) Validate() error {
	var errs []error
	for name, dir := range map[string]string{"StateDir": o.StateDir, "RunDir": o.RunDir, "StorageDir": o.StorageDir} {
		if !filepath.IsAbs(dir) {
			errs = append(errs, fmt.Errorf("%s: %q: must be an absolute path", name, dir))
		}
	}
	if o.Watchdog != "" && !filepath.IsAbs(o.Watchdog) {
		errs = append(errs, fmt.Errorf("Watchdog: %q: must be the absolute path of a device, as in /dev/watchdog", o.Watchdog))
	}
	_, port, err := net.SplitHostPort(o.Listen)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		errs = append(errs, fmt.Errorf("Listen: %q: must be host:port: %w", o.Listen, err))
	}
	if o.Clock == nil || o.Log == nil {
		errs = append(errs, errors.New("Clock and Log must be set"))
	}
	return errors.Join(errs...)
}

// BootTime reads CLOCK_BOOTTIME.
func BootTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic(fmt.Sprintf("read CLOCK_BOOTTIME: %v", err)) // every Linux since 2.6.39 has it
	}
	return time.Duration(ts.Nano())
}
