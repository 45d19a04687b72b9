package signin

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
)

// ConfirmOwner checks the password and the second factor of an owner who is signed in, and uses the code up. Like a sign-in it needs no
// quorum, so that an owner can force one.
func (s *Service) ConfirmOwner(ctx context.Context, m *member.Member, user, password, code string) error {
	current := isCurrent(ctx, m)
	account, err := s.ConfirmPassword(ctx, m, user, password)
	if err != nil {
		return err
	}
	if account.SecondFactor == nil {
		return catalog.OwnerWithoutSecondFactor.Err(user)
	}
	t := &trial{Code: code, service: s, m: m, account: account}
	if !t.reserve(sessionLimit(user)) {
		return ErrTooMany
	}
	use := &pb.AccountSignIn{Account: &pb.Account{Name: account.Name, Stamp: account.Stamp}}
	if err = t.checkCode(ctx, use); err == nil {
		err = t.recordSignIn(ctx, use, current)
	}
	t.settle(err)
	return err
}

// AddFirstOwner gives a new cluster the account, with its password and second factor, that was set up before the cluster existed.
func (s *Service) AddFirstOwner(ctx context.Context, owner *pb.Account) (stamp []byte, err error) {
	m, err := s.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	m.DB.View(func(state *pb.State) {
		if added := state.Accounts[owner.Name]; added != nil && added.PasswordHash == owner.PasswordHash { // by an earlier attempt
			stamp = append(stamp, added.Stamp...)
		}
	})
	if stamp != nil {
		return stamp, nil
	}
	account := &pb.Account{
		Name: owner.Name, PasswordHash: owner.PasswordHash, SecondFactor: owner.SecondFactor, Stamp: NewStamp(),
		Grants: []*pb.Grant{{Role: pb.UserRole_USER_ROLE_OWNER}},
	}
	stamp = append(stamp, account.Stamp...)
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountAdd{AccountAdd: &pb.AccountAdd{Account: account, ByRoot: true}}})
	return stamp, err
}
