// Command migration compares live migration through Quorate's agents with plain QEMU-to-QEMU migration over
// TCP, with and without QEMU's TLS, for the same guest in the same run. It reports total time, downtime, CPU
// time, and their ratios.
//
// The guests have several sizes, and are idle or dirty memory slower or faster than the limited link can
// carry. Each runs on an unlimited loopback and on one limited to 1 Gbit/s, in private network namespaces,
// which requires root. Downtime is both reported by the migration and observed from outside: the guest prints
// every millisecond, and the longest gap is measured.
//
// Both QEMUs run on this host. Without KVM, QEMU before 9.0 can lose memory writes during a migration
// (qmp.Version.LosesChanges), so the agents and the plain migrations pause the guest. With -trust neither
// does, to measure what a fixed QEMU would take; the guest then often crashes and is restarted.
//
// With -pauses N only downtime is measured, on both links: N migrations each by plain QEMU and by the agents,
// over three kinds of small guests. The output has percentiles, a breakdown of the observed downtime, and the
// time for which a network client got no response.
//
// If libvirt is installed, its native TLS and tunnelled migrations are measured last, with a separate guest
// from the same image.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quorate/migration"
	"quorate/test/lab/guest"
)

// limited is the slower link, in bits a second.
const limited = 1_000_000_000

// room is the memory that must remain free besides the guests', in MiB.
const room = 1 << 10

func main() {
	rounds := flag.Int("rounds", 2, "number of migrations per method")
	sizes := flag.String("sizes", "1,4", "comma-separated guest memory sizes in GiB; the host needs twice as much free memory")
	moves := flag.Int("pauses", 0,
		"measure only pauses, with this many migrations each by QEMU and by the agents, of small idle, memory-writing and busy guests")
	trust := flag.Bool("trust", false, "keep the guest running during the copy, even if this QEMU version loses memory changes")
	inside := flag.Int64("inside", -1, "internal: measure in this process, over a loopback link of this many bits per second")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := func() error {
		if *inside < 0 {
			// The first guest downloads the packages of all guests, which the namespaces could not reach.
			if _, err := guest.Build(ctx, guest.Options{}); err != nil {
				return err
			}
			if err := within(ctx, 0); err != nil {
				return err
			}
			return within(ctx, limited)
		}
		if err := raise(uint64(*inside)); err != nil {
			return err
		}
		if *moves > 0 {
			return pauses(ctx, *moves, *trust)
		}
		return matrix(ctx, *rounds, strings.Split(*sizes, ","), *trust, *inside)
	}()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// move is one method of migrating a VM between the hosts.
type move struct {
	name string
	do   func(ctx context.Context, b *bench) (figures, error)
}

// figures are the measurements of one migration. pause is the reported downtime, and shown the downtime seen
// in the guest's ticks. halt and wake are the parts of shown before QEMU stopped the guest and after it
// resumed it, and again is wake without a migration. client is the time for which a network client got no
// reply. cpu is the CPU time of both QEMUs without the guest, plus this process.
type figures struct {
	total, pause, shown, cpu time.Duration
	halt, wake, client       time.Duration
	again                    time.Duration
	bytes                    int64
}

// loads are the guests' dirty rates, relative to a link of 119 MiB/s.
var loads = []struct {
	name         string
	dirtyMiB     int
	hotMiB, fill int // the second value is in percent of the memory
}{
	{"idle", 0, 0, 60},
	{"dirty 50 MiB/s", 50, 32, 60},
	{"dirty 400 MiB/s", 400, 32, 60},
}

// matrix measures all guests over one link.
func matrix(ctx context.Context, rounds int, sizes []string, trust bool, bits int64) error {
	link := "unlimited link"
	if bits > 0 {
		link = fmt.Sprintf("link of %d Mbit/s", bits/1_000_000)
	}
	for _, size := range sizes {
		gib, err := strconv.Atoi(size)
		if err != nil {
			return fmt.Errorf("-sizes: %w", err)
		}
		for _, l := range loads {
			o := guest.Options{DirtyMiB: l.dirtyMiB, HotMiB: l.hotMiB, FillMiB: gib << 10 * l.fill / 100, Pulse: true}
			// At worst the source and the target of a move each hold all of the guest's memory.
			wantedMiB := 2*int64(gib)<<10 + room
			if free, err := available(); err != nil || free>>20 < wantedMiB {
				fmt.Printf("\nskipping guests of %d GiB, %s: they need %d MiB, but %d MiB are free (%v)\n", gib, l.name, wantedMiB, free>>20, err)
				continue
			}
			if err := run(ctx, rounds, int64(gib)<<10, trust, o, fmt.Sprintf("%s, %d GiB, %s", link, gib, l.name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// available is how much memory can be had without swapping, in bytes: see proc_meminfo(5).
func available() (int64, error) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	var total, free, available int64
	_, err = fmt.Sscanf(string(text), "MemTotal: %d kB\nMemFree: %d kB\nMemAvailable: %d kB", &total, &free, &available)
	return available << 10, err
}

// run migrates one guest back and forth with each method in turn, so that all methods see the same
// conditions.
func run(ctx context.Context, rounds int, memory int64, trust bool, o guest.Options, title string) error {
	image, err := guest.Build(ctx, o)
	if err != nil {
		return err
	}
	b, err := newBench(ctx, memory, image.Path)
	if err != nil {
		return err
	}
	defer b.close()
	moves := []move{
		{"QEMU, TCP", plain(trust, false)},
		{"QEMU, its TLS", plain(trust, true)},
		{"agents", agents(trust, migration.Carriage{})},
		{"agents, zstd", agents(trust, migration.Carriage{Streams: 1, Compress: true})},
	}
	fmt.Printf("\n%s; %d migrations per method; %s\n", title, rounds, b.accel)
	all := make([][]figures, len(moves))
	before := "start"
	for range rounds {
		for i, m := range moves {
			if err := b.alive(ctx, before); err != nil {
				return err
			}
			before = m.name
			f, err := b.measured(ctx, m)
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			all[i] = append(all[i], f)
		}
	}
	if err := b.machine.Kill(ctx); err != nil { // frees the memory for libvirt's guest
		return err
	}
	others, theirs, err := libvirtMoves(ctx, b, rounds, memory, trust, image.Path)
	print(append(moves, others...), append(all, theirs...))
	if err != nil {
		fmt.Println("libvirt is not measured:", err)
	}
	return ctx.Err()
}
