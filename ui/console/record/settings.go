package record

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/input/quantity"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

const settingsPath = "/record-settings"

func recordInfo(a kit.Request) (*apipb.RecordInfo, error) {
	return kit.Message(recordClient(a.Server, a.User).RecordShow(a.Ctx, connect.NewRequest(&apipb.RecordShowRequest{})))
}

// settingsPage shows the limits of the record, the copy of each node, and the syslog server.
func settingsPage(a kit.Request) error {
	info, err := recordInfo(a)
	if err != nil {
		return err
	}
	a.Health = kit.Health{Sign: "well", Title: a.T("Every node writes its copy of the record.")}
	copies := kit.Panel{
		ID: "copies", Title: a.T("Record"), Columns: a.Headings("Node", "Entries", "Size", "Oldest entry", "State"),
		Buttons: []kit.Opener{a.Opener("record-set", a.T("Change"))},
		Facts: []kit.PanelFact{
			{Name: a.T("Days to keep entries"), Value: kit.NumberCell(info.KeepDays)},
			{Name: a.T("Size limit on each node"), Value: kit.SizeCell(info.MaxSize)},
		},
	}
	var unsent uint64
	var syslogFault string
	for _, n := range info.Nodes {
		state := kit.PanelCell{Sign: "well", Text: a.T("healthy")}
		if n.Fault != "" {
			state = kit.PanelCell{Sign: "risk", Reason: message.Plain(n.Fault)}
			a.Health = kit.Health{Sign: "risk", Title: a.T("%s does not write its copy of the record.", n.Node)}
		}
		copies.Rows = append(copies.Rows, kit.PanelRow{
			ID: n.Node, Cells: []kit.PanelCell{a.NameCell(n.Node), kit.NumberCell(n.Entries), kit.SizeCell(n.Size), {AtMs: n.OldestMs}, state},
		})
		unsent, syslogFault = max(unsent, n.Unsent), cmp.Or(syslogFault, n.SyslogFault)
	}
	server := kit.Panel{ID: "syslog", Title: a.T("Syslog server"), Buttons: []kit.Opener{a.Opener("syslog-set", a.T("Change"))}}
	if s := info.Syslog; s == nil {
		server.Empty = a.T("The cluster can send each entry to a syslog server over TLS.")
	} else {
		server.Buttons = append(server.Buttons, a.Opener("syslog-test", a.T("Test")), a.Opener("syslog-remove", a.T("Remove")))
		server.Facts = []kit.PanelFact{
			{Name: a.T("Syslog server"), Value: kit.PanelCell{Text: s.Server, Reason: message.Plain(syslogFault)}},
			{Name: a.T("Verified by"), Value: kit.TextCell(cmp.Or(s.Fingerprint, s.Ca, a.T("the CAs of the system")))},
			{Name: a.T("Client certificate"), Value: kit.TextCell(s.Client)},
			{Name: a.T("Entries to be sent"), Value: kit.NumberCell(unsent)},
		}
	}
	if syslogFault != "" {
		a.Health = kit.Health{Sign: "risk", Title: a.T("The syslog server does not take the entries.")}
	}
	a.ShowPanels(copies, server)
	return nil
}

var setLimits = kit.Wizard{
	Edits: true,
	Title: "Change the limits of the record", Intro: "Entries beyond a lower limit are deleted at once.", Back: kit.BackTo(settingsPath),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		info, err := recordInfo(a)
		days := strconv.Itoa(int(info.GetKeepDays()))
		return []kit.Field{
			{Name: "keep", Label: "Days to keep entries", Kind: "number", Min: 1, Must: true, Value: days},
			{Name: "size", Label: "Size limit on each node", Hint: "As in 1GiB. Empty: unchanged.", Kind: "text"},
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r, service := &apipb.RecordSetRequest{KeepDays: new(in.Number("keep"))}, recordClient(a.Server, a.User)
		if in.Get("size") != "" {
			size, err := quantity.Size(in.Get("size"), quantity.Disk)
			if err != nil {
				return kit.Plan{}, err
			}
			r.MaxSize = &size
		}
		now, err := recordInfo(a)
		if err != nil {
			return kit.Plan{}, err
		}
		return kit.Plan{
			AsRoot:  *r.KeepDays < int64(now.KeepDays) || r.MaxSize != nil && *r.MaxSize < now.MaxSize,
			Title:   a.T("Change the limits of the record?"),
			Command: kit.Clusterctl("record set").With("--keep", strconv.FormatInt(*r.KeepDays, 10)+"d").With("--size", in.Get("size")),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := service.RecordSet(ctx, connect.NewRequest(r))
				return kit.Outcome{Text: i18n.Say("The limits of the record were changed.")}, err
			},
		}, nil
	},
}

