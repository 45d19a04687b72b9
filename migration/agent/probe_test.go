package agent

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/migration/migrationpb"
)

// fakePath is a link to a target with idle CPUs. Rates are in MiB/s.
type fakePath struct {
	link, perCPU int64
	idle         float64
	sending      atomic.Int64 // connections
}

func (p *fakePath) dial(context.Context) (net.Conn, error) {
	here, there := net.Pipe()
	go p.receive(there)
	return here, nil
}

// receive confirms a probe after the time that its share of the link would take. Errors show on the source.
func (p *fakePath) receive(conn net.Conn) {
	defer conn.Close()
	var hello migrationpb.Hello
	if readFrame(conn, silence, &hello) != nil {
		return
	}
	p.sending.Add(1)
	_ = writeFrame(conn, sayOpened)
	n, _ := io.CopyN(io.Discard, conn, int64(hello.GetProbe().GetBytes()))
	rate := min(p.perCPU, p.link/p.sending.Load()) << 20
	<-time.After(time.Duration(n * int64(time.Second) / rate))
	p.sending.Add(-1)
	_ = writeFrame(conn, &migrationpb.ToSource{Body: &migrationpb.ToSource_Probed{Probed: &migrationpb.Probed{Idle: p.idle}}})
}

func TestMeasureFindsLinkFasterThanOneCPU(t *testing.T) {
	for want, path := range map[int64]*fakePath{
		112:  {link: 112, perCPU: 800, idle: 32},
		2880: {link: 2880, perCPU: 800, idle: 32},
		2400: {link: 11200, perCPU: 800, idle: 3.5},
		800:  {link: 11200, perCPU: 800, idle: 0.5},
	} {
		synctest.Test(t, func(t *testing.T) {
			got, err := Measure(t.Context(), path.dial)
			if mib := (got.Rate + 1<<19) >> 20; err != nil || mib != want || got.IdleThere != path.idle {
				t.Errorf("link of %d MiB/s, %v idle CPUs: Measure = %d MiB/s, %v idle, %v; want %d MiB/s",
					path.link, path.idle, mib, got.IdleThere, err, want)
			}
		})
	}
}
