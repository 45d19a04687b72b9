package record

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
	"quorate/internal/quantity"
)

const settingsPath = "/record-settings"

func recordInfo(a ui.Request) (*apipb.RecordInfo, error) {
	return ui.Message(recordClient(a.Server, a.User).RecordShow(a.Ctx, connect.NewRequest(&apipb.RecordShowRequest{})))
}

// settingsPage shows the limits of the record, the copy of each node, and the syslog server.
func settingsPage(a ui.Request) error {
	info, err := recordInfo(a)
	if err != nil {
		return err
	}
	a.Health = ui.Health{Sign: "well", Title: a.T("Every node writes its copy of the record.")}
	copies := ui.Panel{
		ID: "copies", Title: a.T("Record"), Columns: a.Headings("Node", "Entries", "Size", "Oldest entry", "State"),
		Buttons: []ui.Opener{a.Opener("record-set", a.T("Change"))},
		Facts: []ui.PanelFact{
			{Name: a.T("Days to keep entries"), Value: ui.NumberCell(info.KeepDays)},
			{Name: a.T("Size limit on each node"), Value: ui.SizeCell(info.MaxSize)},
		},
	}
	var unsent uint64
	var syslogFault string
	for _, n := range info.Nodes {
		state := ui.PanelCell{Sign: "well", Text: a.T("healthy")}
		if n.Fault != "" {
			state = ui.PanelCell{Sign: "risk", Reason: message.Plain(n.Fault)}
			a.Health = ui.Health{Sign: "risk", Title: a.T("%s does not write its copy of the record.", n.Node)}
		}
		copies.Rows = append(copies.Rows, ui.PanelRow{
			ID: n.Node, Cells: []ui.PanelCell{a.NameCell(n.Node), ui.NumberCell(n.Entries), ui.SizeCell(n.Size), {AtMs: n.OldestMs}, state},
		})
		unsent, syslogFault = max(unsent, n.Unsent), cmp.Or(syslogFault, n.SyslogFault)
	}
	server := ui.Panel{ID: "syslog", Title: a.T("Syslog server"), Buttons: []ui.Opener{a.Opener("syslog-set", a.T("Change"))}}
	if s := info.Syslog; s == nil {
		server.Empty = a.T("The cluster can send each entry to a syslog server over TLS.")
	} else {
		server.Buttons = append(server.Buttons, a.Opener("syslog-test", a.T("Test")), a.Opener("syslog-remove", a.T("Remove")))
		server.Facts = []ui.PanelFact{
			{Name: a.T("Syslog server"), Value: ui.PanelCell{Text: s.Server, Reason: message.Plain(syslogFault)}},
			{Name: a.T("Verified by"), Value: ui.TextCell(cmp.Or(s.Fingerprint, s.Ca, a.T("the CAs of the system")))},
			{Name: a.T("Client certificate"), Value: ui.TextCell(s.Client)},
			{Name: a.T("Entries to be sent"), Value: ui.NumberCell(unsent)},
		}
	}
	if syslogFault != "" {
		a.Health = ui.Health{Sign: "risk", Title: a.T("The syslog server does not take the entries.")}
	}
	a.ShowPanels(copies, server)
	return nil
}

var setLimits = ui.Wizard{
	Edits: true,
	Title: "Change the limits of the record", Intro: "Entries beyond a lower limit are deleted at once.", Back: ui.BackTo(settingsPath),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		info, err := recordInfo(a)
		days := strconv.Itoa(int(info.GetKeepDays()))
		return []ui.Field{
			{Name: "keep", Label: "Days to keep entries", Kind: "number", Min: 1, Must: true, Value: days},
			{Name: "size", Label: "Size limit on each node", Hint: "As in 1GiB. Empty: unchanged.", Kind: "text"},
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r, service := &apipb.RecordSetRequest{KeepDays: new(in.Number("keep"))}, recordClient(a.Server, a.User)
		if in.Get("size") != "" {
			size, err := quantity.Size(in.Get("size"), quantity.Disk)
			if err != nil {
				return ui.Plan{}, err
			}
			r.MaxSize = &size
		}
		return ui.Plan{
			Title:   a.T("Change the limits of the record?"),
			Command: ui.Clusterctl("record set").With("--keep", strconv.FormatInt(*r.KeepDays, 10)+"d").With("--size", in.Get("size")),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				_, err := service.RecordSet(ctx, connect.NewRequest(r))
				return ui.Outcome{Text: i18n.Say("The limits of the record were changed.")}, err
			},
		}, nil
	},
}

