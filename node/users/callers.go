package users

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/member"
	"quorate/node/member/handler"
)

// Certified identifies the caller by the TLS client certificate. The handshake has verified the certificate,
// but its holder may have been removed or revoked since.
func (h *Handlers) Certified(r *http.Request) (access.Caller, error) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return access.Caller{}, nil
	}
	m, err := h.member()
	if err != nil { // the connection predates the end of the membership
		return access.Caller{}, handler.WithErrorCode(err)
	}
	cert := r.TLS.PeerCertificates[0]
	refused := m.ID.Admitted(cert)
	if _, id, err := trust.PeerNode(cert); err == nil {
		if errors.Is(refused, trust.ErrRemoved) {
			return access.Caller{Role: access.FormerNode, Node: id}, nil
		}
		if refused == nil {
			refused = m.DB.Knows(id)
		}
		return access.Caller{Role: access.Node, Node: id}, denied(refused)
	}
	if _, user, err := trust.PeerAdmin(cert); err == nil {
		caller, err := certifiedUser(m, cert, user, refused)
		if err != nil && h.hasCaughtUp(r, m) {
			caller, err = certifiedUser(m, cert, user, m.ID.Admitted(cert))
		}
		if err != nil {
			return caller, err
		}
		return h.confirmations.raise(caller, r)
	}
	return access.Caller{}, nil
}

// hasCaughtUp makes this node's replica current, since another node may just have issued a credential that it lacks.
// Anybody can cause that with a wrong token, and raft drops its peers' messages while its queue is full. So one request at a time does it.
func (h *Handlers) hasCaughtUp(r *http.Request, m *member.Member) bool {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	select {
	case h.catchingUp <- struct{}{}:
		defer func() { <-h.catchingUp }()
		return m.Barrier(ctx) == nil
	case <-ctx.Done():
		return false
	}
}

func denied(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, trust.ErrUnknown) { // the node may just have been added
		return connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewError(connect.CodePermissionDenied, err)
}

// CurrentRights returns a user with the rights that the database gives now.
func CurrentRights(m *member.Member, user access.Caller) (access.Caller, error) {
	if user.Token != "" {
		return tokenCaller(m, func(t *pb.Token) bool { return t.Hash == user.Token })
	}
	if user.Certificate != nil {
		return certifiedUser(m, user.Certificate, user.User, m.ID.Admitted(user.Certificate))
	}
	return RightsByName(m, user.User)
}

// RightsByName is for a user whose credential the web console or another node has checked.
func RightsByName(m *member.Member, user string) (caller access.Caller, err error) {
	if caller, err := tokenCaller(m, func(t *pb.Token) bool { return cluster.TokenPrefix+t.Name == user }); err == nil {
		return caller, nil
	} else if strings.HasPrefix(user, cluster.TokenPrefix) && m.DB.Clone().Accounts[user] == nil {
		return caller, err
	}
	m.DB.View(func(s *pb.State) {
		var credential []byte
		for _, a := range s.GetCluster().GetTrust().GetAdministrators() {
			if a.User == user && a.RevokedMs == 0 {
				credential = a.Certificate
			}
		}
		if account := s.Accounts[user]; account != nil {
			credential = account.Stamp
		}
		caller, err = userOrRoot(s, user, credential)
	})
	return caller, denied(err)
}
