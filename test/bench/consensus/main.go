// Command consensus benchmarks the cluster's database against etcd: commit latency, commit throughput, and
// the time from the leader's death to the next commit. Both systems have three members on the same lab nodes
// and disks, use values of the same size, and alternate within one run. The clients run on the leader's node.
//
// It needs root, the lab's prerequisites, and Debian's package etcd-server.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"quorate/test/lab/box"
)

// settings are the benchmark's parameters.
type settings struct {
	rounds, clients, value, kills, rate int
	each                                time.Duration
}

func main() {
	box.MaybeInit()
	if len(os.Args) > 1 && os.Args[1] == loadCommand {
		exit(load(os.Args[2:]))
	}
	var s settings
	flag.IntVar(&s.rounds, "rounds", 3, "number of rounds per measurement")
	flag.IntVar(&s.clients, "clients", 256, "number of concurrent clients in the multi-client measurements")
	flag.IntVar(&s.value, "value", 256, "size of each value in bytes")
	flag.IntVar(&s.rate, "rate", 20000, "offered load in commits per second for the fixed-rate measurement; 0 skips it")
	flag.IntVar(&s.kills, "kills", 3, "number of leader kills per system and timing; 0 measures only commits")
	flag.DurationVar(&s.each, "each", 5*time.Second, "duration of each round")
	flag.Parse()
	if _, err := exec.LookPath("etcd"); err != nil {
		exit(fmt.Errorf("etcd is needed for the comparison (Debian package etcd-server): %w", err))
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, s)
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
