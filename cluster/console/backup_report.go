package console

import (
	"cmp"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	"quorate/protection/schedule"
)

// reportPanel says when the daily report is sent. The other panels of the page show what it contains.
func (a viewRequest) reportPanel() panel {
	p := panel{ID: "report", Title: a.T("Daily report"), Buttons: []form{a.opener("backup-report", a.T("Change"))}}
	r := readPart(a, &p, service.BackupReport, &apipb.BackupReportRequest{})
	if r == nil {
		return p
	}
	today, sent := panelCell{Reason: r.Summary}, textCell(a.T("never"))
	if r.Troubled {
		today.Sign = "risk"
	}
	if r.Daily != "" {
		sent = panelCell{Text: r.Daily + " " + r.TimeZone, Detail: a.T("to %s", strings.Join(r.Recipients, ", "))}
		if len(r.Recipients) == 0 {
			sent.Sign, sent.Detail = "risk", a.T("Nobody gets it: add an e-mail address under Notifications.")
		}
	}
	p.Facts = []panelFact{{a.T("Summary"), today}, {a.T("Sent at"), sent}}
	return p
}

var setBackupReport = wizard{
	title: "Daily report", atOnce: true, back: backTo("/backups"),
	intro: "All e-mail recipients get one message a day: what was backed up, what was verified, and what has no recent restore point.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		r, err := readNow(a, service.BackupReport, &apipb.BackupReportRequest{})
		return []field{
			{Name: "daily", Label: "Sent at", Hint: "As in 07:00. Empty: never.", Kind: "text", Value: r.GetDaily()},
			{Name: "zone", Label: "Time zone", Hint: "As in Europe/Berlin. Empty: UTC.", Kind: "text", Value: r.GetTimeZone()},
		}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.BackupReportSetRequest{Daily: cmp.Or(in.get("daily"), "never"), TimeZone: cmp.Or(in.get("zone"), "UTC")}
		if _, err := schedule.ParseTimeOfDay(r.Daily); err != nil && r.Daily != "never" {
			return plan{}, err
		} else if !strings.EqualFold(r.TimeZone, "UTC") && backupjob.Zone(r.TimeZone) == nil {
			return plan{}, fault("%q is not a time zone: write it as in Europe/Berlin or UTC", r.TimeZone)
		}
		return plan{
			Title:   a.T("Change the daily report?"),
			Command: clusterctl("backup report").with("--daily", r.Daily).with("--time-zone", r.TimeZone).String(),
			run:     calling(service.BackupReportSet, r, say("The daily report was changed.")),
		}, nil
	},
}
