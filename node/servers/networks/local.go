// Package networks connects the servers whose networks a plan changes: it asks them for their NICs, has them test each other, and runs
// the trial of servers that are in no cluster. The decisions are in host/network/netplan.
//
// node/servers calls it, and node/clusterd gives it to the agent.
package networks

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/network"
	"quorate/host/network/netplan"
	"quorate/host/network/netplan/netplanpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/member/reach"
)

// Local is this server. It answers the calls of the others, and is the agent's World.Networks.
type Local struct {
	network.Server
	APIPort int
	// Joined returns nil and no error on a server that is in no cluster.
	Joined func() (*member.Member, error)
}

// NetworkSurvey implements the service.
func (l *Local) NetworkSurvey(
	ctx context.Context, r *connect.Request[apipb.NetworkSurveyRequest],
) (*connect.Response[netplan.Survey], error) {
	if r.Msg.Detect {
		l.Detect(ctx)
	}
	survey := l.Survey()
	survey.ApiPort = uint32(l.APIPort)
	return connect.NewResponse(survey), nil
}

// NetworkProbe implements the service.
func (l *Local) NetworkProbe(ctx context.Context, r *connect.Request[netplan.Proof]) (*connect.Response[netplan.Report], error) {
	if r.Msg.Plan == nil {
		return nil, rpcerr.Invalid(catalog.NoNetworkPlan.Err())
	}
	if err := netplan.Verify(r.Msg.Plan); err != nil {
		return nil, rpcerr.Invalid(err)
	}
	return connect.NewResponse(l.Server.Probe(ctx, r.Msg, call)), nil
}

func call(ctx context.Context, c netplan.Call) *netplanpb.CallResult {
	reached := reach.Try(ctx, c.Address)
	if reached.Ok && c.Size > 0 {
		reach.Passes(ctx, reached, int(c.Size))
	}
	return &netplanpb.CallResult{Address: c.Address, Answered: reached.Ok, SizeLost: reached.SizeError != ""}
}

// NetworkTrial implements the service. A node changes its networks only by the database, when it is drained.
func (l *Local) NetworkTrial(
	ctx context.Context, r *connect.Request[apipb.NetworkTrialRequest],
) (*connect.Response[apipb.NetworkTrialResponse], error) {
	m, err := l.Joined()
	switch action := r.Msg.Action; {
	case action == "release":
		err = l.Release(ctx)
	case m != nil || err != nil:
		err = rpcerr.Refused(catalog.ServerIsInACluster.Err(l.Name))
	case action == "try":
		err = l.Try(ctx, r.Msg.Trial, r.Msg.Plan, time.Duration(r.Msg.LimitMs)*time.Millisecond)
	case action == "keep":
		err = l.Keep(ctx, r.Msg.Trial)
	case action == "undo":
		err = l.Undo(ctx, r.Msg.Trial)
	default:
		err = rpcerr.Invalidf("%q is not an action: use try, keep, undo or release", action)
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.NetworkTrialResponse{}), nil
}

// Probe runs a round on all nodes.
func (l *Local) Probe(ctx context.Context, p *netplan.Proof) []*netplan.Report {
	servers := l.WithNodes()
	defer servers.Close()
	return servers.probe(ctx, p)
}

// Fault says how this node's networks differ from the cluster's plan, or is empty.
func (l *Local) Fault(plan *netplan.Plan) string {
	if netplan.Named(plan.GetServers(), l.Name) == nil {
		return ""
	}
	survey := l.Survey()
	if survey.Fault == "" && !netplan.SameOn(l.Name, survey.Kept, plan) {
		return "it boots with other networks"
	}
	return survey.Fault + strings.Join(survey.Differences, ", ")
}
