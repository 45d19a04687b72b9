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
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/internal/testkit/wait"
	"quorate/test/lab"
	"quorate/test/lab/box"
)

// The names of the cluster's volumes and of its backup target.
const (
	Volume1 = "Volume1"
	Volume2 = "Volume2"
	Target  = "backup"
)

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
}

// Up starts a lab and creates the cluster, without VMs.
func Up(ctx context.Context, o Options) (*Rig, error) {
	dir, err := os.MkdirTemp("/var/tmp", "ql") // short, because it will contain sockets
	if err != nil {
		return nil, err
	}
	r := &Rig{Dir: dir, Image: filepath.Join(dir, "guest.raw"), TargetDir: filepath.Join(dir, Target)}
	if err = r.raiseLab(ctx, o); err == nil {
		err = r.createCluster(ctx, o.Spare)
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

func (r *Rig) createCluster(ctx context.Context, spare int) error {
	create := []string{"create", "--name", "rig", "--portal", lab.Portal}
	for i, node := range r.Lab.Nodes() {
		if i < len(r.Lab.Nodes())-spare {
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
