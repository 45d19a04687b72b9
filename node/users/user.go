package users

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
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
	cert, err := renewUser(ctx, m, r.Msg.SigningRequest, by.User, by.Certificate)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.UserRenewResponse{Certificate: cert, Ca: trust.EncodeCertificates(m.ID.Authorities()...)}), nil
}

// addCertificate issues a certificate (PEM) for a user from a signing request (PKCS #10, DER), and records it in the database.
func addCertificate(ctx context.Context, m *member.Member, csr []byte, user *pb.Administrator) ([]byte, error) {
	role := user.Role
	if len(user.Grants) > 0 {
		role = pb.UserRole_USER_ROLE_NONE // it needs the same database format
	}
	var err error
	m.DB.View(func(s *pb.State) { err = cluster.CanHaveRole(s, role) })
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return certifyUser(ctx, m, csr, &pb.AdministratorAdd{Administrator: user})
}

// renewUser is like addCertificate for a user who already has a certificate. The user's role is kept.
func renewUser(ctx context.Context, m *member.Member, csr []byte, user string, has *x509.Certificate) ([]byte, error) {
	hash := sha256.Sum256(has.Raw)
	return certifyUser(ctx, m, csr, &pb.AdministratorAdd{Administrator: &pb.Administrator{User: user}, Renews: hash[:]})
}

func certifyUser(ctx context.Context, m *member.Member, csr []byte, add *pb.AdministratorAdd) ([]byte, error) {
	if err := m.CertificatesCount(ctx); err != nil {
		return nil, err
	}
	a := add.Administrator
	signed, err := m.Certify(ctx, &apipb.CertifyRequest{SigningRequest: csr, User: a.User})
	if err != nil {
		return nil, err
	}
	if signed.Authority == 0 { // the database does not track valid certificates
		return signed.Certificate, nil
	}
	block, _ := pem.Decode(signed.Certificate)
	if block == nil {
		return nil, catalog.NewCertificateDamaged.Err()
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, err
	}
	hash := sha256.Sum256(cert.Raw)
	a.Certificate = hash[:]
	a.Authority = signed.Authority
	a.UntilMs = cert.NotAfter.UnixMilli()
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_AdministratorAdd{AdministratorAdd: add}})
	return signed.Certificate, err
}
