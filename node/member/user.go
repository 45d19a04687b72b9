package member

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// AddUser issues a certificate (PEM) for a user from a signing request (PKCS #10, DER), and records it in the
// database.
func (m *Member) AddUser(ctx context.Context, csr []byte, user string, role pb.UserRole) ([]byte, error) {
	return m.AddCertificate(ctx, csr, &pb.Administrator{User: user, Role: role})
}

// AddCertificate is like AddUser for a user who may have roles by tag, or an account.
func (m *Member) AddCertificate(ctx context.Context, csr []byte, user *pb.Administrator) ([]byte, error) {
	role := user.Role
	if len(user.Grants) > 0 {
		role = pb.UserRole_USER_ROLE_NONE // it needs the same database format
	}
	var err error
	m.DB.View(func(s *pb.State) { err = cluster.CanHaveRole(s, role) })
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return m.certifyUser(ctx, csr, &pb.AdministratorAdd{Administrator: user})
}

// RenewUser is like AddUser for a user who already has a certificate. The user's role is kept.
func (m *Member) RenewUser(ctx context.Context, csr []byte, user string, has *x509.Certificate) ([]byte, error) {
	hash := sha256.Sum256(has.Raw)
	return m.certifyUser(ctx, csr, &pb.AdministratorAdd{Administrator: &pb.Administrator{User: user}, Renews: hash[:]})
}

func (m *Member) certifyUser(ctx context.Context, csr []byte, add *pb.AdministratorAdd) ([]byte, error) {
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
