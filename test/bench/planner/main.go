// Command planner measures the cost of decisions in a large synthetic cluster: the time to plan the failover
// of a lost node's groups, compared with Pacemaker's scheduler, and a replica's rate of status changes and
// memory use.
//
// The comparison needs crm_simulate (Debian package pacemaker-cli-utils), and is skipped with a notice
// without it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

func main() {
	var l layout
	flag.IntVar(&l.nodes, "nodes", 64, "number of nodes in the cluster")
	flag.IntVar(&l.groups, "groups", 8000, "number of groups; for every 20 groups, one strict rule keeps four of them on separate nodes")
	beside := flag.Int("beside", 400, "number of groups in the comparison with Pacemaker, whose planning time is quadratic")
	rounds := flag.Int("rounds", 5, "number of rounds per measurement")
	changes := flag.Int("changes", 100000, "number of status changes applied per round")
	flag.Parse()
	if l.nodes < 5 || l.groups < 1 || *beside < 1 || *rounds < 1 || *changes < 1 {
		exit(fmt.Errorf("-nodes must be at least 5, and all other flags at least 1"))
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := alone(l, *rounds, *changes)
	if err == nil {
		err = besidePacemaker(ctx, layout{nodes: l.nodes, groups: *beside}, *rounds)
	}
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

// alone measures Quorate, at full size.
func alone(l layout, rounds, changes int) error {
	before := heap()
	db, err := l.database()
	if err != nil {
		return err
	}
	weight := heap() - before
	var planned, applied []time.Duration
	var placed int
	for r := range rounds {
		took, n, err := planLoss(db, l.lost(r))
		if err != nil {
			return err
		}
		planned, placed = append(planned, took), n
		if took, err = apply(db, changes); err != nil {
			return err
		}
		applied = append(applied, took)
	}
	fmt.Printf("%s; CPU time, medians of %d rounds\n", l, rounds)
	fmt.Printf("a node is lost, its %3d groups are placed  %8.1f ms\n", placed, ms(median(planned)))
	fmt.Printf("status changes that a replica applies      %8.0f /s\n", float64(changes)/median(applied).Seconds())
	fmt.Printf("memory of a replica                        %8.1f MiB\n", float64(weight)/(1<<20))
	return nil
}

// besidePacemaker measures both systems alternately, so that other load on the host affects them alike.
func besidePacemaker(ctx context.Context, l layout, rounds int) error {
	p, err := newPacemaker(l)
	if errors.Is(err, exec.ErrNotFound) {
		fmt.Printf("Pacemaker's scheduler is not measured: %s is not installed (Debian package pacemaker-cli-utils)\n", scheduler)
		return nil
	}
	if err != nil {
		return err
	}
	defer p.close()
	db, err := l.database()
	if err != nil {
		return err
	}
	var ours, theirs []time.Duration
	var placed int
	for r := range rounds {
		took, n, err := planLoss(db, l.lost(r))
		if err != nil {
			return err
		}
		ours, placed = append(ours, took), n
		took, n, err = p.planLoss(ctx, l.lost(r))
		if err != nil {
			return err
		}
		if n != placed {
			return fmt.Errorf("the plans for the loss of s%d differ: Pacemaker places %d groups, and Quorate %d", l.lost(r), n, placed)
		}
		theirs = append(theirs, took)
	}
	fmt.Printf("\n%s\n", l)
	fmt.Printf("a node is lost, its %3d groups are placed  %8.1f ms\n", placed, ms(median(ours)))
	fmt.Printf("  Pacemaker's scheduler                    %8.1f ms  %.0f times as long\n",
		ms(median(theirs)), float64(median(theirs))/float64(median(ours)))
	return nil
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func median(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2]
}
