// Command failover measures the time from a node's power loss until its VM's process runs on another node. It
// compares each sensitivity of Quorate with Pacemaker on Corosync, on identical labs with the same guest.
// Power cuts alternate between the leader and a follower, which are reported separately. A two-node cluster
// has a witness, which the leader usually hosts. With -vms the node has many VMs, of three priorities.
//
// Pacemaker has two advantages: its VM's disk is a local file that all nodes see, and its fence agent
// (fence_dummy) confirms immediately that the node is off.
//
// It needs root, the lab's prerequisites, and Debian's packages pacemaker, corosync, resource-agents and
// fence-agents.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/bench/testbed"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

func main() {
	box.MaybeInit()
	if len(os.Args) == 2 && os.Args[1] == watchCommand {
		exit(watch())
	}
	cuts := flag.Int("cuts", 10, "number of power cuts per system")
	systems := flag.String("systems", "normal,fast,pacemaker", "comma-separated list of the systems to measure")
	token := flag.Duration("token", time.Second, "Corosync's token timeout, after which it considers a silent node failed")
	nodes := flag.Int("nodes", 3, "number of nodes in each lab; Pacemaker is measured only with three or more")
	vms := flag.Int("vms", 1, "number of VMs on the node that loses power: 1, or at least 5")
	each := flag.Bool("v", false, "print each power cut with the phases of its failover")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, strings.Split(*systems, ","), options{*nodes, *cuts, *vms, *token, *each})
	stop()
	exit(err)
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// options are the flags.
type options struct {
	nodes, cuts, vms int
	token            time.Duration
	each             bool
}

// victim is the node that runs the VM, with its role in the cluster.
type victim struct{ node, kind string }

func kindOf(leader, witnessHost bool) string {
	switch {
	case leader && witnessHost:
		return "leader and witness host"
	case leader:
		return "leader"
	case witnessHost:
		return "witness host"
	}
	return "other node"
}

// system is a cluster manager under test, which keeps a VM running.
type system interface {
	// begin creates the cluster, with a VM from the image.
	begin(ctx context.Context, image string) error
	// owner returns the node that runs the VM once all nodes are healthy. If possible, the system places the
	// VM on or off the leader, as requested.
	owner(ctx context.Context, leader bool) (victim, error)
	// parts returns the system's own breakdown of its latest failover.
	parts(ctx context.Context) (string, error)
	// back is called when a node has power again.
	back(ctx context.Context, node string) error
}

func run(ctx context.Context, systems []string, o options) error {
	if o.cuts < 1 || o.nodes < 2 {
		return errors.New("-cuts must be at least 1, and -nodes at least 2")
	}
	if o.vms >= len(priorities) {
		return runMany(ctx, systems, o)
	} else if o.vms != 1 {
		return fmt.Errorf("-vms is %d: it must be 1, or at least %d to have all priorities", o.vms, len(priorities))
	}
	img, err := guest.Build(ctx, guest.Options{EveryMS: 1000})
	if err != nil {
		return err
	}
	fmt.Printf("time from the power cut of a VM's node to the VM's start on another node; %d nodes, %d power cuts\n", o.nodes, o.cuts)
	for _, name := range systems {
		if name == "pacemaker" {
			if o.nodes < 3 {
				fmt.Printf("%-10s is not measured: with two nodes it has no majority after a cut\n", name)
				continue
			}
			if _, err := exec.LookPath("pacemakerd"); err != nil {
				fmt.Printf("%-10s is not measured: %v (Debian packages pacemaker, corosync, resource-agents, fence-agents)\n", name, err)
				continue
			}
		}
		took, err := one(ctx, name, img.Path, o)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		report(name, "any node", slices.Concat(slices.Collect(maps.Values(took))...))
		for _, kind := range slices.Sorted(maps.Keys(took)) {
			report("", kind, took[kind])
		}
	}
	return nil
}

func report(name, kind string, took []time.Duration) {
	slices.Sort(took)
	fmt.Printf("%-10s %-24s %3d cuts   p50 %5.2f s   %.2f to %.2f s\n", name, kind, len(took),
		took[len(took)/2].Seconds(), took[0].Seconds(), took[len(took)-1].Seconds())
}

// one measures a system on its own lab, and returns the times by the role of the failed node.
func one(ctx context.Context, name, image string, o options) (took map[string][]time.Duration, err error) {
	bed, err := testbed.Raise(ctx, o.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, bed.Close()) }()
	var s system = &quorate{Bed: bed, sensitivity: name}
	if name == "pacemaker" {
		s = &pacemaker{Bed: bed, token: o.token}
	}
	if err := s.begin(ctx, image); err != nil {
		return nil, err
	}
	took = map[string][]time.Duration{}
	for i := range o.cuts {
		var v victim
		if err := testbed.Eventually(ctx, "the cluster is healthy",
			func() (err error) { v, err = s.owner(ctx, i%2 == 0); return err }); err != nil {
			return nil, err
		}
		t, err := cut(ctx, bed, s, v.node)
		if err != nil {
			return nil, fmt.Errorf("cut %d, of %s (%s): %w%s", i+1, v.node, v.kind, err, lastWords(bed))
		}
		took[v.kind] = append(took[v.kind], t)
		if o.each {
			var parts string
			if err := testbed.Eventually(ctx, "the failover is reported", func() (err error) { parts, err = s.parts(ctx); return err }); err != nil {
				return nil, err
			}
			fmt.Printf("%s, %s: %.2f s %s\n", v.node, v.kind, t.Seconds(), parts)
		}
	}
	return took, nil
}

// lastWords returns the end of each log of the lab, which is about to be removed.
func lastWords(bed *testbed.Bed) string {
	const size = 4096 // bytes of each
	var b strings.Builder
	for _, n := range bed.Lab.Nodes() {
		names, _ := filepath.Glob(filepath.Join(bed.Lab.NodeDir(n), "*.log")) // the pattern is valid
		for _, name := range names {
			if text, err := os.ReadFile(name); err == nil {
				fmt.Fprintf(&b, "\nlast lines of %s:\n%s", name, text[max(len(text)-size, 0):])
			}
		}
	}
	return b.String()
}

// cut powers off the VM's node, and powers it on again once the VM runs elsewhere.
func cut(ctx context.Context, bed *testbed.Bed, s system, node string) (time.Duration, error) {
	// Without this the cut would always come at the same moment between two heartbeats.
	time.Sleep(rand.N(time.Second))
	began := time.Now()
	if err := bed.Lab.Kill(ctx, node); err != nil {
		return 0, err
	}
	first, err := runs(ctx, bed, node)
	if err != nil {
		return 0, err
	}
	if err := bed.Lab.Start(ctx, node); err != nil {
		return 0, err
	}
	return first.Sub(began), s.back(ctx, node)
}
