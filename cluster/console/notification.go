package console

import (
	"cmp"
	"strings"

	"quorate/cluster/api/apipb"
)

// notificationsPage lists where the cluster sends its events.
func notificationsPage(a viewRequest) error {
	p := panel{
		ID: "targets", Title: a.T("Notifications"), Columns: a.headings("Name", "Sent to", "Events", "State"),
		Empty: a.T("The cluster can send its events by e-mail, and to webhooks."),
	}
	res := readPart(a, &p, service.NotifyList, &apipb.NotifyListRequest{})
	a.Health = health{Sign: "well", Title: a.T("Events are sent to %d targets.", len(res.GetTargets()))}
	if res != nil && len(res.Targets) == 0 {
		a.Health.Title = a.T("Nobody is notified of failures.")
	}
	for _, t := range res.GetTargets() {
		state := textCell(a.T("reachable"))
		if t.Failing != "" {
			state = panelCell{Sign: "risk", Text: a.T("%d events wait", t.Waiting), Reason: t.Failing}
			a.Health.Sign, a.Health.Title = "risk", a.T("The messages to %s are not delivered.", t.Name)
		}
		p.Rows = append(p.Rows, panelRow{
			ID: t.Name, Cells: []panelCell{
				textCell(t.Name),
				{Text: cmp.Or(t.Webhook, strings.Join(t.Mail, ", ")), Detail: t.Server},
				{Text: a.severityText(t.Severity), Detail: strings.Join(t.Kinds, ", ")},
				state,
			},
			Buttons: []form{a.opener("notify-test", a.T("Test"), "name", t.Name), a.opener("notify-remove", a.T("Remove"), "name", t.Name)},
		})
	}
	a.offerButtons(a.opener("notify-mail", a.T("Add e-mail recipients")), a.opener("notify-webhook", a.T("Add a webhook")))
	a.showPanels(p)
	return nil
}

func (p page) severityText(lowest string) string {
	switch lowest {
	case "error":
		return p.T("errors")
	case "warning":
		return p.T("warnings and errors")
	}
	return p.T("all events")
}

// notificationFields returns the fields of a target: its name, the choice of events, and those of its kind.
func notificationFields(a viewRequest, name string, own ...field) []field {
	var severities []option
	for _, level := range []string{"warning", "error", "info"} {
		severities = append(severities, option{Value: level, Text: a.severityText(level)})
	}
	first := []field{
		{Name: "name", Label: "Name", Kind: "text", Must: true, Value: name}, choose(field{Name: "severity", Label: "Events"}, severities...),
	}
	return append(append(first, own...),
		field{Name: "kinds", Label: "Only these kinds", Hint: "As in node-down, backup-*. Empty: all kinds.", Kind: "text", Advanced: true})
}

// notificationPlan completes the request and the command for a new target.
func notificationPlan(a viewRequest, in input, r *apipb.NotifyAddRequest, flags commandLine) plan {
	r.Name, r.Severity, r.Kinds = in.get("name"), in.get("severity"), in.list("kinds")
	return plan{
		Title:   a.T("Add %s?", r.Name),
		Command: clusterctl("notify add", r.Name).when(true, flags...).with("--severity", r.Severity).withList("--kind", r.Kinds, "").String(),
		run:     calling(service.NotifyAdd, r, say("%s was added. Send it a test message.", r.Name)),
	}
}

