package configuration

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/rules/ups"
	"quorate/internal/message"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

func readUPS(a kit.Request) (*apipb.UpsInfo, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, kit.PanelTime)
	defer cancel()
	return kit.Message(a.Server.ServerClient(a.User).UpsShow(ctx, connect.NewRequest(&apipb.UpsShowRequest{})))
}

func upsPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "ups", Title: a.T("UPS")}
	if a.Status.Stale {
		p.Faults = []string{a.T("This cannot be read without quorum.")}
		return p
	}
	info, err := readUPS(a)
	if err != nil {
		p.Faults = []string{a.T("This cannot be read: %s", err)}
		return p
	}
	s := info.Settings
	if s == nil {
		p.Empty = a.T("The cluster watches no UPS, so it does not shut down in a power failure.")
		p.Buttons = []kit.Opener{a.Opener("ups", a.T("Add a UPS"))}
		return p
	}
	p.Buttons = []kit.Opener{a.Opener("ups", a.T("Change")), a.Opener("ups-remove", a.T("Remove"))}
	for _, fact := range upsFacts(a, s) {
		p.Facts = append(p.Facts, kit.PanelFact{Name: fact.Name, Value: kit.TextCell(fact.Text)})
	}
	p.Columns = a.Headings("Node", "State")
	for _, r := range info.Readings {
		p.Rows = append(p.Rows, kit.PanelRow{ID: r.Node, Cells: []kit.PanelCell{a.NameCell(r.Node), upsStateCell(a, r)}})
		if r.Model != "" {
			p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Model"), Value: kit.TextCell(r.Model)})
		}
		if r.ChargePercent != nil {
			p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("Charge"), Value: kit.TextCell(fmt.Sprintf("%d %%", *r.ChargePercent))})
		}
		if r.RuntimeMs != nil {
			p.Facts = append(p.Facts, kit.PanelFact{Name: a.T("The battery lasts"), Value: kit.TextCell(a.SpanText(*r.RuntimeMs))})
		}
	}
	return p
}

func upsFacts(a kit.Request, s *apipb.UpsSettings) []kit.Fact {
	when := a.T("when the battery runs short")
	if s.AfterMs > 0 {
		when = a.T("when the battery runs short, or after %s on battery", a.SpanText(s.AfterMs))
	}
	return []kit.Fact{
		{Name: a.T("Address"), Text: s.Address},
		{Name: a.T("The cluster shuts down"), Text: when},
		{Name: a.T("Switch the servers off afterwards"), Text: a.YesIf(s.SwitchOff)},
	}
}

func upsStateCell(a kit.Request, r *apipb.UpsReading) kit.PanelCell {
	if outage := ups.Outages[r.State]; outage != nil {
		return kit.PanelCell{Sign: "bad", Text: a.T("power failure"), Reason: outage.With()}
	}
	if r.Fault != "" {
		return kit.PanelCell{Sign: "risk", Text: a.T("cannot read the UPS"), Reason: message.Plain(r.Fault)}
	}
	return kit.TextCell(a.T("on mains power"))
}

var setUPS = kit.Wizard{
	Title: "UPS", Intro: "It must supply all servers, and be connected to a server of Network UPS Tools, such as a NAS.",
	Back: kit.BackTo("/settings"), Edits: true, AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		info, err := readUPS(a)
		s := info.GetSettings()
		return []kit.Field{
			{
				Name: "address", Label: "Address", Kind: "text", Must: true, Value: s.GetAddress(),
				Hint: "The name of the UPS and its server, as in ups@nas.corp.example. Every node tries it first.",
			},
			kit.DurationField(kit.Field{
				Name: "after", Label: "Time on battery before the shutdown", Hint: "Empty: until the battery runs short.",
			}, s.GetAfterMs()),
			kit.DurationField(kit.Field{
				Name: "resume-after", Label: "Time on mains power before the start", Hint: "Empty: two minutes.",
			}, s.GetResumeAfterMs()),
			kit.Tick(kit.Field{Name: "stop", Label: "Shut the VMs down instead of saving them"}, s.GetStop()),
			kit.Tick(kit.Field{
				Name: "switch-off", Label: "Switch the servers off afterwards",
				Hint: "They stay off if the power returns before the battery is empty.",
			}, s.GetSwitchOff()),
		}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		s := &apipb.UpsSettings{
			Address: in.Get("address"), AfterMs: in.Millis("after"), ResumeAfterMs: in.Millis("resume-after"), Stop: in.Ticked("stop"),
			SwitchOff: in.Ticked("switch-off"),
		}
		return kit.Plan{
			Title: a.T("Use %s?", s.Address), Facts: upsFacts(a, s),
			Command: kit.Clusterctl("ups set", s.Address).With("--after", kit.DurationValue(s.AfterMs)).
				With("--resume-after", kit.DurationValue(s.ResumeAfterMs)).WithSwitch("--stop", s.Stop).WithSwitch("--switch-off", s.SwitchOff),
			Run: kit.ReportingOn(a.Server.ServerClient(a.User), kit.ServerService.UpsSet, s, func(*apipb.UpsInfo) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("Every node reaches %s.", s.Address)}
			}),
		}, nil
	},
}

var removeUPS = kit.Wizard{
	Title: "Remove the UPS", Intro: "The cluster no longer shuts down in a power failure. A shutdown that has begun continues.",
	Back: kit.BackTo("/settings"), AsRoot: true,
	Prepare: func(a kit.Request, _ kit.Input) (kit.Plan, error) {
		return kit.Plan{
			Title: a.T("Remove the UPS"), Command: kit.Clusterctl("ups remove"),
			Run: kit.ReportingOn(a.Server.ServerClient(a.User), kit.ServerService.UpsRemove, &apipb.UpsRemoveRequest{},
				func(*apipb.UpsRemoveResponse) kit.Outcome { return kit.Outcome{Text: i18n.Say("The UPS was removed.")} }),
		}, nil
	},
}
