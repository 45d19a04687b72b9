package users

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/node/users/signin"
)

// OwnAccount implements the service.
func (h *Handlers) OwnAccount(
	ctx context.Context, _ *connect.Request[apipb.OwnAccountRequest],
) (*connect.Response[apipb.OwnAccountResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.OwnAccountResponse{Fingerprint: m.ID.IssuerFingerprint()}
	m.DB.View(func(s *pb.State) {
		res.Account = accountInfo(s, s.Accounts[access.CallerOf(ctx).User])
		if s.UserDirectories[res.Account.GetDirectory()].GetOidc() != nil {
			res.Fingerprint = "" // such a user has no password for `clusterctl login`
		}
	})
	return connect.NewResponse(res), nil
}

// changeOwnAccount checks the caller's password, has complete fill in the change, and executes it.
func (h *Handlers) changeOwnAccount(
	ctx context.Context, password string, complete func(*member.Member, *pb.Account, *pb.AccountSet) error,
) error {
	m, err := h.currentMember(ctx)
	if err != nil {
		return err
	}
	caller := access.CallerOf(ctx)
	m.DB.View(func(s *pb.State) {
		if account := s.Accounts[caller.User]; account == nil {
			err = rpcerr.Refused(catalog.UserWithoutPassword.Err(caller.User))
		} else if s.UserDirectories[account.Directory].GetOidc() != nil {
			err = rpcerr.Refused(catalog.UserOfProvider.Err(caller.User, account.Directory))
		}
	})
	if err != nil {
		return err
	}
	account, err := h.signIn.ConfirmPassword(ctx, m, caller.User, password)
	if errors.Is(err, signin.ErrWrong) {
		return rpcerr.Refused(catalog.CurrentPasswordWrong.Err())
	} else if err != nil {
		return signInError(err)
	}
	set := &pb.AccountSet{Name: account.Name, IfStamp: account.Stamp}
	if caller.Certificate != nil {
		hash := sha256.Sum256(caller.Certificate.Raw)
		set.KeepCertificate = hash[:]
	}
	if err := complete(m, account, set); err != nil {
		return err
	}
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSet{AccountSet: set}})
	return err
}

// OwnPasswordSet implements the service.
func (h *Handlers) OwnPasswordSet(
	ctx context.Context, r *connect.Request[apipb.OwnPasswordSetRequest],
) (*connect.Response[apipb.OwnPasswordSetResponse], error) {
	if err := h.changeOwnAccount(ctx, r.Msg.Password, func(_ *member.Member, account *pb.Account, set *pb.AccountSet) (err error) {
		if account.Directory != "" {
			return rpcerr.Refused(catalog.PasswordInDirectory.Err(account.Name, account.Directory))
		}
		set.PasswordHash, err = h.hashNewPassword(ctx, set.Name, r.Msg.NewPassword)
		return err
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.OwnPasswordSetResponse{}), nil
}

// OwnSecondFactorSet implements the service.
func (h *Handlers) OwnSecondFactorSet(
	ctx context.Context, r *connect.Request[apipb.OwnSecondFactorSetRequest],
) (*connect.Response[apipb.OwnSecondFactorSetResponse], error) {
	res := &apipb.OwnSecondFactorSetResponse{}
	if err := h.changeOwnAccount(ctx, r.Msg.Password, func(m *member.Member, account *pb.Account, set *pb.AccountSet) (err error) {
		set.RemoveSecondFactor = r.Msg.Key == ""
		m.DB.View(func(s *pb.State) { err = checkSecondFactorChange(s, account, set.RemoveSecondFactor) })
		if err != nil {
			return err
		}
		if !set.RemoveSecondFactor {
			if set.SecondFactor, res.RecoveryCodes, err = signin.NewSecondFactor(r.Msg.Key, r.Msg.Code); err != nil {
				return rpcerr.Invalid(err)
			}
		}
		return h.confirmSecondFactor(ctx, m, account, r.Msg.CurrentCode)
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

func checkSecondFactorChange(s *pb.State, account *pb.Account, removes bool) error {
	if removes && cluster.NeedsSecondFactor(s, cluster.AccountGrants(s, account)) {
		return rpcerr.Refused(catalog.SecondFactorRequired.Err())
	}
	return nil
}

// confirmSecondFactor checks a code of the second factor that an account has, if it has one.
func (h *Handlers) confirmSecondFactor(ctx context.Context, m *member.Member, account *pb.Account, code string) error {
	if account.SecondFactor == nil {
		return nil
	}
	if strings.TrimSpace(code) == "" {
		return rpcerr.Refused(catalog.SecondFactorNeedsCode.Err())
	}
	return signInError(h.signIn.ConfirmCode(ctx, m, account, code))
}
