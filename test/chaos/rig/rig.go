// Package rig provides a lab cluster for tests of overlapping operations: two volumes, a small backup target,
// and VMs whose guest is a single boot sector that reports its writes.
//
// test/chaos and other end-to-end tests use it. It accesses the product only through its command line and
// files, so it can also run the programs of earlier commits. It needs root, and TestMain must call
// box.MaybeInit first.
package rig

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/test/kit/wait"
	"quorate/test/lab"
	"quorate/test/lab/box"
)

// The names of the cluster's volumes and of its backup target.
const (
	Volume1 = "Volume1"
	Volume2 = "Volume2"
	Target  = "backup"
)

// StandbySite is the name of the cluster that gets the replicas.
const StandbySite = "far"

const (
	// commandLimit is the time after which a command is killed.
	commandLimit = 3 * time.Minute
	pollInterval = 200 * time.Millisecond
)

// Options describe a rig.
type Options struct {
	// Bin is the directory of clusterctl, clusterd and noded. If it is empty, they are built.
	Bin string
	// Nodes is the number of nodes; the default is 2.
	Nodes int
	// Spare is the number of nodes, counted from the last, that do not join the cluster.
	Spare int
	// Standby adds a node, which is a cluster by itself and a peer for replicas.
	Standby bool
	// Ballast is the data on a guest's disk besides its records, in bytes; the default is 4 MiB.
	Ballast int64
}

// Rig is a running cluster.
type Rig struct {
	Lab *lab.Lab
	// Dir has the lab and the files below. All nodes see it at the same path.
	Dir string
	// Image is the guest's disk, and TargetDir the directory of the backup target.
	Image, TargetDir string
	// Standby is the only node of the cluster StandbySite, or empty.
	Standby string
	members int
}

// Members returns the nodes of the first cluster.
func (r *Rig) Members() []string { return r.Lab.Nodes()[:r.members] }

// Up starts a lab and creates the cluster, without VMs.
func Up(ctx context.Context, o Options) (*Rig, error) {
	dir, err := os.MkdirTemp("/var/tmp", "ql") // short, because it will contain sockets
	if err != nil {
		return nil, err
	}
	r := &Rig{Dir: dir, Image: filepath.Join(dir, "guest.raw"), TargetDir: filepath.Join(dir, Target)}
	o.Nodes = cmp.Or(o.Nodes, 2)
	r.members = o.Nodes - o.Spare
	if o.Standby {
		o.Nodes++
		r.Standby = fmt.Sprint("s", o.Nodes)
	}
	if err = r.raiseLab(ctx, o); err == nil {
		err = r.createCluster(ctx)
	}
	if err == nil && o.Standby {
		err = r.createStandby(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, r.Down())
	}
	return r, nil
}

func (r *Rig) raiseLab(ctx context.Context, o Options) (err error) {
	if o.Bin == "" {
		o.Bin = filepath.Join(r.Dir, "bin")
		build := exec.CommandContext(ctx, "go", "build", "-o", o.Bin+"/", "quorate/cmd/clusterctl", "quorate/cmd/clusterd", "quorate/cmd/noded")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build the programs: %w: %s", err, out)
		}
	}
	err = errors.Join(WriteGuest(r.Image, cmp.Or(o.Ballast, 4<<20)), writeDomain(r.Domain(), r.Image), os.Mkdir(r.TargetDir, 0o700))
	if err != nil {
		return err
	}
	// The target has its own file system so that it can be filled. It is mounted before the nodes boot, so
	// that they inherit it.
	if err := unix.Mount("backup", r.TargetDir, "tmpfs", 0, "size=384m,mode=0700"); err != nil {
		return fmt.Errorf("mount the backup target: %w", err)
	}
	r.Lab, err = lab.Up(ctx, lab.Options{Name: filepath.Base(r.Dir), Dir: filepath.Join(r.Dir, "lab"), Nodes: o.Nodes, Bin: o.Bin})
	return err
}

func (r *Rig) createCluster(ctx context.Context) error {
	create := []string{"create", "--name", "rig", "--portal", lab.Portal}
	for _, node := range r.Lab.Nodes() {
		if slices.Contains(r.Members(), node) {
			create = append(create, "--node", node)
		}
		if err := Eventually(ctx, time.Minute, func() error { return r.Ctl(ctx, node, "node", "show").Err() }); err != nil {
			return err
		}
	}
	for _, args := range [][]string{
		create,
		{"cluster", "set", "--sensitivity", "wan"}, // a busy computer must not cause failovers
		{"csv", "enable"},
		{"csv", "add", "--name", Volume1},
		{"csv", "add", "--name", Volume2},
		{"backup", "target", "add", r.TargetDir},
	} {
		if err := r.Ctl(ctx, "s1", args...).Err(); err != nil {
			return err
		}
	}
	return nil
}

