package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quorate/test/bench/testbed"
)

// The VMs of the measurement with many are small, so that they fit into a lab, and halt in their boot sector, so that
// those that run leave the CPUs to those that start.
const (
	manyPrefix    = "many-"
	manyMemoryMiB = 64
	fullNode      = "s2"
)

var haltingGuest = []byte{0xfa, 0xf4, 510: 0x55, 0xaa} // cli; hlt

// priorities has the priority of the i-th VM at i modulo its length, so that the order of names gives no advantage.
var priorities = []string{"low", "medium", "medium", "medium", "high"}

func priorityOf(vm int) string { return priorities[vm%len(priorities)] }
func nameOf(vm int) string     { return fmt.Sprintf("%s%03d", manyPrefix, vm) }

// manySystem is a cluster manager under test, which keeps many VMs running.
type manySystem interface {
	// fill creates the cluster, and returns when all VMs run on fullNode.
	fill(ctx context.Context, image string, vms int) error
}

// runMany measures each system on a new lab for each power cut. The systems take turns, so that other load on the host
// affects them alike.
func runMany(ctx context.Context, systems []string, o options) error {
	fmt.Printf("time from the power cut of a node with %d VMs until their vCPUs run elsewhere; %d nodes; median (lowest-highest) of %d cuts\n",
		o.vms, o.nodes, o.cuts)
	columns := []string{"first", "last of high priority", "first of low priority", "last"}
	took := map[string][][]time.Duration{}
	for range o.cuts {
		for _, name := range systems {
			times, err := cutFullNode(ctx, name, o)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			of := map[string][]time.Duration{}
			for vm := range o.vms {
				of[priorityOf(vm)] = append(of[priorityOf(vm)], times[nameOf(vm)])
			}
			all := slices.Collect(maps.Values(times))
			took[name] = append(took[name], []time.Duration{slices.Min(all), slices.Max(of["high"]), slices.Min(of["low"]), slices.Max(all)})
		}
	}
	for _, name := range systems {
		for i, column := range columns {
			var values []time.Duration
			for _, cut := range took[name] {
				values = append(values, cut[i])
			}
			report(name, column, values)
		}
	}
	return nil
}

func cutFullNode(ctx context.Context, name string, o options) (times map[string]time.Duration, err error) {
	bed, err := testbed.Raise(ctx, o.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, bed.Close()) }()
	image := filepath.Join(bed.Lab.Dir(), "halting.raw")
	if err := errors.Join(os.WriteFile(image, haltingGuest, 0o644), os.Truncate(image, 1<<20)); err != nil {
		return nil, err
	}
	var s manySystem = &quorate{Bed: bed, sensitivity: name}
	if name == "pacemaker" {
		s = &pacemaker{Bed: bed, token: o.token}
	}
	if err := s.fill(ctx, image, o.vms); err != nil {
		return nil, err
	}
	if _, err := awaitVCPUs(ctx, o.vms, nil); err != nil {
		return nil, fmt.Errorf("before the power cut: %w", err)
	}
	old, began := manyProcesses(), time.Now()
	if err := bed.Lab.Kill(ctx, fullNode); err != nil {
		return nil, err
	}
	seen, err := awaitVCPUs(ctx, o.vms, old)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, lastWords(bed))
	}
	times = map[string]time.Duration{}
	for vm, at := range seen {
		times[vm] = at.Sub(began)
	}
	return times, nil
}

// manyProcesses returns the names of the VMs by the directories of their processes in /proc, where those of all nodes
// of the lab show.
func manyProcesses() map[string]string {
	found := map[string]string{}
	names, _ := filepath.Glob("/proc/[0-9]*/comm") // the pattern is valid
	for _, name := range names {
		if comm, _ := os.ReadFile(name); !strings.HasPrefix(string(comm), "qemu-system") {
			continue
		}
		line, _ := os.ReadFile(filepath.Join(filepath.Dir(name), "cmdline"))
		if i := strings.Index(string(line), manyPrefix); i >= 0 && len(line) >= i+len(nameOf(0)) {
			found[filepath.Dir(name)] = string(line[i:][:len(nameOf(0))])
		}
	}
	return found
}

// vCPURuns reports whether a thread beside the main one has used CPU time, which none does while the VM is paused. The vCPU's thread
// has no name of its own without QEMU's deprecated option debug-threads.
func vCPURuns(process string) bool {
	threads, _ := filepath.Glob(process + "/task/*")
	for _, thread := range threads {
		if filepath.Base(thread) == filepath.Base(process) {
			continue
		}
		stat, _ := os.ReadFile(filepath.Join(thread, "stat"))
		_, rest, _ := strings.Cut(string(stat), ") ")
		const utime = 11 // its place after the name, in ticks of 10 ms (proc_pid_stat(5))
		if fields := strings.Fields(rest); len(fields) > utime && fields[utime] != "0" {
			return true
		}
	}
	return false
}

// awaitVCPUs returns when each VM was first seen running in a process that is not one of the old ones.
func awaitVCPUs(ctx context.Context, vms int, old map[string]string) (map[string]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	seen := map[string]time.Time{}
	for len(seen) < vms {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%d of %d VMs run: %w", len(seen), vms, ctx.Err())
		case <-time.After(50 * time.Millisecond): // more often would take CPU time from the starts
		}
		for process, vm := range manyProcesses() {
			if old[process] == "" && seen[vm].IsZero() && vCPURuns(process) {
				seen[vm] = time.Now()
			}
		}
	}
	return seen, nil
}
