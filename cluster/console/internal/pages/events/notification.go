package events

import (
	"cmp"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/console/internal/ui"
	"quorate/internal/message"
)

// notificationsPage lists where the cluster sends its events.
func notificationsPage(a ui.Request) error {
	p := ui.Panel{
		ID: "targets", Title: a.T("Notifications"), Columns: a.Headings("Name", "Sent to", "Events", "State"),
		Empty: a.T("The cluster can send its events by e-mail, and to webhooks."),
	}
	res := ui.ReadPart(a, &p, ui.Service.NotifyList, &apipb.NotifyListRequest{})
	a.Health = ui.Health{Sign: "well", Title: a.T("Events are sent to %d targets.", len(res.GetTargets()))}
	if res != nil && len(res.Targets) == 0 {
		a.Health = ui.Health{Sign: "events", Title: a.T("Nobody is notified of failures.")}
	}
	a.RetractIfUnread(p)
	anyFails := false
	for _, t := range res.GetTargets() {
		state := ui.PanelCell{Text: a.T("the last message was accepted")}
		switch {
		case t.Failing != "":
			state = ui.PanelCell{Sign: "risk", Text: a.T("the last message has failed"), Reason: message.Plain(t.Failing)}
			if t.Waiting > 0 {
				state.Text = a.T("%d events wait", t.Waiting)
			}
			a.Health.Sign, a.Health.Title = "risk", a.T("The messages to %s are not delivered.", t.Name)
			anyFails = true
		case t.State != "accepted":
			state.Text = a.T("unknown: send a test message")
			if !anyFails {
				a.Health.Sign, a.Health.Title = "risk", a.T("No message was sent to %s yet.", t.Name)
			}
		}
		p.Rows = append(p.Rows, ui.PanelRow{
			ID: t.Name, Cells: []ui.PanelCell{
				ui.TextCell(t.Name),
				{Text: cmp.Or(t.Webhook, strings.Join(t.Mail, ", ")), Detail: t.Server},
				{Text: severityText(a.Page, t.Severity), Detail: strings.Join(t.Kinds, ", ")},
				state,
			},
			Buttons: []ui.Opener{
				a.Opener("notify-test", a.T("Test"), "name", t.Name), a.Opener("notify-set", a.T("Change"), "name", t.Name),
				a.Opener("notify-remove", a.T("Remove"), "name", t.Name),
			},
		})
	}
	a.OfferButtons(a.Opener("notify-mail", a.T("Add e-mail recipients")), a.Opener("notify-webhook", a.T("Add a webhook")))
	a.ShowPanels(p)
	return nil
}

func severityText(p *ui.Page, lowest string) string {
	switch lowest {
	case "error":
		return p.T("errors")
	case "warning":
		return p.T("warnings and errors")
	}
	return p.T("all events")
}

// notificationFields returns the fields of a target: its name, the choice of events, and those of its kind.
func notificationFields(a ui.Request, name string, own ...ui.Field) []ui.Field {
	var severities []ui.Option
	for _, level := range []string{"warning", "error", "info"} {
		severities = append(severities, ui.Option{Value: level, Text: severityText(a.Page, level)})
	}
	first := []ui.Field{
		{Name: "name", Label: "Name", Kind: "text", Must: true, Value: name},
		ui.Choose(ui.Field{Name: "severity", Label: "Events"}, severities...),
	}
	return append(append(first, own...),
		ui.Field{
			Name: "kinds", Flag: "kind", Label: "Only these kinds", Hint: "As in node-down, backup-*. Empty: all kinds.", Kind: "text",
			Advanced: true,
		})
}

// notificationPlan completes the request and the command for a new target.
func notificationPlan(a ui.Request, in ui.Input, r *apipb.NotifyAddRequest, flags ui.Command) ui.Plan {
	r.Name = in.Get("name")
	r.Severity = in.Get("severity")
	r.Kinds = in.List("kinds")
	return ui.Plan{
		Title:   a.T("Add %s?", r.Name),
		Command: ui.Clusterctl("notify add", r.Name).And(flags).With("--severity", r.Severity).WithList("--kind", r.Kinds, ""),
		Run:     ui.Calling(ui.Service.NotifyAdd, r, i18n.Say("%s was added. Send it a test message.", r.Name)),
	}
}

