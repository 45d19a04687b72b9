// Command takeover measures how long a coordinator takes to open a volume of 64 TiB with ten million extents,
// how much memory it needs, and how long its checkpoints hold up writes to new space.
//
// `make bench` runs it. The LUN is a sparse file in memory, because ext4 limits a file to 16 TiB, and tgt
// serves it on the loopback network. Each round starts a process with a session, a gate and a coordinator,
// like noded. Its clients only send requests to the coordinator, and write no data.
//
// Caveats: it needs about 5 GiB of memory, and a real SAN adds its own latency.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/csv/volume"
	"quorate/test/lab/tgt"
)

const iqn = "iqn.2026-11.test.quorate:takeover"

type options struct {
	extents, rounds int
	profile         string
	// url and epoch are set in the process of a round; load makes it measure writes too.
	url   string
	epoch uint64
	load  bool
}

func main() {
	var o options
	flag.IntVar(&o.extents, "extents", 10_000_000, "number of extents on the volume")
	flag.IntVar(&o.rounds, "rounds", 5, "number of takeovers for each state of the journal")
	flag.StringVar(&o.profile, "profile", "", "file for the CPU profile of the last takeover")
	flag.StringVar(&o.url, "url", "", "internal: the LUN to take over")
	flag.Uint64Var(&o.epoch, "epoch", 0, "internal: the epoch of the takeover")
	flag.BoolVar(&o.load, "load", false, "internal: measure writes after the takeover")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
	do := run
	if o.url != "" {
		do = runNode
	}
	err := do(ctx, o)
	cancel()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	if o.extents < files || o.extents > maxExtents || o.rounds < 1 {
		return fmt.Errorf("-extents must be %d to %d, and -rounds at least 1", files, maxExtents)
	}
	dir, err := os.MkdirTemp("", "takeover")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	fd, err := unix.MemfdCreate("lun", unix.MFD_CLOEXEC)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)
	if err := errors.Join(unix.Ftruncate(fd, volume.MaxLargeSize), os.Symlink(path, filepath.Join(dir, "V.img"))); err != nil {
		return err
	}
	portal, err := freePortal()
	if err != nil {
		return err
	}
	target, err := tgt.Start(ctx, tgt.Options{Dir: dir, Portal: portal, IQN: iqn, LUNs: []tgt.LUN{
		{Number: 1, Name: "V", Size: volume.MaxLargeSize, ID: "52000001", Serial: "A0001"},
	}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Stop()) }()
	lun, err := fill(ctx, target.File(1), o.extents)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lun.dev.Close()) }()
	o.url = fmt.Sprintf("iscsi://%s/%s/1", portal, iqn)
	return measure(ctx, o, lun)
}

func freePortal() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// measure interleaves the rounds of the three states of the journal, and prints the results.
func measure(ctx context.Context, o options, lun *filledLUN) error {
	results := map[journalState][]result{}
	for range o.rounds {
		for _, state := range journalStates {
			if err := lun.leave(ctx, state); err != nil {
				return err
			}
			lun.epoch++
			node := exec.CommandContext(ctx, "/proc/self/exe", "-url", o.url, "-epoch", fmt.Sprint(lun.epoch), "-profile", o.profile,
				fmt.Sprint("-extents=", o.extents), fmt.Sprint("-load=", state == emptyJournal))
			node.Stderr = os.Stderr
			out, err := node.Output()
			var r result
			if err == nil {
				err = json.Unmarshal(out, &r)
			}
			if err != nil {
				return fmt.Errorf("takeover with a journal that is %s: %w", state, err)
			}
			results[state] = append(results[state], r)
		}
	}
	fmt.Printf("%d extents on 64 TiB; median (lowest to highest) of %d rounds\n\n", o.extents, o.rounds)
	fmt.Println("| the journal is | takeover, s | peak memory, MiB |\n| --- | --- | --- |")
	for _, state := range journalStates {
		fmt.Printf("| %s | %s | %s |\n", state, spread(results[state], "%.2f", func(r result) float64 { return r.Takeover.Seconds() }),
			spread(results[state], "%.0f", func(r result) float64 { return r.PeakMiB }))
	}
	ms := func(of func(result) time.Duration) string {
		return spread(results[emptyJournal], "%.1f", func(r result) float64 { return of(r).Seconds() * 1000 })
	}
	fmt.Printf("\n| %d writers, until a checkpoint has ended | result |\n| --- | --- |\n", writers)
	fmt.Printf("| duration of the checkpoint, ms | %s |\n", ms(func(r result) time.Duration { return r.Checkpoint }))
	fmt.Printf("| median request, ms | %s |\n", ms(func(r result) time.Duration { return r.Median }))
	fmt.Printf("| longest request, ms | %s |\n", ms(func(r result) time.Duration { return r.Longest }))
	fmt.Printf("| peak memory, MiB | %s |\n", spread(results[emptyJournal], "%.0f", func(r result) float64 { return r.LoadedPeakMiB }))
	return nil
}

func spread(results []result, format string, of func(result) float64) string {
	var values []float64
	for _, r := range results {
		values = append(values, of(r))
	}
	slices.Sort(values)
	return fmt.Sprintf(format+" ("+format+" to "+format+")", values[len(values)/2], values[0], values[len(values)-1])
}