// createStandby makes the second cluster, with a volume on the LUN that is left, and makes the two clusters peers.
func (r *Rig) createStandby(ctx context.Context) error {
	for _, args := range [][]string{
		{"create", "--name", StandbySite, "--node", r.Standby, "--quorum", "node-majority", "--portal", lab.Portal},
		{"cluster", "set", "--sensitivity", "wan"},
		{"csv", "enable"},
	} {
		if err := r.Ctl(ctx, r.Standby, args...).Err(); err != nil {
			return err
		}
	}
	// One of the two small LUNs may be the witness of the first cluster.
	err := r.Ctl(ctx, r.Standby, "csv", "add", "Cluster Disk 3", "--name", "Replicas").Err()
	if err != nil {
		err = r.Ctl(ctx, r.Standby, "csv", "add", "Cluster Disk 1", "--name", "Replicas").Err()
	}
	res := r.Ctl(ctx, r.Standby, "replica", "peer", "enroll")
	if err := errors.Join(err, res.Err()); err != nil {
		return err
	}
	return r.Ctl(ctx, "s1", "replica", "peer", "add", strings.TrimSpace(res.Stdout), "--volume", Volume1).Err()
}

// Down takes the lab down and removes Dir.
func (r *Rig) Down() error {
	if err := lab.Down(filepath.Join(r.Dir, "lab")); err != nil {
		return err
	}
	_ = unix.Unmount(r.TargetDir, unix.MNT_DETACH) // Up may have failed before the mount
	return os.RemoveAll(r.Dir)
}

// AddVM creates a highly available VM with the test guest, and leaves it off.
func (r *Rig) AddVM(ctx context.Context, name, volume string) error {
	err := r.Ctl(ctx, "s1", "vm", "create", name, "--image", r.Image, "--memory", "32MiB", "--network", "br0", "--volume", volume).Err()
	if err != nil {
		return err
	}
	return r.Ctl(ctx, "s1", "vm", "add", name).Err()
}

// Statuses of a Result that no program returns.
const (
	// NodeLost means that the node was off or hung, or lost its power during the command.
	NodeLost = -1
	// Hung means that the command timed out and was killed.
	Hung = -2
)

// Result is the outcome of a command.
type Result struct {
	Command        string
	Status         int
	Stdout, Stderr string
}

// Err is nil if the command succeeded.
func (r Result) Err() error {
	if r.Status == 0 {
		return nil
	}
	return fmt.Errorf("%s: status %d: %s", r.Command, r.Status, strings.TrimSpace(cmp.Or(r.Stderr, r.Stdout)))
}

// Exec runs a program on a node.
func (r *Rig) Exec(ctx context.Context, node string, argv ...string) Result {
	limited, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	var stdout, stderr bytes.Buffer
	status, err := r.Lab.Exec(limited, node, argv, box.Stdio{Out: &stdout, Err: &stderr})
	if err != nil {
		status = NodeLost
		if limited.Err() != nil && ctx.Err() == nil {
			status = Hung
		}
		stderr.WriteString(err.Error())
	}
	return Result{Command: strings.Join(argv, " "), Status: status, Stdout: stdout.String(), Stderr: stderr.String()}
}

// Ctl runs clusterctl on a node.
func (r *Rig) Ctl(ctx context.Context, node string, args ...string) Result {
	return r.Exec(ctx, node, append([]string{"clusterctl"}, args...)...)
}

// CtlInterrupted is Ctl with a Ctrl-C after a delay, unless the command has ended by then.
func (r *Rig) CtlInterrupted(ctx context.Context, node string, delay time.Duration, args ...string) Result {
	timeout := []string{"timeout", "--foreground", "--preserve-status", "--signal=INT", fmt.Sprintf("%.3f", delay.Seconds()), "clusterctl"}
	return r.Exec(ctx, node, append(timeout, args...)...)
}

// Query runs clusterctl with -o json, and decodes its output.
func (r *Rig) Query(ctx context.Context, node string, into any, args ...string) error {
	res := r.Ctl(ctx, node, append(args[:len(args):len(args)], "--timeout", "10s", "-o", "json")...)
	if err := res.Err(); err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(res.Stdout), into); err != nil {
		return fmt.Errorf("%s: %w", res.Command, err)
	}
	return nil
}

// Eventually polls a condition until it returns nil. After the limit it returns its last error.
func Eventually(ctx context.Context, limit time.Duration, condition func() error) error {
	return wait.Poll(ctx, limit, condition)
}

// Domain is the path of a libvirt description of the guest, for `vm import`.
func (r *Rig) Domain() string { return filepath.Join(r.Dir, "guest.xml") }
