//quorate:tier test

package main

import (
	"errors"
	"testing"
)

func TestRatiosAreOfOneRoundAndFailuresShow(t *testing.T) {
	r := results{
		{"read", "bare"}:   {{rate: 10}, {rate: 100}, {rate: 50}},
		{"read", "good"}:   {{rate: 20}, {rate: 50}, {rate: 50}},
		{"read", "broken"}: {{rate: 20}, {err: errors.New("no data")}, {rate: 50}},
		{"read", "unable"}: {{err: errNot}, {err: errNot}, {err: errNot}},
	}
	for way, want := range map[string]string{"good": "1.00 (0.50-2.00)", "broken": "failed", "unable": "-"} {
		if got := spread(r.ratios(cell{"read", way}, "bare", speed)); got != want {
			t.Errorf("the cell of %s = %q, want %q", way, got, want)
		}
	}
	if err := r.failures(); err == nil || err.Error() != "broken, read: no data" {
		t.Errorf("failures = %v, want only that of the method broken", err)
	}
}