var notifyByMail = ui.Wizard{
	Title: "Add e-mail recipients", Intro: "Every node must reach the mail server.", AtOnce: true, Back: ui.BackTo("/notifications"),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		return notificationFields(a, "mail",
			ui.Field{Name: "mail", Label: "Recipients", Hint: "E-mail addresses, separated by commas.", Kind: "text", Must: true},
			ui.Field{Name: "server", Label: "Mail server", Hint: "As in mail.example.com:587.", Kind: "text", Must: true},
			ui.Field{Name: "from", Label: "Sender", Hint: "Empty: quorate@ and the domain of the first recipient.", Kind: "text", Advanced: true},
			ui.Field{Name: "user", Label: "User", Hint: "Empty: the server needs no password.", Kind: "text"},
			ui.Field{Name: "password", Label: "Password", Kind: "secret"}), nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.NotifyAddRequest{Server: in.Get("server"), From: in.Get("from"), User: in.Get("user"), Secret: in.Secret("password")}
		// The password is asked for again in the last step.
		if r.User == "" && r.Secret != "" || r.User != "" && r.Secret == "" && in.Get("step") == "do" {
			return ui.Plan{}, i18n.Fault("type both the user and the password, or neither")
		}
		r.Mail = recipientsIn(in)
		return notificationPlan(a, in, r, ui.Command{}.WithList("--mail", r.Mail, "").With("--server", r.Server).With("--from", r.From).
			With("--user", r.User).WithFile("--password-file", r.User != "")), nil
	},
}

func recipientsIn(in ui.Input) (addresses []string) {
	for address := range strings.FieldsFuncSeq(in.Get("mail"), func(r rune) bool { return r == ',' || r == ';' }) {
		if address = strings.TrimSpace(address); address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

var notifyByWebhook = ui.Wizard{
	Title: "Add a webhook", Intro: "Each event is sent as JSON. Every node must reach the server.",
	AtOnce: true, Back: ui.BackTo("/notifications"),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		return notificationFields(a, "webhook",
			ui.Field{Name: "url", Label: "URL", Hint: "It is hidden, because its path often is a secret.", Kind: "secret", Must: true},
			ui.Field{Name: "token", Flag: "token-file", Label: "Bearer token", Hint: "Empty: none.", Kind: "secret"}), nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.NotifyAddRequest{Webhook: in.Get("url"), Secret: in.Get("token")}
		return notificationPlan(a, in, r, ui.Command{"--webhook URL"}.WithFile("--token-file", r.Secret != "")), nil
	},
}

func notifyTargetNamed(a ui.Request, name string) (*apipb.NotifyInfo, error) {
	res, err := ui.ReadNow(a, ui.Service.NotifyList, &apipb.NotifyListRequest{})
	if t := ui.ItemNamed(res.GetTargets(), name); t != nil {
		return t, nil
	}
	return nil, cmp.Or(err, i18n.Fault("there is no notification target %q", name))
}

var testNotification = ui.Wizard{
	Title: "Send a test message", Intro: "Every node that is up sends one.",
	Operators: true, Back: ui.BackTo("/notifications"), Fields: ui.Carrying("name"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		t, err := notifyTargetNamed(a, in.Get("name"))
		if err != nil {
			return ui.Plan{}, err
		}
		return ui.Plan{
			Title: a.T("Send a test message to %s?", t.Name), Command: ui.Clusterctl("notify test", t.Name),
			Run: ui.Reporting(ui.Service.NotifyTest, &apipb.NotifyTestRequest{Name: t.Name}, func(res *apipb.NotifyTestResponse) ui.Outcome {
				end := ui.Outcome{Text: i18n.Say("The message of every node was accepted.")}
				for _, sent := range res.Results {
					if sent.Error != "" {
						end.Text, end.Partial = i18n.Say("Not every node could send its message."), true
					}
					end.Facts = append(end.Facts, ui.Fact{Name: sent.Node, Text: cmp.Or(sent.Error, a.T("accepted"))})
				}
				return end
			}),
		}, nil
	},
}

var removeNotification = ui.Wizard{
	Title: "Remove a notification target", Intro: "It gets no more events.", Back: ui.BackTo("/notifications"), Fields: ui.Carrying("name"),
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		name := in.Get("name")
		_, err := notifyTargetNamed(a, name)
		return ui.Plan{
			Title: a.T("Remove %s?", name), Command: ui.Clusterctl("notify remove", name),
			Run: ui.Calling(ui.Service.NotifyRemove, &apipb.NotifyRemoveRequest{Name: name}, i18n.Say("%s was removed.", name)),
		}, err
	},
}

var addNote = ui.Wizard{
	Title: "Add a note", Intro: "It is stored among the events, with your name.", Operators: true, AtOnce: true, Back: ui.BackTo("/events"),
	Fields: func(a ui.Request, _ ui.Input) ([]ui.Field, error) {
		return []ui.Field{
			{Name: "text", Label: "Text", Kind: "text", Must: true},
			ui.Choose(ui.Field{Name: "level", Label: "Level"},
				ui.Option{Value: "info", Text: a.T("info")}, ui.Option{Value: "warning", Text: a.T("warning")},
				ui.Option{Value: "error", Text: a.T("error")}),
		}, nil
	},
	Prepare: func(a ui.Request, in ui.Input) (ui.Plan, error) {
		r := &apipb.EventAddRequest{Text: in.Get("text"), Level: in.Get("level")}
		return ui.Plan{
			Title: a.T("Add a note"), Command: ui.Clusterctl("events add", r.Text).With("--level", r.Level),
			Run: ui.Calling(ui.Service.EventAdd, r, i18n.Say("The note was added.")),
		}, nil
	},
}
