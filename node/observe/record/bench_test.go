package record

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/test/kit/wait"
)

const benchEntries = 1_000_000

var benchStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// benchEntry returns a change of one of 1,000 VMs by one of 47 users. All entries together span 400 days.
func benchEntry(i int) *apipb.RecordEntry {
	e := &apipb.RecordEntry{
		Type: Call, Action: "VmMove", User: fmt.Sprint("user", i%47), Via: ViaAPI, Address: "192.0.2.17", Node: "s1", Outcome: OK,
		AtMs: benchStart.UnixMilli() + int64(i)*34_560,
	}
	SetRequest(e, &apipb.VmMoveRequest{Name: fmt.Sprint("vm", i%1000), To: fmt.Sprint("s", i%3)})
	return e
}

// runStore returns a store that is loaded, and a function that stops it.
func runStore(b *testing.B, dir string) (*Store, func()) {
	ctx, cancel := context.WithCancel(b.Context())
	s, done := NewStore(), make(chan struct{})
	go func() {
		defer close(done)
		s.Run(ctx, dir)
	}()
	<-s.ready
	return s, func() {
		cancel()
		<-done
	}
}

func writeBenchEntries(b *testing.B, dir, jsonPath string) {
	s, stop := runStore(b, dir)
	defer stop()
	file, err := os.Create(jsonPath)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	lines := bufio.NewWriter(file)
	for i := range benchEntries {
		e := benchEntry(i)
		s.Append(e)
		_, _ = lines.Write(append(report.EntryJSON(e, time.UTC), '\n')) // Flush returns the error
		if i%50_000 == 0 {
			wait.For(b, "the entries are written", func() bool {
				s.mu.Lock()
				defer s.mu.Unlock()
				return s.unwrittenSize == 0
			})
		}
	}
	if err := lines.Flush(); err != nil {
		b.Fatal(err)
	}
}

// measure also reports the CPU time, of this process and of its children.
func measure(b *testing.B, name string, search func(*testing.B) (found int)) {
	cpuTime := func() (sum time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var usage syscall.Rusage
			_ = syscall.Getrusage(who, &usage)
			sum += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		}
		return sum
	}
	b.Run(name, func(b *testing.B) {
		found, before := 0, cpuTime()
		for b.Loop() {
			found = search(b)
		}
		b.ReportMetric((cpuTime()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		b.ReportMetric(float64(found), "found")
	})
}

// BenchmarkSearch finds entries among a million, and prints them as JSON. grep and jq search the same entries as JSON lines. All
// files are in the page cache.
func BenchmarkSearch(b *testing.B) {
	dir, jsonPath := b.TempDir(), filepath.Join(b.TempDir(), "record.json")
	writeBenchEntries(b, dir, jsonPath)
	measure(b, "load", func(b *testing.B) int {
		s, stop := runStore(b, dir)
		defer stop()
		entries, _, _ := s.usage()
		return int(entries)
	})
	s, stop := runStore(b, dir)
	defer stop()
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	_, size, _ := s.usage()
	b.Logf("%d MiB on disk, %d MiB of memory", size>>20, memory.HeapAlloc>>20)

	day := benchStart.AddDate(0, 6, 0)
	since, until := day.UnixMilli(), day.AddDate(0, 0, 1).UnixMilli()
	for _, c := range []struct {
		name     string
		query    Query
		grep, jq string
	}{
		{"object", Query{Object: "vm123"}, `"name":"vm123"`, `any(.objects[]; .name == "vm123")`},
		{"user", Query{User: "user7"}, `"user":"user7"`, `.user == "user7"`},
		{"day", Query{SinceMs: since, UntilMs: until}, `"at":"2026-07-01T`, fmt.Sprintf(".at_ms >= %d and .at_ms < %d", since, until)},
	} {
		measure(b, c.name+"/record", func(b *testing.B) (found int) {
			for e, err := range s.Search(b.Context(), c.query) {
				if err != nil {
					b.Fatal(err)
				}
				report.EntryJSON(e, time.UTC)
				found++
			}
			return found
		})
		for _, command := range [][]string{{"grep", "-F", c.grep}, {"jq", "-c", "select(" + c.jq + ")"}} {
			measure(b, c.name+"/"+command[0], func(b *testing.B) int {
				out, err := exec.CommandContext(b.Context(), command[0], append(command[1:], jsonPath)...).Output()
				if err != nil {
					b.Fatal(err)
				}
				return strings.Count(string(out), "\n")
			})
		}
	}
}
