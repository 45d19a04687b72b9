package api

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/cluster/trust"
	"quorate/internal/choice"
	"quorate/internal/rpcerr"
)

// callerRoles maps the user roles in the database to access roles. A user with a role from a later version
// gets no access here.
var callerRoles = map[pb.UserRole]access.Role{
	pb.UserRole_USER_ROLE_ADMIN: access.Administrator, pb.UserRole_USER_ROLE_OPERATOR: access.Operator,
	pb.UserRole_USER_ROLE_READER: access.Reader,
}

// certifiedUser identifies a user by certificate. refused is why the database does not admit the certificate,
// if it does not.
func certifiedUser(m *member.Member, cert *x509.Certificate, user string, refused error) (access.Caller, error) {
	// The handshake accepts expired certificates, so that their users get an error with a remedy.
	if time.Now().After(cert.NotAfter) {
		return access.Caller{}, connect.NewError(connect.CodePermissionDenied, fmt.Errorf(
			"the certificate of %s expired on %s: get another with `clusterctl user add` as root on a node",
			user, cert.NotAfter.UTC().Format(time.DateOnly)))
	}
	if refused != nil {
		return access.Caller{}, denied(refused)
	}
	var role pb.UserRole
	hash := sha256.Sum256(cert.Raw)
	m.DB.View(func(s *pb.State) { role, refused = cluster.RoleOfUser(s, user, hash[:]) })
	return access.Caller{Role: callerRoles[role], User: user, Certificate: cert}, denied(refused)
}

// UserAdd implements the service.
func (h *API) UserAdd(
	ctx context.Context, r *connect.Request[apipb.UserAddRequest],
) (*connect.Response[apipb.ConfigExportResponse], error) {
	word, err := choice.Of(r.Msg.Role, cluster.UserRoles)
	if err != nil {
		return nil, rpcerr.Invalidf("the role %w", err)
	}
	return h.accessFile(ctx, r.Msg.User, pb.UserRole(slices.Index(cluster.UserRoles, word)))
}

// UserRenew implements the service.
func (h *API) UserRenew(
	ctx context.Context, r *connect.Request[apipb.UserRenewRequest],
) (*connect.Response[apipb.UserRenewResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	by := access.CallerOf(ctx)
	if from := trust.RenewableFrom(by.Certificate); time.Now().Before(from) {
		return nil, rpcerr.Refusedf("the certificate of %s can be renewed from %s on", by.User, from.UTC().Format(time.DateOnly))
	}
	cert, err := m.RenewUser(ctx, r.Msg.SigningRequest, by.User, by.Certificate)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.UserRenewResponse{Certificate: cert, Ca: trust.EncodeCertificates(m.ID.Authorities()...)}), nil
}
