package observe

import (
	"bytes"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

func TestOnlyTheVerdictHealthyIsCalledSo(t *testing.T) {
	known := &apipb.ProblemInfo{Id: "1", Text: "s2 is drained", Acknowledged: &apipb.AcknowledgementInfo{Why: "a new\x1b[2J NIC"}}
	for _, s := range []*apipb.StatusResponse{
		{Verdict: "healthy", Setup: []*apipb.NoticeInfo{{Text: "a backup target"}}},
		{Verdict: "unconfirmed", Unconfirmed: []*apipb.NoticeInfo{{Text: "s2 has not finished its checks"}}},
		{Verdict: "acknowledged", Problems: []*apipb.ProblemInfo{known}},
		{Verdict: "warning", Problems: []*apipb.ProblemInfo{{Severity: "warning", Text: "s2 is down"}}},
	} {
		var out bytes.Buffer
		printVerdict(kit.NewApp(strings.NewReader(""), &out, &out), s)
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
