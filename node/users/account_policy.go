package users

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/users/signin"
)

// minIdleTimeout is four times the interval at which a page reports that its user types.
const minIdleTimeout = 2 * time.Minute

func signInPolicyOf(m *member.Member) *connect.Response[apipb.SignInPolicyInfo] {
	info := &apipb.SignInPolicyInfo{}
	m.DB.View(func(s *pb.State) {
		info.SecondFactor = cluster.UserRoleWord(cluster.SecondFactorFrom(s))
		info.IdleMs = cluster.IdleTimeout(s).Milliseconds()
		for _, name := range slices.Sorted(maps.Keys(s.Accounts)) {
			a := s.Accounts[name]
			hasPassword := s.UserDirectories[a.Directory].GetOidc() == nil
			if hasPassword && !a.Disabled && a.SecondFactor == nil && cluster.NeedsSecondFactor(s, cluster.AccountGrants(s, a)) {
				info.NotEnrolled = append(info.NotEnrolled, name)
			}
		}
	})
	return connect.NewResponse(info)
}

// SignInPolicyShow implements the service.
func (h *Handlers) SignInPolicyShow(
	ctx context.Context, _ *connect.Request[apipb.SignInPolicyShowRequest],
) (*connect.Response[apipb.SignInPolicyInfo], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	return signInPolicyOf(m), nil
}

// SignInPolicySet implements the service.
func (h *Handlers) SignInPolicySet(
	ctx context.Context, r *connect.Request[apipb.SignInPolicySetRequest],
) (*connect.Response[apipb.SignInPolicyInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	policy := &pb.SignInPolicy{IdleMs: r.Msg.IdleMs}
	if ms := policy.GetIdleMs(); ms != 0 && (ms < minIdleTimeout.Milliseconds() || ms > signin.SessionTime.Milliseconds()) {
		return nil, rpcerr.Invalid(catalog.IdleTimeoutRange.Err(fmt.Sprintf("%g", float64(ms)/float64(time.Minute.Milliseconds())),
			fmt.Sprintf("%g", minIdleTimeout.Minutes()), fmt.Sprintf("%g", signin.SessionTime.Hours())))
	}
	if r.Msg.SecondFactor != "" {
		grants, err := readGrants([]*apipb.GrantInfo{{Role: r.Msg.SecondFactor}})
		if err != nil {
			return nil, err
		}
		policy.SecondFactorFrom = &grants[0].Role
	}
	if policy.IdleMs == nil && policy.SecondFactorFrom == nil {
		return nil, rpcerr.Invalid(catalog.SignInPolicyUnchanged.Err())
	}
	set := &pb.SignInPolicySet{Policy: policy}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_SignInPolicySet{SignInPolicySet: set}}); err != nil {
		return nil, err
	}
	return signInPolicyOf(m), nil
}
