// Command backup benchmarks backups of a running VM against qemu-img convert and restic: their duration,
// their size, and the guest's write latency meanwhile. It also measures that latency while the target is
// slow, hung and full. It needs root, QEMU and /dev/fuse.
//
// The guest continuously writes 64 KiB blocks at random offsets. All data compresses by 50%. The other
// programs read the disk file while it changes, so their copies are not consistent. restic is skipped with a
// notice if it is not installed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	var b bench
	flag.Int64Var(&b.dataMiB, "data", 2048, "MiB of data on the disk, which is twice as large")
	flag.IntVar(&b.rate, "rate", 50, "writes of the guest in a second")
	flag.DurationVar(&b.phase, "phase", 20*time.Second, "time between two backups, and of each state of the target")
	flag.StringVar(&b.dir, "dir", "", "where the machine and the backups are kept meanwhile; it needs five times the data")
	flag.StringVar(&b.volume, "volume", "", "another place for the machine, such as a cluster shared volume")
	flag.IntVar(&b.rounds, "rounds", 5, "how often the target becomes slow, hangs and is full")
	onlySick := flag.Bool("only-sick", false, "measure nothing but these rounds")
	flag.Parse()
	if b.dataMiB < 64 || b.rate < 1 || b.rounds < 1 || b.phase < time.Second {
		fmt.Fprintln(os.Stderr, "backup: -data is at least 64, -rate 1, -rounds 1 and -phase 1s")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := b.start(ctx)
	parts := []func(context.Context) error{b.quorate, b.others, b.sickTarget}
	if *onlySick {
		parts = parts[2:]
	}
	for _, part := range parts {
		if err == nil {
			err = part(ctx)
		}
	}
	b.print()
	stop()
	if err := errors.Join(err, b.end()); err != nil {
		fmt.Fprintln(os.Stderr, "backup:", err)
		os.Exit(1)
	}
}
