package users

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/users/signin"
)

// probeTimeout limits the test of a directory by one node. It is longer than the timeouts of a connection, whose errors say more.
const probeTimeout = 12 * time.Second

// DirectoryCheck implements the service.
func (h *Handlers) DirectoryCheck(
	ctx context.Context, r *connect.Request[apipb.DirectoryCheckRequest],
) (*connect.Response[apipb.DirectoryCheckResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	d, err := directoryNamed(m, r.Msg.Directory)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.DirectoryCheckResponse{Results: checkDirectory(ctx, m, d)}), nil
}

// DirectoryProbe implements the service.
func (h *Handlers) DirectoryProbe(
	ctx context.Context, r *connect.Request[apipb.DirectorySetRequest],
) (*connect.Response[apipb.DirectoryCheckResponse], error) {
	in := r.Msg.Directory
	d := &pb.UserDirectory{Ca: r.Msg.GetCa(), Secret: r.Msg.Secret}
	switch {
	case in.GetIssuer() != "":
		d.Oidc = &pb.OidcSettings{Issuer: in.Issuer}
	case len(in.GetServers()) > 0:
		d.Ldap = &pb.LdapSettings{Servers: in.Servers, BindUser: in.BindUser, Base: in.Base, UserAttribute: in.UserAttribute}
	default:
		return nil, rpcerr.Invalid(catalog.DirectoryWithoutServers.Err())
	}
	return connect.NewResponse(&apipb.DirectoryCheckResponse{Results: signin.Probe(ctx, d)}), nil
}

// checkDirectory tests a directory from every node. Users sign in on any of them, and each has its own DNS, routes and CAs.
func checkDirectory(ctx context.Context, m *member.Member, d *pb.UserDirectory) []*apipb.DirectoryCheckResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var nodes []*pb.Node
	m.DB.View(func(s *pb.State) {
		for _, n := range cluster.SortedNodes(s) {
			nodes = append(nodes, &pb.Node{Id: n.Id, Name: n.Name})
		}
	})
	byNode := make([][]*apipb.DirectoryCheckResult, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			results, err := probeFrom(ctx, m, n.Id, d)
			if err != nil {
				results = []*apipb.DirectoryCheckResult{{Problem: "the node does not respond: " + err.Error()}}
			}
			for _, result := range results {
				result.Node = n.Name
			}
			byNode[i] = results
		})
	}
	all.Wait()
	return slices.Concat(byNode...)
}

func probeFrom(ctx context.Context, m *member.Member, node uint64, d *pb.UserDirectory) ([]*apipb.DirectoryCheckResult, error) {
	if node == m.ID.NodeID {
		return signin.Probe(ctx, d), nil
	}
	client, url, err := m.HTTPTo(node)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	request := &apipb.DirectorySetRequest{Directory: directoryInfo(d), Secret: d.Secret, Ca: &d.Ca}
	request.Directory.Groups = nil
	res, err := apipbconnect.NewAccountServiceClient(client, url).DirectoryProbe(ctx, connect.NewRequest(request))
	if err != nil {
		return nil, err
	}
	return res.Msg.Results, nil
}

func problemsOf(results []*apipb.DirectoryCheckResult) (problems []string) {
	for _, r := range results {
		switch {
		case r.Server == "":
			problems = append(problems, fmt.Sprintf("the directory was not tested from %s: %s", r.Node, r.Problem))
		case r.Problem != "":
			problems = append(problems, fmt.Sprintf("%s cannot use %s: %s", r.Node, r.Server, r.Problem))
		}
	}
	return problems
}