var setSyslog = kit.Wizard{
	Title: "Send the record to a syslog server", Intro: "Every node must reach the server. It gets a test message first.",
	Edits: true, Back: kit.BackTo(settingsPath),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		info, err := recordInfo(a)
		return []kit.Field{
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
			kit.Tick(kit.Field{Name: "force", Label: "Set it without a test message", Advanced: true}, false),
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.SyslogSetRequest{Server: in.Get("server"), Key: in.Secret("key"), Force: in.Ticked("force")}
		fingerprint := in.Get("fingerprint")
		if strings.EqualFold(fingerprint, "none") {
			r.Fingerprint = new("")
		} else if fingerprint != "" {
			r.Fingerprint = &fingerprint
		}
		var caFlag, certificateFlag kit.Command
		r.Ca, caFlag = certificatesOf(in.Get("ca"), "--ca-file")
		r.Certificate, certificateFlag = certificatesOf(in.Get("certificate"), "--cert-file")
		service := recordClient(a.Server, a.User)
		return kit.Plan{
			Title: a.T("Send the record to %s?", r.Server),
			Command: kit.Clusterctl("record syslog set", r.Server).And(caFlag).With("--fingerprint", fingerprint).And(certificateFlag).
				WithFile("--key-file", r.Key != "").When(r.Force, "--force"),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := service.SyslogSet(ctx, connect.NewRequest(r))
				return kit.Outcome{Text: i18n.Say("The record is sent to %s.", r.Server)}, err
			},
		}, nil
	},
}

// certificatesOf returns the value of a request for a field with certificates, and the flag for the same.
func certificatesOf(typed, flag string) (*string, kit.Command) {
	switch {
	case typed == "":
		return nil, nil
	case strings.EqualFold(typed, "none"):
		return new(""), kit.Command{}.With(flag, "none")
	}
	return &typed, kit.Command{}.WithFile(flag, true)
}

var testSyslog = kit.Wizard{
	Title: "Send a test message", Intro: "Every node that is up sends one.", Operators: true, Back: kit.BackTo(settingsPath),
	Fields: kit.Carrying(),
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		service := recordClient(a.Server, a.User)
		return kit.Plan{
			Title: a.T("Send a test message to the syslog server?"), Command: kit.Clusterctl("record syslog test"),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				res, err := kit.Message(service.SyslogTest(ctx, connect.NewRequest(&apipb.SyslogTestRequest{})))
				end := kit.Outcome{Text: i18n.Say("The message of every node was accepted.")}
				for _, sent := range res.GetResults() {
					if sent.Error != "" {
						end.Text, end.Partial = i18n.Say("Not every node could send its message."), true
					}
					end.Facts = append(end.Facts, kit.Fact{Name: sent.Node, Text: cmp.Or(sent.Error, a.T("accepted"))})
				}
				return end, err
			},
		}, nil
	},
}

var removeSyslog = kit.Wizard{
	Title: "Remove the syslog server", Intro: "The nodes keep their copies of the record.", Back: kit.BackTo(settingsPath),
	Fields: kit.Carrying(),
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		service := recordClient(a.Server, a.User)
		return kit.Plan{
			Title: a.T("Stop sending the record to the syslog server?"), Command: kit.Clusterctl("record syslog remove"),
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				_, err := service.SyslogRemove(ctx, connect.NewRequest(&apipb.SyslogRemoveRequest{}))
				return kit.Outcome{Text: i18n.Say("The record is no longer sent to syslog.")}, err
			},
		}, nil
	},
}
