package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quorate/csv"
	"quorate/csv/coordinator"
	"quorate/csv/csvpb"
	"quorate/host/disk"
	"quorate/host/disk/iscsi"
)

// writers is the number of clients that write to new space, each to a file of its own.
const writers = 4

// result is the outcome of one round.
type result struct {
	// Takeover lasts until the first write to new space is recorded, and PeakMiB is the resident memory by then.
	Takeover time.Duration
	PeakMiB  float64
	// The others are set only with -load.
	Checkpoint, Median, Longest time.Duration
	LoadedPeakMiB               float64
}

// runNode takes the volume over, and prints a result as JSON.
func runNode(ctx context.Context, o options) error {
	dev, err := openLUN(ctx, o.url)
	if err != nil {
		return err
	}
	defer func() { _ = dev.Close() }()
	if o.profile != "" {
		f, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	core, logs := observer.New(zap.DebugLevel)
	var previous []csv.NodeID
	for n := range writers + 1 {
		previous = append(previous, csv.NodeID(n+1))
	}
	began := time.Now()
	c, err := coordinator.New(ctx, coordinator.Options{
		Device: dev, Epoch: o.epoch, Evicted: previous, Now: time.Now, Log: zap.New(core), Settle: func(context.Context) error { return nil },
		Supplant: func(context.Context, []byte) error { return errors.New("the benchmark redirects no node") },
	})
	if err != nil {
		return err
	}
	defer c.Abandon()
	if _, err := write(ctx, c, writers, o.extents, func() bool { return true }); err != nil {
		return err
	}
	r := result{Takeover: time.Since(began)}
	if r.PeakMiB, err = peakMemory(); err == nil && o.load {
		err = r.measureWrites(ctx, c, o.extents, logs)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

// openLUN opens a LUN behind a node's gate, as noded does.
func openLUN(ctx context.Context, url string) (disk.Device, error) {
	lun, err := iscsi.Open(ctx, iscsi.Options{URL: url, InitiatorName: iqn + "-node", Purpose: "bench"})
	if err != nil {
		return nil, err
	}
	g, err := disk.NewGuard(lun, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	if err != nil {
		return nil, errors.Join(err, lun.Close())
	}
	if err := g.Admit(ctx, 0x5200); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	return g, nil
}

// peakMemory returns the most memory that this process has had resident, in MiB.
func peakMemory() (float64, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(value, &kib)
	return kib / 1024, err
}

// measureWrites runs the writers until the coordinator has written a checkpoint.
func (r *result) measureWrites(ctx context.Context, c *coordinator.Coordinator, extents int, logs *observer.ObservedLogs) (err error) {
	checkpoints := func() []observer.LoggedEntry { return logs.FilterMessage("checkpoint written").All() }
	var work sync.WaitGroup
	times, errs := make([][]time.Duration, writers), make([]error, writers)
	for n := range writers {
		work.Go(func() { times[n], errs[n] = write(ctx, c, n, extents, func() bool { return len(checkpoints()) > 0 }) })
	}
	work.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	all := slices.Concat(times...)
	slices.Sort(all)
	r.Checkpoint, _ = checkpoints()[0].ContextMap()["took"].(time.Duration)
	r.Median, r.Longest = all[len(all)/2], all[len(all)-1]
	r.LoadedPeakMiB, err = peakMemory()
	return err
}

// write connects as client number n, and records writes to random holes of that client's file until done. It
// returns the duration of each request.
func write(ctx context.Context, c *coordinator.Coordinator, n, extents int, done func() bool) ([]time.Duration, error) {
	here, there := net.Pipe()
	defer func() { _ = here.Close() }()
	ino := firstIno + uint64(n)
	go c.Serve(ctx, there, &csvpb.Hello{Node: uint64(n + 1), Incarnation: 1})
	client := &client{conn: here}
	if _, err := client.call(&csvpb.Request{Op: &csvpb.Request_Open{Open: &csvpb.Open{Ino: ino}}}); err != nil {
		return nil, err
	}
	for {
		block := randomHole(extents)
		mapped, err := client.call(&csvpb.Request{Op: &csvpb.Request_Map{Map: &csvpb.Map{Ino: ino, From: block, To: block + 1, Write: true}}})
		if err == nil {
			_, err = client.call(&csvpb.Request{Op: &csvpb.Request_Commit{Commit: &csvpb.Commit{Ino: ino, Written: mapped.Extents[:1]}}})
		}
		if err != nil || done() {
			return client.times, err
		}
	}
}

// client sends one request at a time.
type client struct {
	conn  net.Conn
	times []time.Duration
}

func (c *client) call(r *csvpb.Request) (*csvpb.Response, error) {
	began := time.Now()
	r.Id = uint64(len(c.times) + 1)
	if err := csvpb.Write(c.conn, &csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Request{Request: r}}); err != nil {
		return nil, err
	}
	var m csvpb.ToClient
	for m.GetResponse() == nil {
		if err := csvpb.Read(c.conn, &m); err != nil {
			return nil, err
		}
	}
	c.times = append(c.times, time.Since(began))
	if m.GetResponse().Errno != 0 {
		return nil, errors.New(m.GetResponse().Message)
	}
	return m.GetResponse(), nil
}
