package networks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/host/network"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
)

const (
	// QuickSurvey is short enough for a page, and fullSurvey allows for a node that answers only at its second address.
	QuickSurvey = 1500 * time.Millisecond
	fullSurvey  = 2*peer.DialTimeout + time.Second
	// roundTimeout limits a server's part of a round, and actionTimeout a change of its networks.
	roundTimeout  = 12 * time.Second
	actionTimeout = 20 * time.Second
)

type service interface {
	NetworkSurvey(context.Context, *connect.Request[apipb.NetworkSurveyRequest]) (*connect.Response[netplan.Survey], error)
	NetworkProbe(context.Context, *connect.Request[netplan.Proof]) (*connect.Response[netplan.Report], error)
	NetworkTrial(context.Context, *connect.Request[apipb.NetworkTrialRequest]) (*connect.Response[apipb.NetworkTrialResponse], error)
}

type server struct {
	service
	name string
	// isNew means that it is in no cluster, and known only by the address reachedAt.
	isNew     bool
	reachedAt string
	close     func()
}

// Servers are this server, followed by others.
type Servers []server

// WithNodes returns this server and the other nodes of its cluster. Close them.
func (l *Local) WithNodes() Servers {
	m, _ := l.Joined()
	if m == nil {
		return Servers{{service: l, name: l.Name, isNew: true, reachedAt: netplan.ManagementAddress(l.Survey())}}
	}
	all := Servers{{service: l, name: l.Name}}
	var nodes []*pb.Node
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			nodes = append(nodes, &pb.Node{Id: n.Id, Name: n.Name})
		}
	})
	for _, n := range nodes {
		if client, url, err := m.HTTPTo(n.Id); err == nil && n.Id != m.ID.NodeID { // it fails for a node that was just removed
			remote := apipbconnect.NewNetworkPlanServiceClient(client, url)
			all = append(all, server{service: remote, name: n.Name, close: client.CloseIdleConnections})
		}
	}
	return all
}

// With adds a server whose enrolment is open.
func (all Servers) With(other *peer.Node) Servers {
	return append(all, server{service: other.Networks, name: other.Name, isNew: true, reachedAt: other.Addr})
}

// Close ends the connections to the nodes.
func (all Servers) Close() {
	for _, s := range all {
		if s.close != nil {
			s.close()
		}
	}
}

func (all Servers) named(names []string) Servers {
	return slices.DeleteFunc(slices.Clone(all), func(s server) bool { return !slices.Contains(names, s.name) })
}

// each calls all servers at the same time.
func each[T any](ctx context.Context, all Servers, timeout time.Duration, call func(context.Context, int) T) []T {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	results := make([]T, len(all))
	var calls sync.WaitGroup
	for i := range all {
		calls.Go(func() { results[i] = call(ctx, i) })
	}
	calls.Wait()
	return results
}

func (s server) failed(err error) *netplan.Survey {
	return &netplan.Survey{Name: s.name, Fault: rpcerr.TextOf(err).String()}
}

// Survey returns what each server has. With detect, the servers first wait for their switches.
func (all Servers) Survey(ctx context.Context, timeout time.Duration, detect bool) []*netplan.Survey {
	if detect {
		timeout += network.DetectTime
	}
	return each(ctx, all, timeout, func(ctx context.Context, i int) *netplan.Survey {
		res, err := all[i].NetworkSurvey(ctx, connect.NewRequest(&apipb.NetworkSurveyRequest{Detect: detect}))
		if err != nil {
			return all[i].failed(err)
		}
		return res.Msg
	})
}

// probe connects to all servers first, so that they send their frames at the same time.
func (all Servers) probe(ctx context.Context, p *netplan.Proof) []*netplan.Report {
	surveys := all.Survey(ctx, fullSurvey, false)
	return each(ctx, all, roundTimeout, func(ctx context.Context, i int) *netplan.Report {
		if surveys[i].Fault != "" {
			return &netplan.Report{Server: surveys[i]}
		}
		res, err := all[i].NetworkProbe(ctx, connect.NewRequest(p))
		if err == nil && res.Msg.Server == nil {
			err = errors.New("its report is empty")
		}
		if err != nil {
			return &netplan.Report{Server: all[i].failed(err)}
		}
		return res.Msg
	})
}

func (all Servers) act(ctx context.Context, r *apipb.NetworkTrialRequest) error {
	return errors.Join(each(ctx, all, actionTimeout, func(ctx context.Context, i int) error {
		_, err := all[i].NetworkTrial(ctx, connect.NewRequest(r))
		// A change may lose its own response. The tests then say what is wrong.
		if err == nil || r.Action == "try" && !connect.IsWireError(err) && !all[i].isLocal() {
			return nil
		}
		return catalog.WithCause.Err(all[i].name, rpcerr.TextOf(err).Err())
	})...)
}

func (s server) isLocal() bool {
	_, is := s.service.(*Local)
	return is
}

// actRemoteFirst changes this server last, while it still reaches the others.
func (all Servers) actRemoteFirst(ctx context.Context, r *apipb.NetworkTrialRequest) error {
	if len(all) == 0 || !all[0].isLocal() {
		return all.act(ctx, r)
	}
	err := all[1:].act(ctx, r)
	if err == nil || r.Action == "undo" {
		err = errors.Join(err, all[:1].act(ctx, r))
	}
	return err
}

// Try implements netplan.Host.
func (all Servers) Try(ctx context.Context, trial string, plan *netplan.Plan, limit time.Duration) error {
	return all.actRemoteFirst(ctx, &apipb.NetworkTrialRequest{Action: "try", Trial: trial, Plan: plan, LimitMs: limit.Milliseconds()})
}

// Keep implements netplan.Host.
func (all Servers) Keep(ctx context.Context, trial string) error {
	return all.actRemoteFirst(ctx, &apipb.NetworkTrialRequest{Action: "keep", Trial: trial})
}

// Undo implements netplan.Host.
func (all Servers) Undo(ctx context.Context, trial string) error {
	return all.actRemoteFirst(ctx, &apipb.NetworkTrialRequest{Action: "undo", Trial: trial})
}

// Release leaves the networks of a plan to the administrator. It changes nothing unless all of the plan's servers respond.
func (all Servers) Release(ctx context.Context, plan *netplan.Plan) error {
	all = slices.DeleteFunc(slices.Clone(all), func(s server) bool { return netplan.Named(plan.Servers, s.name) == nil })
	for _, s := range all.Survey(ctx, fullSurvey, false) {
		if s.Fault != "" {
			return catalog.WithCause.Err(s.Name, errors.New(s.Fault))
		}
	}
	return all.act(ctx, &apipb.NetworkTrialRequest{Action: "release"})
}
