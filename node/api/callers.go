package api

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/trust"
)

// Certified identifies the caller by the TLS client certificate. The handshake has verified the certificate,
// but its holder may have been removed or revoked since.
func (h *API) Certified(r *http.Request) (access.Caller, error) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return access.Caller{}, nil
	}
	m, err := h.member()
	if err != nil { // the connection predates the end of the membership
		return access.Caller{}, withErrorCode(err)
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
		if err != nil {
			return caller, err
		}
		return h.confirmations.raise(caller, r)
	}
	return access.Caller{}, nil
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

// askedByNode reports whether another node forwarded the request, which must then not be forwarded again.
func askedByNode(ctx context.Context) bool { return access.CallerOf(ctx).Role == access.Node }
