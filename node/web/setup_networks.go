package web

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
	"quorate/ui/console/networks"
)

func (q *setupRequest) otherServers() *connect.Request[apipb.NetworkPlanShowRequest] {
	return connect.NewRequest(&apipb.NetworkPlanShowRequest{Nodes: q.state.Servers})
}

// networkFields returns none if no server can have a plan.
func networkFields(q *setupRequest) []kit.Field {
	ctx, cancel := context.WithTimeout(context.Background(), kit.ViewTime)
	defer cancel()
	info, err := kit.Message(q.c.server.NetworkPlanClient(q.root).NetworkPlanShow(ctx, q.otherServers()))
	if err != nil {
		info = &apipb.NetworkPlanInfo{}
	}
	q.view.NICs = new(networks.NICPanel(q.Page, info))
	if err != nil {
		q.view.NICs.Faults = []string{q.T("This cannot be read: %s", err)}
	}
	if info.Proposal == nil {
		return nil
	}
	return networks.PlanFields(q.Page, info)
}

func (q *setupRequest) detectCabling(ctx context.Context, tell func(i18n.Phrase)) (setupOutcome, error) {
	tell(i18n.Say("The servers switch on their unused NICs, and listen to the switches for up to 35 s."))
	_, err := q.c.server.NetworkPlanClient(q.root).NetworkPlanDetect(ctx, q.otherServers())
	return setupOutcome{}, err
}

func prepareNetworks(q *setupRequest) (setupWork, error) {
	ctx, cancel := context.WithTimeout(context.Background(), kit.ViewTime)
	defer cancel()
	service := q.c.server.NetworkPlanClient(q.root)
	checked, err := networks.CheckPlan(ctx, service, q.in, q.state.Servers)
	if err != nil {
		return nil, err
	}
	if q.view.Warned = checked.Warning(q.Page); q.view.Warned != "" && q.view.Warned != q.in.Get("warned") {
		return nil, i18n.Fault("warning: %s Submit the plan again to apply it anyway", q.view.Warned)
	}
	return func(ctx context.Context, tell func(i18n.Phrase)) (setupOutcome, error) {
		tell(i18n.Say("The servers test their new networks. If this page is cut off, they return to the present ones within four minutes."))
		if _, err := service.NetworkPlanApply(ctx, connect.NewRequest(checked.Request)); err != nil {
			return setupOutcome{}, err
		}
		end := setupOutcome{Text: i18n.Say("The plan was tested and kept.")}
		return end, q.c.setup.change(func(s *setupState) { s.Report = nil })
	}, nil
}
