// Command restore benchmarks `backup restore --start` against a plain restore, on a lab with one node: the time until the VM runs,
// the time of its guest's boot, the time of the whole restore, and clusterd's memory. It needs root, and free space of 20 times -data
// in /var/tmp.
//
// The VMs have the lab's guest, which writes once a second, and a second disk with data that compress to a half.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quorate/test/bench/testbed"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
)

// bench is a cluster with a backup target.
type bench struct {
	*testbed.Bed
	target, image string
}

func main() {
	box.MaybeInit()
	dataMiB := flag.Int64("data", 1024, "MiB of data of the smallest VM; the others have 10 and 20 times as much")
	rounds := flag.Int("rounds", 3, "number of rounds")
	onlyBoot := flag.Bool("boot", false, "measure only the guest's boot")
	flag.Parse()
	if *dataMiB < 16 || *rounds < 1 {
		fmt.Fprintln(os.Stderr, "restore: -data must be at least 16, and -rounds at least 1")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, *dataMiB<<20, *rounds, *onlyBoot)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "restore:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, data int64, rounds int, onlyBoot bool) (err error) {
	image, err := guest.Build(ctx, guest.Options{EveryMS: 1000})
	if err != nil {
		return err
	}
	bed, err := testbed.Raise(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bed.Close()) }()
	b := bench{bed, filepath.Join(bed.Lab.Dir(), "nas"), image.Path}
	if err := errors.Join(os.Mkdir(b.target, 0o700), bed.Lab.GrowLUN(ctx, "V", 24*data), bed.Found(ctx, "normal")); err != nil {
		return err
	}
	if err := b.ctl(ctx, "csv enable", "csv add", "trash set --keep off", "backup target add "+b.target); err != nil {
		return err
	}
	if err := b.addPoint(ctx, "small", data); err != nil {
		return err
	}
	if err := b.measureBoots(ctx, rounds); err != nil || onlyBoot {
		return err
	}
	for name, size := range map[string]int64{"tenfold": 10 * data, "large": 20 * data} {
		if err := b.addPoint(ctx, name, size); err != nil {
			return err
		}
	}
	if err := b.measureTimes(ctx, data, rounds); err != nil {
		return err
	}
	return b.measureMemory(ctx, data)
}

// ctl runs clusterctl once for each line.
func (b bench) ctl(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		if _, err := b.Exec(ctx, "s1", append([]string{"clusterctl"}, strings.Fields(line)...)...); err != nil {
			return err
		}
	}
	return nil
}

// timeRestore returns how long a restore and some more commands take, and deletes the VM again.
func (b bench) timeRestore(ctx context.Context, vm, flags string, more ...string) (time.Duration, error) {
	began := time.Now()
	if err := b.ctl(ctx, append([]string{"backup restore " + vm + " " + flags}, more...)...); err != nil {
		return 0, err
	}
	return time.Since(began), b.ctl(ctx, "vm stop --hard "+vm, "vm delete --yes "+vm)
}

func (b bench) measureTimes(ctx context.Context, data int64, rounds int) error {
	rows := []struct {
		what, vm, flags string
		more            []string
		took            []time.Duration
	}{
		{what: fmt.Sprintf("plain restore and start, %d MiB", data>>20), vm: "small", more: []string{"vm start small"}},
		{what: fmt.Sprintf("--start until all is copied and merged, %d MiB", data>>20), vm: "small", flags: "--start"},
		{what: fmt.Sprintf("--start until the VM runs, %d MiB", data>>20), vm: "small", flags: "--start --no-wait"},
		{what: fmt.Sprintf("--start until the VM runs, %d MiB", 20*data>>20), vm: "large", flags: "--start --no-wait"},
	}
	for range rounds {
		for i, r := range rows {
			took, err := b.timeRestore(ctx, r.vm, r.flags, r.more...)
			if err != nil {
				return err
			}
			rows[i].took = append(r.took, took)
		}
	}
	for _, r := range rows {
		fmt.Printf("%-55s %5.2f s (%.2f to %.2f), %.2f of the plain restore\n",
			r.what, median(r.took), slices.Min(r.took).Seconds(), slices.Max(r.took).Seconds(), median(r.took)/median(rows[0].took))
	}
	return nil
}

// median is in seconds.
func median(all []time.Duration) float64 {
	return slices.Sorted(slices.Values(all))[len(all)/2].Seconds()
}

// measureMemory prints the peak of clusterd's resident memory during a restore with --start and a backup that reads all data.
func (b bench) measureMemory(ctx context.Context, data int64) error {
	var first int
	for i, vm := range []string{"small", "tenfold"} {
		// Writing 5 resets the peak (proc(5), clear_refs).
		_, err := b.Exec(ctx, "s1", "sh", "-c", "echo 5 >/proc/$(pidof clusterd)/clear_refs")
		if err == nil {
			_, err = b.timeRestore(ctx, vm, "--start", "vm stop --hard "+vm, "backup run "+vm)
		}
		if err != nil {
			return err
		}
		out, err := b.Exec(ctx, "s1", "sh", "-c", "awk '/^VmHWM/ { print $2 }' /proc/$(pidof clusterd)/status")
		peak, parseErr := strconv.Atoi(strings.TrimSpace(string(out)))
		if err := errors.Join(err, parseErr); err != nil {
			return err
		}
		if i == 0 {
			first = peak
		}
		fmt.Printf("clusterd's peak memory for %5d MiB: %d MiB, %.2f of the first\n",
			data>>20*int64(1+9*i), peak>>10, float64(peak)/float64(first))
	}
	return nil
}
