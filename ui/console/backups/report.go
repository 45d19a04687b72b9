package backups

import (
	"cmp"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/host/system/zone"
	"quorate/protection/schedule"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// reportPanel says when the daily report is sent. The other panels of the page show what it contains.
func reportPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "report", Title: a.T("Daily report"), Buttons: []kit.Opener{a.Opener("backup-report", a.T("Change"))}}
	r := kit.ReadPart(a, &p, kit.Service.BackupReport, &apipb.BackupReportRequest{})
	if r == nil {
		return p
	}
	today, sent := kit.PanelCell{Reason: r.CodedSummary.Text(r.Summary)}, kit.TextCell(a.T("never"))
	if r.Troubled {
		today.Sign = "risk"
	}
	if r.Daily != "" {
		sent = kit.PanelCell{Text: r.Daily + " " + r.TimeZone, Detail: a.T("to %s", strings.Join(r.Recipients, ", "))}
		if len(r.Recipients) == 0 {
			sent.Sign, sent.Detail = "risk", a.T("Nobody gets it: add an e-mail address under Notifications.")
		}
	}
	p.Facts = []kit.PanelFact{{Name: a.T("Summary"), Value: today}, {Name: a.T("Sent at"), Value: sent}}
	return p
}

var setBackupReport = kit.Wizard{
	Title: "Daily report", AtOnce: true, Edits: true, Back: kit.BackTo("/backups"),
	Intro: "All e-mail recipients get one message a day: what was backed up, what was verified, and what has no recent restore point.",
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		r, err := kit.ReadNow(a, kit.Service.BackupReport, &apipb.BackupReportRequest{})
		return []kit.Field{
			{Name: "daily", Label: "Sent at", Hint: "Empty: never.", Kind: "text", Picker: "time", Value: r.GetDaily()},
			{Name: "zone", Flag: "time-zone", Label: "Time zone", Kind: "text", Picker: "zone", Value: r.GetTimeZone()},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.BackupReportSetRequest{Daily: cmp.Or(in.Get("daily"), "never"), TimeZone: cmp.Or(in.Get("zone"), "UTC")}
		if _, err := schedule.ParseTimeOfDay(r.Daily); err != nil && r.Daily != "never" {
			return kit.Plan{}, err
		} else if !strings.EqualFold(r.TimeZone, "UTC") && zone.Named(r.TimeZone) == nil {
			return kit.Plan{}, i18n.Fault("%q is not a time zone: write it as in Europe/Berlin or UTC", r.TimeZone)
		}
		return kit.Plan{
			Title:   a.T("Change the daily report?"),
			Command: kit.Clusterctl("backup report").With("--daily", r.Daily).With("--time-zone", r.TimeZone),
			Run:     kit.Calling(kit.Service.BackupReportSet, r, i18n.Say("The daily report was changed.")),
		}, nil
	},
}
