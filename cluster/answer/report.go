package answer

import (
	"fmt"
	"strings"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// maxReportedProblems limits the problems in the daily report, which is stored in the database.
const maxReportedProblems = 50

// AddVerdictToReport begins the details of the daily report with the verdict. A problem that is not acknowledged makes it a warning.
func AddVerdictToReport(report *pb.BackupReport, s *apipb.StatusResponse) {
	var text strings.Builder
	fmt.Fprintf(&text, "Health of the cluster: %s\n", s.Verdict)
	for _, p := range s.Problems[:min(len(s.Problems), maxReportedProblems)] {
		label := p.Severity
		if p.Acknowledged != nil {
			label = acknowledged
		}
		fmt.Fprintf(&text, "  %s: %s\n", label, oneLine(p.Text))
	}
	if more := len(s.Problems) - maxReportedProblems; more > 0 {
		fmt.Fprintf(&text, "  and %d more: see `clusterctl status`\n", more)
	}
	for _, notice := range s.Unconfirmed[:min(len(s.Unconfirmed), maxReportedProblems)] {
		fmt.Fprintf(&text, "  %s: %s\n", unconfirmed, oneLine(notice.Text))
	}
	if report.Details != "" {
		text.WriteString("\n")
	}
	report.Details = text.String() + report.Details
	report.Troubled = report.Troubled || s.Verdict == Critical || s.Verdict == Weak
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
