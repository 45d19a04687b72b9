package imports

import (
	"connectrpc.com/connect"

	"quorate/ui/console/kit"
	"quorate/ui/console/rehearsals"
)

var rehearse = kit.Wizard{
	Title: "Rehearse VMs", Intro: "They boot in their order. What they write is discarded.", Back: backToSource,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		vms, err := selectionField(a, in, "ready", "undecided")
		return append([]kit.Field{kit.SubjectField(in, "source"), vms}, rehearsals.Fields(false)...), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		plan, command, err := selectionOf(a, in, "estate rehearse", "ready", "undecided")
		if err != nil {
			return kit.Plan{}, err
		}
		res, err := kit.Message(clientOf(a).EstateRequests(a.Ctx, connect.NewRequest(plan)))
		if err != nil {
			return kit.Plan{}, err
		}
		var names []string
		for _, r := range res.Vms {
			names = append(names, r.Name)
		}
		p, err := rehearsals.Plan(a, in, res.Vms, command)
		p.Facts = append(p.Facts, kit.Fact{Name: a.T("VMs"), Text: a.SomeOf(names)})
		return p, err
	},
}
