package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// failovers returns one completed failover and one whose node is not fenced yet.
func failovers() []*apipb.FailoverInfo {
	return []*apipb.FailoverInfo{
		{
			Id: 7, Node: "s2", Reason: "s2 has not answered for 1.5 s", Profile: "normal", HeardMs: 10_000, FoundMs: 11_520,
			FencedMs: 13_060, Count: 2,
			Proofs: []*apipb.FailoverProofInfo{{AtMs: 13_050, Text: "its lease ran out"}, {AtMs: 13_060, Text: "its key was removed from volume-1"}},
			Groups: []*apipb.FailoverGroupInfo{
				{Name: "vWS08-SQL01", To: "s1", PlacedMs: 13_070, StartingMs: 13_090, OnlineMs: 13_900, Standing: "online"},
				{Name: "web2", To: "s3", PlacedMs: 13_072, StartingMs: 13_100, Standing: "starting"},
			},
			Parts: []*apipb.FailoverPartInfo{
				{Part: "detect", TookMs: 1520, TargetMs: 1650},
				{Part: "fence", TookMs: 1540, TargetMs: 1685},
				{Part: "place", Group: "vWS08-SQL01", TookMs: 10, TargetMs: 150},
				{Part: "start", Group: "vWS08-SQL01", TookMs: 810, TargetMs: 1500},
				{Part: "whole", Group: "vWS08-SQL01", TookMs: 3900, TargetMs: 4985, TwoClocks: true},
				{Part: "place", Group: "web2", TookMs: 12, TargetMs: 150},
			},
		},
		{
			Id: 8, Node: "s3", Reason: "quorum was forced without it", Profile: "normal", FoundMs: 90_000,
		},
	}
}

func (f *fake) FailoverList(
	_ context.Context, r *connect.Request[apipb.FailoverListRequest],
) (*connect.Response[apipb.FailoverListResponse], error) {
	res := &apipb.FailoverListResponse{}
	for _, x := range failovers() {
		if r.Msg.Id == 0 || r.Msg.Id == x.Id {
			res.Failovers = append(res.Failovers, x)
		}
	}
	if len(res.Failovers) == 0 {
		return nil, connect.NewError(connect.CodeNotFound, errors.New("no such failover"))
	}
	return connect.NewResponse(res), nil
}

// TestFailoverShowTakesAnID checks that a malformed ID is a usage error and an unknown ID is not found.
func TestFailoverShowTakesAnID(t *testing.T) {
	f := newFake(t)
	if r := f.run(t, "failover", "show", "s2"); r.status != client.ExitUsage || !strings.Contains(r.err, "is not the ID of a failover") ||
		len(f.asked) > 0 {
		t.Errorf("failover show s2: status %d, stderr %q, want a usage error and no request", r.status, r.err)
	}
	if r := f.run(t, "failover", "show", "9"); r.status != client.ExitNotFound {
		t.Errorf("failover show 9: status %d, stderr %q, want ExitNotFound", r.status, r.err)
	}
}