var notifyByMail = wizard{
	title: "Add e-mail recipients", intro: "Every node must reach the mail server.", atOnce: true, back: backTo("/notifications"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return notificationFields(a, "mail",
			field{Name: "mail", Label: "Recipients", Hint: "E-mail addresses, separated by commas.", Kind: "text", Must: true},
			field{Name: "server", Label: "Mail server", Hint: "As in mail.example.com:587.", Kind: "text", Must: true},
			field{Name: "from", Label: "Sender", Hint: "Empty: quorate@ and the domain of the first recipient.", Kind: "text", Advanced: true},
			field{Name: "user", Label: "User", Hint: "Empty: the server needs no password.", Kind: "text"},
			field{Name: "password", Label: "Password", Kind: "secret"}), nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.NotifyAddRequest{Server: in.get("server"), From: in.get("from"), User: in.get("user"), Secret: in.secret("password")}
		for address := range strings.FieldsFuncSeq(in.get("mail"), func(r rune) bool { return r == ',' || r == ';' }) {
			if address = strings.TrimSpace(address); address != "" {
				r.Mail = append(r.Mail, address)
			}
		}
		return notificationPlan(a, in, r, commandLine{}.withList("--mail", r.Mail, "").with("--server", r.Server).with("--from", r.From).
			with("--user", r.User).when(r.User != "", "--password-file FILE")), nil
	},
}

var notifyByWebhook = wizard{
	title: "Add a webhook", intro: "Each event is sent as JSON. Every node must reach the server.",
	atOnce: true, back: backTo("/notifications"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return notificationFields(a, "webhook",
			field{Name: "url", Label: "URL", Hint: "It is hidden, because its path often is a secret.", Kind: "secret", Must: true},
			field{Name: "token", Label: "Bearer token", Hint: "Empty: none.", Kind: "secret"}), nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.NotifyAddRequest{Webhook: in.get("url"), Secret: in.get("token")}
		return notificationPlan(a, in, r, commandLine{"--webhook URL"}.when(r.Secret != "", "--token-file FILE")), nil
	},
}

func notifyTargetNamed(a viewRequest, name string) (*apipb.NotifyInfo, error) {
	res, err := readNow(a, service.NotifyList, &apipb.NotifyListRequest{})
	if t := itemNamed(res.GetTargets(), name); t != nil {
		return t, nil
	}
	return nil, cmp.Or(err, fault("there is no notification target %q", name))
}

var testNotification = wizard{
	title: "Send a test message", intro: "Every node that is up sends one.",
	operators: true, back: backTo("/notifications"), fields: carrying("name"),
	prepare: func(a viewRequest, in input) (plan, error) {
		t, err := notifyTargetNamed(a, in.get("name"))
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("Send a test message to %s?", t.Name), Command: clusterctl("notify test", t.Name).String(),
			run: reporting(service.NotifyTest, &apipb.NotifyTestRequest{Name: t.Name}, func(res *apipb.NotifyTestResponse) outcome {
				end := outcome{Text: say("The message of every node was accepted.")}
				for _, sent := range res.Results {
					if sent.Error != "" {
						end.Text, end.Partial = say("Not every node could send its message."), true
					}
					end.Facts = append(end.Facts, fact{sent.Node, cmp.Or(sent.Error, a.T("accepted"))})
				}
				return end
			}),
		}, nil
	},
}

var removeNotification = wizard{
	title: "Remove a notification target", intro: "It gets no more events.", back: backTo("/notifications"), fields: carrying("name"),
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		_, err := notifyTargetNamed(a, name)
		return plan{
			Title: a.T("Remove %s?", name), Command: clusterctl("notify remove", name).String(),
			run: calling(service.NotifyRemove, &apipb.NotifyRemoveRequest{Name: name}, say("%s was removed.", name)),
		}, err
	},
}

var addNote = wizard{
	title: "Add a note", intro: "It is stored among the events, with your name.", operators: true, atOnce: true, back: backTo("/events"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return []field{
			{Name: "text", Label: "Text", Kind: "text", Must: true},
			choose(field{Name: "level", Label: "Level"},
				option{Value: "info", Text: a.T("info")}, option{Value: "warning", Text: a.T("warning")}, option{Value: "error", Text: a.T("error")}),
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		r := &apipb.EventAddRequest{Text: in.get("text"), Level: in.get("level")}
		return plan{
			Title: a.T("Add a note"), Command: clusterctl("events add", r.Text).with("--level", r.Level).String(),
			run: calling(service.EventAdd, r, say("The note was added.")),
		}, nil
	},
}
