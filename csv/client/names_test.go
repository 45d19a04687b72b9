package client

import (
	"context"
	"testing"

	"quorate/csv/csvpb"
)

// TestLookAheadLimitsPendingRequests checks that listing large directories does not use up the node's request
// limit while the coordinator is unresponsive.
func TestLookAheadLimitsPendingRequests(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // so that no call waits for a response
	c := &Client{state: &state{ctx: ctx}}
	c.link.calls = map[uint64]*call{}
	entries := make([]*csvpb.Entry, 256)
	for i := range entries {
		entries[i] = &csvpb.Entry{Name: []byte{byte(i)}}
	}
	for dir := range uint64(8) {
		c.LookAhead(dir+1, entries)
	}
	if n := len(c.link.calls); n != maxAhead {
		t.Errorf("%d requests are in progress, want %d", n, maxAhead)
	}
}
