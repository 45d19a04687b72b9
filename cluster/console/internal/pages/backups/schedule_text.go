package backups

import (
	"fmt"
	"strings"

	"quorate/cluster/console/internal/ui"
	"quorate/protection/schedule"
)

// intervalText returns a schedule's interval in the user's language. What this version cannot parse stays as it is.
func intervalText(p *ui.Page, every string) string {
	d, err := schedule.ParseEvery(every)
	if err != nil || d == 0 {
		return every
	}
	return p.SpanText(d.Milliseconds())
}

// retentionText returns a schedule's retention with the labels of its form.
func retentionText(p *ui.Page, keep string) string {
	k, err := schedule.ParseKeep(keep)
	if err != nil || k == (schedule.Keep{}) {
		return p.Word(keep)
	}
	var parts []string
	for _, rule := range []struct {
		label string
		count int
	}{
		{p.T("Latest"), k.Last},
		{p.T("Hourly"), k.Hours},
		{p.T("Daily"), k.Days},
		{p.T("Weekly"), k.Weeks},
		{p.T("Monthly"), k.Months},
		{p.T("Yearly"), k.Years},
	} {
		if rule.count > 0 {
			parts = append(parts, ui.Unbroken(fmt.Sprintf("%s: %d", strings.ToLower(rule.label), rule.count)))
		}
	}
	return strings.Join(parts, ", ")
}
