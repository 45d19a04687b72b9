package sites

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/link/sitelink"
	"quorate/node/link/sitelink/sitepb"
	"quorate/node/member"
)

// lineLife is how long an enrolment line can be used.
const lineLife = time.Hour

// ownSide returns the addresses at which a peer reaches this cluster, and the volume for its replicas. The
// defaults are the addresses of all nodes on client networks, and the only volume.
func ownSide(m *member.Member, asked []string, volume string) (addresses []string, _ string, err error) {
	if addresses, err = sitelink.Addresses(asked); err != nil {
		return nil, "", invalid(err)
	}
	m.DB.View(func(s *pb.State) {
		if volume == "" && len(s.Volumes) > 1 {
			err = invalid(catalog.ReplicaVolumeAmbiguous.Err())
			return
		}
		volume, err = member.VolumeFor(s, volume)
		if len(asked) == 0 {
			addresses = clientAddresses(s)
		}
	})
	return addresses[:min(len(addresses), sitelink.MaxAddresses)], volume, err
}

func clientAddresses(s *pb.State) (out []string) {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		forClients := slices.DeleteFunc(slices.Clone(n.Addresses), func(a *pb.NodeAddress) bool {
			return s.Networks[a.Network].GetRole() != pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT
		})
		if len(forClients) > 0 {
			n = &pb.Node{Addresses: forClients, ApiPort: n.ApiPort}
		}
		out = append(out, cluster.Endpoints(s, n, n.ApiPort)...)
	}
	return out
}

// PeerEnroll implements the service.
func (h *Sites) PeerEnroll(
	ctx context.Context, r *connect.Request[apipb.PeerEnrollRequest],
) (*connect.Response[apipb.PeerEnrollResponse], error) {
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	line, p := sitelink.Line{ID: "q" + strings.ToLower(rand.Text()), Secret: make([]byte, sitelink.SecretSize)},
		&pb.Peer{OwnKey: sitelink.NewKey()}
	if line.Addresses, p.Volume, err = ownSide(m, r.Msg.Addresses, r.Msg.Volume); err != nil {
		return nil, err
	}
	_, _ = rand.Read(line.Secret) // never fails
	p.Id, line.Key = line.ID, sitelink.Public(p.OwnKey)
	secret := sha256.Sum256(line.Secret)
	invitation := &pb.Invitation{Peer: p, Secret: secret[:], UntilMs: time.Now().Add(lineLife).UnixMilli()}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PeerInvite{PeerInvite: &pb.PeerInvite{Invitation: invitation}}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.PeerEnrollResponse{Line: line.String(), UntilMs: invitation.UntilMs}), nil
}

// PeerAdd implements the service.
func (h *Sites) PeerAdd(ctx context.Context, r *connect.Request[apipb.PeerAddRequest]) (*connect.Response[apipb.PeerInfo], error) {
	line, err := sitelink.ParseLine(r.Msg.Line)
	if err != nil {
		return nil, invalid(err)
	}
	m, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	p := &pb.Peer{Name: "the other cluster", Id: line.ID, OwnKey: sitelink.NewKey(), Key: line.Key, Addresses: line.Addresses}
	join := &sitepb.Join{Secret: line.Secret}
	if join.Addresses, p.Volume, err = ownSide(m, r.Msg.Addresses, r.Msg.Volume); err != nil {
		return nil, err
	}
	m.DB.View(func(s *pb.State) { join.Name = s.Cluster.Name })
	asking, cancel := context.WithTimeout(ctx, 2*askTimeout)
	defer cancel()
	a, err := sitelink.Ask(asking, p, &sitepb.Request{Subject: &sitepb.Request_Join{Join: join}})
	if refusal := new(sitelink.Refusal); errors.As(err, &refusal) {
		return nil, rpcerr.Refused(err)
	} else if err != nil {
		return nil, rpcerr.Refused(catalog.EnrolmentFailed.Err(err, message.ListOf(p.Addresses, " or ")))
	}
	p.Name = a.Name
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PeerAdd{PeerAdd: &pb.PeerAdd{Peer: p}}}); err != nil {
		return nil, err
	}
	return peerInfo(m, p.Name), nil
}

func peerInfo(m *member.Member, name string) *connect.Response[apipb.PeerInfo] {
	info := &apipb.PeerInfo{Name: name}
	m.DB.View(func(s *pb.State) {
		if p := s.Peers[name]; p != nil {
			info = answer.Peer(s, p)
		}
	})
	return connect.NewResponse(info)
}

// PeerSet implements the service.
func (h *Sites) PeerSet(ctx context.Context, r *connect.Request[apipb.PeerSetRequest]) (*connect.Response[apipb.PeerInfo], error) {
	addresses, err := sitelink.Addresses(r.Msg.Addresses)
	if err != nil {
		return nil, invalid(err)
	}
	return h.changePeer(ctx, r.Msg.Name,
		&pb.Command{Kind: &pb.Command_PeerSet{PeerSet: &pb.PeerSet{Name: r.Msg.Name, Addresses: addresses, Bandwidth: r.Msg.Bandwidth}}})
}

// PeerRemove implements the service.
func (h *Sites) PeerRemove(ctx context.Context, r *connect.Request[apipb.PeerRequest]) (*connect.Response[apipb.PeerInfo], error) {
	return h.changePeer(ctx, r.Msg.Name, &pb.Command{Kind: &pb.Command_PeerRemove{PeerRemove: &pb.PeerRemove{Name: r.Msg.Name}}})
}

// PeerConfirm implements the service.
func (h *Sites) PeerConfirm(ctx context.Context, r *connect.Request[apipb.PeerRequest]) (*connect.Response[apipb.PeerInfo], error) {
	return h.changePeer(ctx, r.Msg.Name, &pb.Command{Kind: &pb.Command_PeerHeard{PeerHeard: &pb.PeerHeard{Peer: r.Msg.Name, ByPerson: true}}})
}

func (h *Sites) changePeer(ctx context.Context, name string, cmd *pb.Command) (*connect.Response[apipb.PeerInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, cmd); err != nil {
		return nil, err
	}
	return peerInfo(m, name), nil
}
