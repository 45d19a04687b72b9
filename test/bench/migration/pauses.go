package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"quorate/migration"
	"quorate/test/lab/guest"
)

// small is the memory of the guests in the downtime benchmark, in MiB.
const small = 256

// mixed lists the guests of the downtime benchmark.
var mixed = []struct {
	name string
	o    guest.Options
}{
	{"idle", guest.Options{}},
	{"dirty 50 MiB/s", guest.Options{DirtyMiB: 50, HotMiB: 32}},
	{"busy", guest.Options{Busy: true}},
}

// pauses migrates guests n times with each method in turn, and prints their downtimes.
func pauses(ctx context.Context, n int, trust bool) error {
	if err := raiseBridge(); err != nil {
		return err
	}
	moves := []move{{"QEMU, TCP", plain(trust, false)}, {"agents", agents(trust, migration.Carriage{})}}
	all := make([][]figures, len(moves))
	fmt.Printf("%-32s %24s %24s %24s %8s %8s %8s\n%-32s", "seconds", "reported pause", "observed pause", "no response to a client",
		"before", "after", "baseline", "")
	for range 3 {
		fmt.Printf(" %8s %7s %7s", "p50", "p99", "max")
	}
	fmt.Printf(" %8s %8s %8s\n", "stop", "resume", "resume")
	for i, load := range mixed {
		share := n/len(mixed) + min(1, max(0, n%len(mixed)-i)) // n in all
		if share == 0 {
			continue
		}
		seen, err := pausesOf(ctx, load.o, moves, share)
		if err != nil {
			return fmt.Errorf("%s: %w", load.name, err)
		}
		for k, m := range moves {
			printPauses(load.name, m.name, seen[k])
			all[k] = append(all[k], seen[k]...)
		}
	}
	for k, m := range moves {
		printPauses("all", m.name, all[k])
	}
	return nil
}

func pausesOf(ctx context.Context, o guest.Options, moves []move, n int) ([][]figures, error) {
	o.Pulse, o.Address = true, guestAddress
	image, err := guest.Build(ctx, o)
	if err != nil {
		return nil, err
	}
	b, err := newBench(ctx, small, image.Path, "guests")
	if err != nil {
		return nil, err
	}
	defer b.close()
	if b.client, err = newClient(ctx); err != nil {
		return nil, err
	}
	defer b.client.close()
	all := make([][]figures, len(moves))
	for range n {
		for i, m := range moves {
			if err := b.alive(ctx, m.name); err != nil {
				return nil, err
			}
			again, err := b.again(ctx)
			if err != nil {
				return nil, err
			}
			f, err := b.measured(ctx, m)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", m.name, err)
			}
			f.again = again
			all[i] = append(all[i], f)
		}
	}
	return all, b.machine.Kill(ctx)
}

// again pauses and resumes the guest in the same process, and returns the time until its next tick. Any extra
// time after a migration is due to the new process.
func (b *bench) again(ctx context.Context) (time.Duration, error) {
	mon, err := b.machine.Monitor(ctx)
	if err != nil {
		return 0, err
	}
	if err := mon.Stop(ctx); err != nil {
		return 0, err
	}
	resumes := mon.Subscribe("RESUME")
	defer resumes.Cancel()
	ticks, err := guest.Follow(b.machine.ConsolePath())
	if err != nil {
		return 0, err
	}
	defer ticks.Close()
	if err := mon.Cont(ctx); err != nil {
		return 0, err
	}
	resumed := (<-resumes.C()).At
	for start := time.Now(); time.Since(start) < 5*time.Second && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		if first, _ := ticks.Seen(); !first.IsZero() {
			return first.Sub(resumed), nil
		}
	}
	return 0, errors.New("the guest's counter did not resume after a short pause")
}

// printPauses prints percentiles of a series of migrations. Missing measurements, as when a guest crashed,
// are omitted.
func printPauses(load, way string, fs []figures) {
	fmt.Printf("%-15s %-10s %5d", load, way, len(fs))
	for _, get := range []func(figures) time.Duration{
		func(f figures) time.Duration { return f.pause },
		func(f figures) time.Duration { return f.shown },
		func(f figures) time.Duration { return f.client },
	} {
		var ds []time.Duration
		for _, f := range fs {
			if d := get(f); d > 0 {
				ds = append(ds, d)
			}
		}
		slices.Sort(ds)
		fmt.Printf(" %8s %7s %7s", seconds(percentile(ds, 50)), seconds(percentile(ds, 99)), seconds(percentile(ds, 100)))
	}
	part := median(fs)
	fmt.Printf(" %8s %8s %8s\n", seconds(part.halt), seconds(part.wake), seconds(part.again))
}

// percentile returns the given percentile of sorted values, or 0 if there are none.
func percentile(ds []time.Duration, p int) time.Duration {
	if len(ds) == 0 {
		return 0
	}
	return ds[max(0, (len(ds)*p+99)/100-1)]
}
