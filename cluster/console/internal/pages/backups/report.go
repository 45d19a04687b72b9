package backups

import (
	"cmp"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/backupjob"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/protection/schedule"
)

// reportPanel says when the daily report is sent. The other panels of the page show what it contains.
func reportPanel(a ui.Request) ui.Panel {
	p := ui.Panel{ID: "report", Title: a.T("Daily report"), Buttons: []ui.Opener{a.Opener("backup-report", a.T("Change"))}}
	r := ui.ReadPart(a, &p, ui.Service.BackupReport, &apipb.BackupReportRequest{})
	if r == nil {
		return p
	}
	today, sent := ui.PanelCell{Reason: r.CodedSummary.Text(r.Summary)}, ui.TextCell(a.T("never"))
	if r.Troubled {
		today.Sign = "risk"
	}
	if r.Daily != "" {
		sent = ui.PanelCell{Text: r.Daily + " " + r.TimeZone, Detail: a.T("to %s", strings.Join(r.Recipients, ", "))}
		if len(r.Recipients) == 0 {
			sent.Sign, sent.Detail = "risk", a.T("Nobody gets it: add an e-mail address under Notifications.")
		}
	}
	p.Facts = []ui.PanelFact{{Name: a.T("Summary"), Value: today}, {Name: a.T("Sent at"), Value: sent}}
	return p
}

var setBackupReport = ui.Wizard{
	Title: "Daily report", AtOnce: true, Edits: true, Back: ui.BackTo("/backups"),
	Intro: "All e-mail recipients get one message a day: what was backed up, what was verified, and what has no recent restore point.",
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		r, err := ui.ReadNow(a, ui.Service.BackupReport, &apipb.BackupReportRequest{})
		return []ui.Field{
			{Name: "daily", Label: "Sent at", Hint: "Empty: never.", Kind: "text", Picker: "time", Value: r.GetDaily()},
			{Name: "zone", Flag: "time-zone", Label: "Time zone", Kind: "text", Picker: "zone", Value: r.GetTimeZone()},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.BackupReportSetRequest{Daily: cmp.Or(in.Get("daily"), "never"), TimeZone: cmp.Or(in.Get("zone"), "UTC")}
		if _, err := schedule.ParseTimeOfDay(r.Daily); err != nil && r.Daily != "never" {
			return ui.Plan{}, err
		} else if !strings.EqualFold(r.TimeZone, "UTC") && backupjob.Zone(r.TimeZone) == nil {
			return ui.Plan{}, i18n.Fault("%q is not a time zone: write it as in Europe/Berlin or UTC", r.TimeZone)
		}
		return ui.Plan{
			Title:   a.T("Change the daily report?"),
			Command: ui.Clusterctl("backup report").With("--daily", r.Daily).With("--time-zone", r.TimeZone),
			Run:     ui.Calling(ui.Service.BackupReportSet, r, i18n.Say("The daily report was changed.")),
		}, nil
	},
}
