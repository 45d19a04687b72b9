// Package testbed provides a lab for benchmarks that compare Quorate with another system on the same nodes,
// networks and disks in one run.
//
// The commit and failover benchmarks use it. It needs root and the lab's prerequisites, and main must call
// box.MaybeInit first.
package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"quorate/test/kit/wait"
	"quorate/test/lab"
	"quorate/test/lab/box"
)

// Bed is a lab that was raised for a bench.
type Bed struct {
	Lab     *lab.Lab
	dir     string
	running sync.WaitGroup
}

// Raise starts a lab with the given number of nodes in its own directory. Close takes it down.
func Raise(ctx context.Context, nodes int) (*Bed, error) {
	dir, err := os.MkdirTemp("/var/tmp", "qb")
	if err != nil {
		return nil, err
	}
	l, err := lab.Up(ctx, lab.Options{Name: filepath.Base(dir), Dir: filepath.Join(dir, "lab"), Nodes: nodes})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &Bed{Lab: l, dir: dir}, nil
}

// Close takes the lab down, including all of its processes.
func (b *Bed) Close() error {
	err := b.Lab.Down()
	b.running.Wait()
	return errors.Join(err, os.RemoveAll(b.dir))
}

// Found creates a cluster of all nodes, with the given sensitivity.
func (b *Bed) Found(ctx context.Context, sensitivity string) error {
	args := []string{"clusterctl", "create", "--name", "bench", "--portal", lab.Portal}
	for _, n := range b.Lab.Nodes() {
		if err := Eventually(ctx, "clusterd responds",
			func() error { _, err := b.Exec(ctx, n, "clusterctl", "node", "enroll"); return err }); err != nil {
			return err
		}
		args = append(args, "--node", n)
	}
	if _, err := b.Exec(ctx, "s1", args...); err != nil {
		return err
	}
	_, err := b.Exec(ctx, "s1", "clusterctl", "cluster", "set", "--sensitivity", sensitivity)
	return err
}

// RequireUp returns an error unless a node's state is up. It clears a quarantine, so that a later poll succeeds: a benchmark fails the
// same node repeatedly on purpose.
func (b *Bed) RequireUp(ctx context.Context, node, state string) (err error) {
	if state == "up" {
		return nil
	}
	if state == "quarantined" {
		_, err = b.Exec(ctx, "s1", "clusterctl", "node", "quarantine", "clear", node)
	}
	return errors.Join(fmt.Errorf("%s is %s", node, state), err)
}

// Exec runs a command on a node and returns its output.
func (b *Bed) Exec(ctx context.Context, node string, argv ...string) ([]byte, error) {
	var out, errs bytes.Buffer
	code, err := b.Lab.Exec(ctx, node, argv, box.Stdio{Out: &out, Err: &errs})
	if err == nil && code != 0 {
		err = fmt.Errorf("status %d: %s%s", code, bytes.TrimSpace(out.Bytes()), bytes.TrimSpace(errs.Bytes()))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", node, strings.Join(argv, " "), err)
	}
	return out.Bytes(), nil
}

// Ask runs clusterctl on a node and decodes its JSON output.
func (b *Bed) Ask(ctx context.Context, node string, into any, args ...string) error {
	out, err := b.Exec(ctx, node, append(append([]string{"clusterctl"}, args...), "-o", "json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, into)
}

// Run starts a program that runs until its node stops. Its output goes to a log of the same name until Close.
func (b *Bed) Run(ctx context.Context, node string, argv ...string) error {
	log, err := os.OpenFile(filepath.Join(b.dir, filepath.Base(argv[0])+"-"+node+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	b.running.Go(func() {
		defer log.Close()
		_, _ = b.Lab.Exec(ctx, node, argv, box.Stdio{Out: log, Err: log})
	})
	return nil
}

// Eventually polls a condition for up to a minute.
func Eventually(ctx context.Context, what string, ok func() error) error {
	if err := wait.Poll(ctx, time.Minute, ok); err != nil {
		return fmt.Errorf("waiting until %s: %w", what, err)
	}
	return nil
}
