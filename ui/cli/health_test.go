package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// fakeHealth acknowledges whatever it is asked to.
type fakeHealth struct{}

func (fakeHealth) ProblemAcknowledge(_ context.Context, r *connect.Request[apipb.ProblemAcknowledgeRequest]) (
	*connect.Response[apipb.ProblemInfo], error,
) {
	known := &apipb.AcknowledgementInfo{Problem: r.Msg.Problem, Why: r.Msg.Why, By: "root@s1", UntilMs: 1_800_000_000_000 + r.Msg.ForMs}
	return connect.NewResponse(&apipb.ProblemInfo{Id: r.Msg.Problem, Text: "s2 is drained", Acknowledged: known}), nil
}

func (fakeHealth) ProblemUnacknowledge(context.Context, *connect.Request[apipb.ProblemUnacknowledgeRequest]) (
	*connect.Response[apipb.ProblemUnacknowledgeResponse], error,
) {
	return connect.NewResponse(&apipb.ProblemUnacknowledgeResponse{}), nil
}

func TestOnlyTheVerdictHealthyIsCalledSo(t *testing.T) {
	known := &apipb.ProblemInfo{Id: "1", Text: "s2 is drained", Acknowledged: &apipb.AcknowledgementInfo{Why: "a new\x1b[2J NIC"}}
	for _, s := range []*apipb.StatusResponse{
		{Verdict: "healthy", Setup: []*apipb.NoticeInfo{{Text: "a backup target"}}},
		{Verdict: "unconfirmed", Unconfirmed: []*apipb.NoticeInfo{{Text: "s2 has not finished its checks"}}},
		{Verdict: "acknowledged", Problems: []*apipb.ProblemInfo{known}},
		{Verdict: "warning", Problems: []*apipb.ProblemInfo{{Severity: "warning", Text: "s2 is down"}}},
	} {
		var out bytes.Buffer
		newApp(strings.NewReader(""), &out, &out).printVerdict(s)
		if strings.Contains(out.String(), "healthy") != (s.Verdict == "healthy") || strings.Contains(out.String(), "\x1b") {
			t.Errorf("the verdict %s is printed as:\n%s", s.Verdict, &out)
		}
		for _, notice := range append(s.Setup, s.Unconfirmed...) {
			if !strings.Contains(out.String(), notice.Text) {
				t.Errorf("%q is missing in:\n%s", notice.Text, &out)
			}
		}
	}
}
