// Command backup benchmarks backups of a running VM against qemu-img convert and restic: their duration,
// their size, and the guest's write latency meanwhile. It also measures that latency while the target is
// slow, hung and full. It needs root, QEMU and /dev/fuse.
//
// The guest continuously writes 64 KiB blocks at random offsets, which compress by 50%. The rest of its disk has files of the host.
// The other programs read the disk file while it changes, so their copies are not consistent. restic is skipped with a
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
	flag.Int64Var(&b.dataMiB, "data", 1024, "MiB of data on the VM's disk; the disk is twice this size")
	flag.IntVar(&b.rate, "rate", 50, "guest writes per second")
	flag.DurationVar(&b.phase, "phase", 20*time.Second, "time between two backups, and duration of each fault of the target")
	flag.StringVar(&b.files, "files", "/usr", "directory whose files are the data on the disk")
	flag.StringVar(&b.dir, "dir", "", "working directory for the VM and the backups; needs free space of five times -data")
	flag.StringVar(&b.volume, "volume", "", "separate directory for the VM, such as a cluster shared volume")
	flag.IntVar(&b.rounds, "rounds", 5, "number of rounds in which the target is slow, hung and full; may be 0")
	onlySick := flag.Bool("only-sick", false, "measure only the rounds with a slow, hung and full target")
	flag.Parse()
	if b.dataMiB < 64 || b.rate < 1 || b.rounds < 0 || b.phase < time.Second {
		fmt.Fprintln(os.Stderr, "backup: -data must be at least 64, -rate at least 1, -rounds at least 0, and -phase at least 1s")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := b.start(ctx)
	parts := []func(context.Context) error{b.quorate, b.others, b.guestAtRest, b.sickTarget}
	if *onlySick {
		parts = parts[3:]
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
