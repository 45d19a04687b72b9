package users

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// certifiedUser identifies a user by certificate. refused is why the database does not admit the certificate,
// if it does not.
func certifiedUser(m *member.Member, cert *x509.Certificate, user string, refused error) (access.Caller, error) {
	// The handshake accepts expired certificates, so that their users get an error with a remedy.
	if time.Now().After(cert.NotAfter) {
		return access.Caller{},
			connect.NewError(connect.CodePermissionDenied, catalog.CertificateExpired.Err(user, cert.NotAfter.UTC().Format(time.DateOnly)))
	}
	if refused != nil {
		return access.Caller{}, denied(refused)
	}
	var caller access.Caller
	hash := sha256.Sum256(cert.Raw)
	m.DB.View(func(s *pb.State) { caller, refused = callerFor(s, user, hash[:]) })
	caller.Certificate = cert
	return caller, denied(refused)
}

// UserAdd implements the service.
func (h *Handlers) UserAdd(
	ctx context.Context, r *connect.Request[apipb.UserAddRequest],
) (*connect.Response[apipb.ConfigExportResponse], error) {
	typed := r.Msg.Grants
	if r.Msg.Role != "" || len(typed) == 0 {
		typed = append(typed, &apipb.GrantInfo{Role: r.Msg.Role})
	}
	grants, err := readGrants(typed)
	if err != nil {
		return nil, err
	}
	user := &pb.Administrator{User: r.Msg.User}
	if user.Role, user.Grants = splitGrants(grants); user.Role == pb.UserRole_USER_ROLE_NONE && len(user.Grants) == 0 {
		return nil, rpcerr.Invalid(catalog.UserWithoutRole.Err(user.User))
	}
	return h.accessFile(ctx, user)
}

// UserRenew implements the service.
func (h *Handlers) UserRenew(
	ctx context.Context, r *connect.Request[apipb.UserRenewRequest],
) (*connect.Response[apipb.UserRenewResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	by := access.CallerOf(ctx)
	if from := trust.RenewableFrom(by.Certificate); time.Now().Before(from) {
		return nil, rpcerr.Refused(catalog.RenewalTooEarly.Err(by.User, from.UTC().Format(time.DateOnly)))
	}
	cert, err := m.RenewUser(ctx, r.Msg.SigningRequest, by.User, by.Certificate)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.UserRenewResponse{Certificate: cert, Ca: trust.EncodeCertificates(m.ID.Authorities()...)}), nil
}