var setSyslog = ui.Wizard{
	Title: "Send the record to a syslog server", Intro: "Every node must reach the server. It gets a test message first.",
	Edits: true, Back: ui.BackTo(settingsPath),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		info, err := recordInfo(a)
		return []ui.Field{
			{
				Name: "server", Label: "Syslog server", Hint: "As in logs.example.com:6514.", Kind: "text", Must: true,
				Value: info.GetSyslog().GetServer(),
			},
			{Name: "ca", Flag: "ca-file", Label: "CA certificate", Hint: "In PEM, or the word none. Empty: unchanged.", Kind: "lines"},
			{Name: "fingerprint", Label: "Fingerprint", Hint: "Of the server's certificate, in place of a CA.", Kind: "text"},
			{
				Name: "certificate", Flag: "cert-file", Label: "Client certificate", Hint: "In PEM, or the word none. Empty: unchanged.",
				Kind: "lines", Advanced: true,
			},
			{Name: "key", Flag: "key-file", Label: "Private key", Hint: "Of a new client certificate, in PEM.", Kind: "secret-lines"},
			ui.Tick(ui.Field{Name: "force", Label: "Set it without a test message", Advanced: true}, false),
		}, err
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.SyslogSetRequest{Server: in.Get("server"), Key: in.Secret("key"), Force: in.Ticked("force")}
		if in.Get("fingerprint") != "" {
			r.Fingerprint = new(in.Get("fingerprint"))
		}
		var caFlag, certificateFlag ui.Command
		r.Ca, caFlag = certificatesOf(in.Get("ca"), "--ca-file")
		r.Certificate, certificateFlag = certificatesOf(in.Get("certificate"), "--cert-file")
		service := recordClient(a.Server, a.User)
		return ui.Plan{
			Title: a.T("Send the record to %s?", r.Server),
			Command: ui.Clusterctl("record syslog set", r.Server).And(caFlag).With("--fingerprint", r.GetFingerprint()).And(certificateFlag).
				WithFile("--key-file", r.Key != "").When(r.Force, "--force"),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				_, err := service.SyslogSet(ctx, connect.NewRequest(r))
				return ui.Outcome{Text: i18n.Say("The record is sent to %s.", r.Server)}, err
			},
		}, nil
	},
}

// certificatesOf returns the value of a request for a field with certificates, and the flag for the same.
func certificatesOf(typed, flag string) (*string, ui.Command) {
	switch {
	case typed == "":
		return nil, nil
	case strings.EqualFold(typed, "none"):
		return new(""), ui.Command{}.With(flag, "none")
	}
	return &typed, ui.Command{}.WithFile(flag, true)
}

var testSyslog = ui.Wizard{
	Title: "Send a test message", Intro: "Every node that is up sends one.", Operators: true, Back: ui.BackTo(settingsPath),
	Fields: ui.Carrying(),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		service := recordClient(a.Server, a.User)
		return ui.Plan{
			Title: a.T("Send a test message to the syslog server?"), Command: ui.Clusterctl("record syslog test"),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				res, err := ui.Message(service.SyslogTest(ctx, connect.NewRequest(&apipb.SyslogTestRequest{})))
				end := ui.Outcome{Text: i18n.Say("The message of every node was accepted.")}
				for _, sent := range res.GetResults() {
					if sent.Error != "" {
						end.Text, end.Partial = i18n.Say("Not every node could send its message."), true
					}
					end.Facts = append(end.Facts, ui.Fact{Name: sent.Node, Text: cmp.Or(sent.Error, a.T("accepted"))})
				}
				return end, err
			},
		}, nil
	},
}

var removeSyslog = ui.Wizard{
	Title: "Remove the syslog server", Intro: "The nodes keep their copies of the record.", Back: ui.BackTo(settingsPath),
	Fields: ui.Carrying(),
	Prepare: func(a ui.Request, _ ui.Input) (ui.Plan, error) {
		service := recordClient(a.Server, a.User)
		return ui.Plan{
			Title: a.T("Stop sending the record to the syslog server?"), Command: ui.Clusterctl("record syslog remove"),
			Run: func(ctx context.Context, _ ui.Service, _ func(i18n.Phrase)) (ui.Outcome, error) {
				_, err := service.SyslogRemove(ctx, connect.NewRequest(&apipb.SyslogRemoveRequest{}))
				return ui.Outcome{Text: i18n.Say("The record is no longer sent to syslog.")}, err
			},
		}, nil
	},
}
