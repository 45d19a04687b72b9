package nodes

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/ui"
)

// sample is the resource usage of a node at one time.
type sample struct {
	minute uint32 // since 1970
	cpu    uint32 // thousandths of a CPU
	memory uint32 // MiB
}

// series holds the samples of one node, oldest first.
type series struct{ hour, day []sample }

func (s *series) add(x sample) {
	s.hour = append(within(s.hour, x.minute, ui.HourSamples), x)
	if x.minute%ui.DayStep == 0 || len(s.day) == 0 {
		s.day = append(within(s.day, x.minute, ui.DaySamples*ui.DayStep), x)
	}
}

// within returns the samples of the last minutes.
func within(all []sample, now uint32, minutes uint32) []sample {
	old := 0
	for old < len(all) && all[old].minute+minutes <= now {
		old++
	}
	return all[old:]
}

// records holds the recorded metrics, keyed by "node/NAME".
type records struct {
	mu  sync.Mutex
	all map[string]*series
}

func (r *records) add(now time.Time, info *apipb.BalanceInfo) {
	minute := uint32(now.Unix() / 60)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[string]*series{}
	}
	put := func(name string, use *apipb.Use) {
		s := r.all[name]
		if s == nil {
			s = &series{}
			r.all[name] = s
		}
		s.add(sample{minute, uint32(use.GetCpuMilli()), uint32(use.GetMemoryMib())})
	}
	for _, n := range info.Nodes {
		if !n.Known {
			continue
		}
		put("node/"+n.Node, n.Load.GetUsed())
	}
	// Drop series that have had no sample for a day.
	maps.DeleteFunc(r.all, func(_ string, s *series) bool { return s.hour[len(s.hour)-1].minute+24*60 < minute })
}

// sampleNodes records the load of the nodes.
func sampleNodes(ctx context.Context, s *ui.Server, now time.Time) {
	info, err := ui.Message(s.Client(ui.User{Role: access.Reader}).BalanceShow(ctx, connect.NewRequest(&apipb.BalanceShowRequest{})))
	if err != nil {
		s.Log.Debug("cannot sample the load", zap.Error(err))
		return
	}
	ui.StateOf[records](s).add(now, info)
}

// chart plots metrics over time in a 100 by 100 square that is stretched to fit.
type chart struct {
	Title, Begin    string
	CPU, Memory     string // points of polylines
	CPUNow, CPUMost string
	MemoryNow       string
}

// charts returns the charts of the last hour and day for a node, with cpus and memoryMiB as 100 %. It
// returns nothing until there are two samples.
func (r *records) charts(p *ui.Page, name string, cpus, memoryMiB uint64) (out []chart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.all[name]
	if s == nil || cpus == 0 || memoryMiB == 0 {
		return nil
	}
	for _, x := range []struct {
		title, begin string
		samples      []sample
		minutes      uint32
	}{{p.T("Last hour"), p.T("an hour ago"), s.hour, ui.HourSamples}, {p.T("Last day"), p.T("a day ago"), s.day, ui.DaySamples * ui.DayStep}} {
		if len(x.samples) < 2 {
			continue
		}
		last := x.samples[len(x.samples)-1]
		c := chart{Title: x.title, Begin: x.begin}
		var cpu, memory strings.Builder
		most := 0.0
		for _, p := range x.samples {
			at := 100 - 100*float64(last.minute-p.minute)/float64(x.minutes)
			used := min(100, float64(p.cpu)/10/float64(cpus))
			most = max(most, used)
			fmt.Fprintf(&cpu, "%.1f,%.1f ", at, 100-used)
			fmt.Fprintf(&memory, "%.1f,%.1f ", at, 100-min(100, 100*float64(p.memory)/float64(memoryMiB)))
		}
		c.CPU, c.Memory = strings.TrimSpace(cpu.String()), strings.TrimSpace(memory.String())
		now := s.hour[len(s.hour)-1]
		c.CPUNow, c.CPUMost = ui.Percent(float64(now.cpu)/10/float64(cpus)), ui.Percent(most)
		// What a VM uses on its node includes QEMU's own memory, and so can exceed the memory of the guest.
		c.MemoryNow = ui.Percent(min(100, 100*float64(now.memory)/float64(memoryMiB)))
		out = append(out, c)
	}
	return out
}
