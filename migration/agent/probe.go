package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"quorate/migration"
	"quorate/migration/migrationpb"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"
)

// Limits of measuring a path.
const (
	// probeBytes are sent to measure the path, after firstBytes, which open TCP's windows. If they
	// do not arrive within probeTimeout, the path is not usable for a migration.
	firstBytes   = 256 << 10
	probeBytes   = 8 << 20
	maxProbe     = 64 << 20
	probeTimeout = 5 * time.Second
	// A connection that reaches parallelFrom, in bytes per second, may be limited by the CPU that encrypts it.
	// Then several are measured together, with as much data as one carries in parallelFor.
	parallelFrom = 200 << 20
	parallelFor  = 200 * time.Millisecond
	// idleFor is the sampling period for idle CPUs.
	idleFor = 150 * time.Millisecond
)

// Path is the result of Measure.
type Path struct {
	// Rate is the speed of the path over as many encrypted connections as are useful, in bytes per second.
	Rate int64
	// IdleThere is the number of idle CPUs on the target.
	IdleThere float64
}

// dialFunc opens a connection to a Server.
type dialFunc = func(context.Context) (net.Conn, error)

// Measure sends some megabytes to the Server to which dial connects, in the same way as memory, and
// returns how fast they arrived. An error means that the path is not usable for a migration, or
// that the Server's version does not support probes.
func Measure(ctx context.Context, dial func(context.Context) (net.Conn, error)) (Path, error) {
	var p Path
	var err error
	for _, size := range []int{firstBytes, probeBytes} {
		if p, err = probe(ctx, dial, 1, size); err != nil {
			return Path{}, fmt.Errorf("measure the path: %w", err)
		}
	}
	streams := min(int(p.IdleThere), migration.MaxStreams)
	if p.Rate < parallelFrom || streams < 2 {
		return p, nil
	}
	size := min(int(float64(p.Rate)*parallelFor.Seconds())/streams, maxProbe)
	// If the parallel probe fails, the rate of one connection is still a valid lower bound.
	if all, err := probe(ctx, dial, streams, size); err == nil {
		p.Rate = max(p.Rate, all.Rate)
	}
	return p, nil
}

// probe sends size bytes over each of several new connections at the same time. A Server treats each
// connection as a probe of its own.
func probe(ctx context.Context, dial dialFunc, streams, size int) (Path, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel() // closes the connections
	conns, err := openProbes(ctx, dial, streams, size)
	if err != nil {
		return Path{}, err
	}
	began := time.Now()
	idle := make([]float64, streams)
	var sending errgroup.Group
	for i, conn := range conns {
		sending.Go(func() (err error) {
			idle[i], err = sendProbe(conn, size)
			return err
		})
	}
	if err := sending.Wait(); err != nil {
		return Path{}, err
	}
	return Path{Rate: int64(float64(streams*size) / time.Since(began).Seconds()), IdleThere: idle[0]}, nil
}

// openProbes returns connections on each of which the Server awaits size bytes. They are closed when ctx ends.
func openProbes(ctx context.Context, dial dialFunc, streams, size int) (conns []net.Conn, err error) {
	hello := &migrationpb.Hello{Role: &migrationpb.Hello_Probe{Probe: &migrationpb.Probe{Bytes: uint32(size)}}}
	for range streams {
		conn, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // also unblocks pending I/O
		if err := writeFrame(conn, hello); err != nil {
			return nil, err
		}
		conns = append(conns, conn)
	}
	// The Server samples its CPUs before it responds, and does so for all connections at once.
	for _, conn := range conns {
		var answer migrationpb.ToSource
		if err := readFrame(conn, probeTimeout, &answer); err != nil {
			return nil, err
		}
		if answer.GetOpened() == nil {
			return nil, fmt.Errorf("the target's clusterd cannot measure the connection; install the version of this node there: %s",
				answer.GetFailed().GetReason())
		}
	}
	return conns, nil
}

// sendProbe sends size bytes, waits until they have arrived, and returns the target's idle CPUs.
func sendProbe(conn net.Conn, size int) (idle float64, err error) {
	if err := conn.SetWriteDeadline(time.Now().Add(probeTimeout)); err != nil {
		return 0, err
	}
	buf := make([]byte, relayBuffer)
	for left := size; left > 0; left -= len(buf) {
		buf = buf[:min(left, len(buf))]
		if _, err := conn.Write(buf); err != nil {
			return 0, err
		}
	}
	var answer migrationpb.ToSource
	if err := readFrame(conn, probeTimeout, &answer); err != nil {
		return 0, err
	}
	if answer.GetProbed() == nil {
		return 0, errors.New("the target did not confirm that it received everything")
	}
	return answer.GetProbed().GetIdle(), nil
}

// receiveProbe receives the data that a source sends to measure the path. It samples idle CPUs first, because
// receiving keeps them busy.
func (s *Server) receiveProbe(conn net.Conn, n uint32) error {
	if n > maxProbe {
		return fmt.Errorf("the probe has %d bytes; at most %d are allowed", n, maxProbe)
	}
	idle := 0.0
	if n > firstBytes { // the first probe is not measured
		var err error
		if idle, err = IdleProcessors(s.ctx); err != nil {
			return err
		}
	}
	if err := writeFrame(conn, sayOpened); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(probeTimeout)); err != nil {
		return err
	}
	buf := make([]byte, relayBuffer)
	for left := int(n); left > 0; {
		got, err := conn.Read(buf[:min(left, len(buf))])
		if left -= got; err != nil && left > 0 {
			return err
		}
	}
	return writeFrame(conn, &migrationpb.ToSource{Body: &migrationpb.ToSource_Probed{Probed: &migrationpb.Probed{Idle: idle}}})
}

// IdleProcessors briefly measures how many of this host's CPUs are idle.
func IdleProcessors(ctx context.Context) (float64, error) {
	idle, all, err := processorTime()
	if err != nil {
		return 0, err
	}
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(idleFor):
	}
	idle2, all2, err := processorTime()
	if err != nil || all2 <= all {
		return 0, err
	}
	return (idle2 - idle) / (all2 - all) * float64(runtime.NumCPU()), nil
}

// processorTime returns the idle and the total seconds of all CPUs since boot.
func processorTime() (idle, all float64, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, 0, err
	}
	stat, err := proc.Stat()
	t := stat.CPUTotal // the time of guests is part of User and Nice (proc_stat(5))
	idle = t.Idle + t.Iowait
	return idle, idle + t.User + t.Nice + t.System + t.IRQ + t.SoftIRQ + t.Steal, err
}
