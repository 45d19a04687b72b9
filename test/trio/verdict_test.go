package trio

import (
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// TestOneVerdictIsShownEverywhere uses the problem that these nodes have no QEMU.
func TestOneVerdictIsShownEverywhere(t *testing.T) {
	t.Parallel()
	c := Start(t)
	n := c.Nodes[0]
	expect := func(verdict, metric string) {
		t.Helper()
		c.Until("the verdict is "+verdict, func() bool { return c.Status(n).Verdict == verdict })
		if _, metrics := n.Get("/metrics"); !strings.Contains(metrics, metric) || !strings.Contains(metrics, "quorate_healthy 0") {
			t.Errorf("with the verdict %s, the metrics lack %s or say that the cluster is healthy", verdict, metric)
		}
		if status, _ := n.Get("/health"); status != 200 {
			t.Errorf("with the verdict %s, /health returns %d, want 200", verdict, status)
		}
		report := mustCall(t, n, &apipb.BackupReportRequest{})[0].(*apipb.BackupReportResponse)
		if !strings.HasPrefix(report.Details, "Health of the cluster: "+verdict) || report.Troubled != (verdict == "warning") {
			t.Errorf("with the verdict %s, the report is %v", verdict, report)
		}
	}
	c.Until("the nodes have reported", func() bool { return len(c.Status(n).Problems) == len(c.Nodes) && len(c.Status(n).Unconfirmed) == 0 })
	expect("warning", `quorate_promise{promise="nodes",state="broken"} 1`)
	status := c.Status(n)
	if !slices.ContainsFunc(status.Setup, func(x *apipb.NoticeInfo) bool { return strings.Contains(x.Action, "backup target add") }) {
		t.Errorf("left to set up: %v, want a backup target among it", status.Setup)
	}

	id, week := status.Problems[0].Id, (7 * 24 * time.Hour).Milliseconds()
	for words, bad := range map[string]*apipb.ProblemAcknowledgeRequest{
		"no problem with the ID": {Problem: "nonsense", ForMs: week, Why: "known"},
		"needs a reason":         {Problem: id, ForMs: week, Why: " "},
		"from 1m to 366d":        {Problem: id, ForMs: 100 * week, Why: "known"},
	} {
		_, err := n.Root().Health.ProblemAcknowledge(t.Context(), connect.NewRequest(bad))
		if err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("acknowledging %v: got %v, want %q", bad, err, words)
		}
	}
	for _, p := range status.Problems {
		mustCall(t, c.Nodes[1], &apipb.ProblemAcknowledgeRequest{Problem: "[" + strings.ToUpper(p.Id) + "] ", ForMs: week, Why: "fakes"})
	}
	expect("acknowledged", `quorate_problems{severity="acknowledged"} 3`)
	mustCall(t, n, &apipb.ProblemUnacknowledgeRequest{Problem: id})
	expect("warning", `quorate_problems{severity="warning"} 1`)
}
