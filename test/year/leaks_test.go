package year

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"quorate/test/kit/wait"
	"quorate/test/stage"
)

// What a daemon of s1 may gain in the 300 nights from March to December. The node may have become the leader meanwhile.
const (
	moreDescriptors = 15
	moreGoroutines  = 60
)

// maxLiveHeap bounds the heap of clusterd after a collection. Its resident memory would hide a leak up to its memory limit.
const maxLiveHeap = 128 << 20

func (y *year) measureEarly() {
	y.earlyGoroutines = y.metric("go_goroutines")
	y.earlyUsage = map[string]usage{}
	for name := range commandLines {
		u, err := y.home.measure("s1", name)
		y.home.Check(err)
		y.earlyUsage[name] = u
	}
}

func (y *year) checkLeaks() {
	s := y.home
	for name, early := range y.earlyUsage {
		late := s.awaitWithin("s1", name, usage{s.statedBounds()[name].mebibytes, early.files + moreDescriptors})
		s.Tell("%s on s1 had %+v in March, and has %+v", name, early, late)
	}
	goroutines := y.awaitMetric("go_goroutines", y.earlyGoroutines+moreGoroutines)
	heap := y.awaitMetric("go_memstats_heap_alloc_bytes", maxLiveHeap)
	s.Tell("clusterd on s1 had %d goroutines in March, and has %d and a heap of %d MiB", y.earlyGoroutines, goroutines, heap>>20)
}

// awaitMetric waits long enough for a collection, which Go begins every two minutes.
func (y *year) awaitMetric(name string, atMost int) (got int) {
	y.home.Check(wait.Poll(context.Background(), wait.Limit, func() error {
		if got = y.metric(name); got > atMost {
			return fmt.Errorf("%s of s1 = %d, want at most %d", name, got, atMost)
		}
		return nil
	}))
	return got
}

// metric reads a metric of s1, whose certificate is not yet valid by the host's clock.
func (y *year) metric(name string) int {
	s := y.home
	transport := &http.Transport{DialContext: s.Lab.Dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	client := http.Client{Transport: transport, Timeout: stage.Settle}
	response, err := client.Get("https://" + s1Address + ":" + metricsPort + "/metrics")
	s.Check(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	s.Check(err)
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	number, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(number, 64)
	if err != nil {
		s.Fatalf("reading the metric %s: %v", name, err)
	}
	return int(value)
}
