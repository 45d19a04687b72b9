package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"quorate/migration/migrationpb"
)

// Limits of measuring a path.
const (
	// probeBytes are sent to measure the path, after firstBytes, which open TCP's windows. If they
	// do not arrive within probeTimeout, the path is not usable for a migration.
	firstBytes   = 256 << 10
	probeBytes   = 8 << 20
	maxProbe     = 64 << 20
	probeTimeout = 5 * time.Second
	// idleFor is the sampling period for idle CPUs.
	idleFor = 150 * time.Millisecond
)

// Path is the result of Measure.
type Path struct {
	// Rate is the speed of one encrypted connection, in bytes per second.
	Rate int64
	// IdleThere is the number of idle CPUs on the target.
	IdleThere float64
}

// Measure sends some megabytes to the Server to which dial connects, in the same way as memory, and
// returns how fast they arrived. An error means that the path is not usable for a migration, or
// that the Server's version does not support probes.
func Measure(ctx context.Context, dial func(context.Context) (net.Conn, error)) (Path, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var p Path
	for _, n := range []int{firstBytes, probeBytes} {
		took, idle, err := probe(ctx, dial, n)
		if err != nil {
			return Path{}, fmt.Errorf("measure the path: %w", err)
		}
		p = Path{Rate: int64(float64(n) / took.Seconds()), IdleThere: idle}
	}
	return p, nil
}

// probe sends n bytes over its own connection.
func probe(ctx context.Context, dial func(context.Context) (net.Conn, error), n int) (took time.Duration, idle float64, err error) {
	conn, err := dial(ctx)
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // unblocks pending I/O
	defer stop()
	hello := &migrationpb.Hello{Role: &migrationpb.Hello_Probe{Probe: &migrationpb.Probe{Bytes: uint32(n)}}}
	if err := writeFrame(conn, hello); err != nil {
		return 0, 0, err
	}
	var answer migrationpb.ToSource
	if err := readFrame(conn, probeTimeout, &answer); err != nil {
		return 0, 0, err
	}
	if answer.GetOpened() == nil {
		return 0, 0, fmt.Errorf("the target's clusterd cannot measure the connection; install the version of this node there: %s",
			answer.GetFailed().GetReason())
	}
	began := time.Now()
	buf := make([]byte, relayBuffer)
	if err := conn.SetWriteDeadline(began.Add(probeTimeout)); err != nil {
		return 0, 0, err
	}
	for left := n; left > 0; left -= len(buf) {
		buf = buf[:min(left, len(buf))]
		if _, err := conn.Write(buf); err != nil {
			return 0, 0, err
		}
	}
	answer.Reset()
	if err := readFrame(conn, probeTimeout, &answer); err != nil {
		return 0, 0, err
	}
	if answer.GetProbed() == nil {
		return 0, 0, errors.New("the target did not confirm that it received everything")
	}
	return time.Since(began), answer.GetProbed().GetIdle(), nil
}

// receiveProbe receives the data that a source sends to measure the path. It samples idle CPUs first, because
// receiving keeps them busy.
func (s *Server) receiveProbe(conn net.Conn, n uint32) error {
	if n > maxProbe {
		return fmt.Errorf("the probe has %d bytes; at most %d are allowed", n, maxProbe)
	}
	idle := 0.0
	if n > firstBytes { // only the second probe is measured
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

// statFile has the CPU times, in hundredths of a second (proc_stat(5)).
const statFile = "/proc/stat"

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
	return float64(idle2-idle) / float64(all2-all) * float64(runtime.NumCPU()), nil
}

func processorTime() (idle, all int64, err error) {
	b, err := os.ReadFile(statFile)
	if err != nil {
		return 0, 0, err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	f := strings.Fields(line)
	if len(f) < 9 || f[0] != "cpu" {
		return 0, 0, fmt.Errorf("%s begins with %q, which is unknown", statFile, line)
	}
	for i, w := range f[1:9] { // time of guests is already included in user
		n, err := strconv.ParseInt(w, 10, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("%s: %w", statFile, err)
		}
		all += n
		if i == 3 || i == 4 { // idle, iowait
			idle += n
		}
	}
	return idle, all, nil
}
