package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/signin"
	"quorate/cluster/internal/signin/credential"
	"quorate/internal/rpcerr"
)

// OwnAccount implements the service.
func (a accountService) OwnAccount(
	ctx context.Context, _ *connect.Request[apipb.OwnAccountRequest],
) (*connect.Response[apipb.OwnAccountResponse], error) {
	m, err := a.h.member()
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
func (a accountService) changeOwnAccount(ctx context.Context, password string, complete func(*pb.AccountSet) error) error {
	m, err := a.currentMember(ctx)
	if err != nil {
		return err
	}
	caller := access.CallerOf(ctx)
	m.DB.View(func(s *pb.State) {
		if account := s.Accounts[caller.User]; account == nil {
			err = rpcerr.Refusedf("%s has no password: an administrator adds users with one", caller.User)
		} else if account.Directory != "" {
			err = rpcerr.Refusedf("the password and the second factor of %s are managed in the directory %s", caller.User, account.Directory)
		}
	})
	if err != nil {
		return err
	}
	account, err := a.h.SignIn.ConfirmPassword(ctx, m, caller.User, password)
	if errors.Is(err, signin.ErrWrong) {
		return rpcerr.Refusedf("the current password is wrong")
	} else if err != nil {
		return signInError(err)
	}
	set := &pb.AccountSet{Name: account.Name, IfStamp: account.Stamp}
	if caller.Certificate != nil {
		hash := sha256.Sum256(caller.Certificate.Raw)
		set.KeepCertificate = hash[:]
	}
	if err := complete(set); err != nil {
		return err
	}
	_, err = m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSet{AccountSet: set}})
	return err
}

// OwnPasswordSet implements the service.
func (a accountService) OwnPasswordSet(
	ctx context.Context, r *connect.Request[apipb.OwnPasswordSetRequest],
) (*connect.Response[apipb.OwnPasswordSetResponse], error) {
	if err := a.changeOwnAccount(ctx, r.Msg.Password, func(set *pb.AccountSet) (err error) {
		set.PasswordHash, err = a.hashNewPassword(ctx, set.Name, r.Msg.NewPassword)
		return err
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.OwnPasswordSetResponse{}), nil
}

// OwnSecondFactorSet implements the service.
func (a accountService) OwnSecondFactorSet(
	ctx context.Context, r *connect.Request[apipb.OwnSecondFactorSetRequest],
) (*connect.Response[apipb.OwnSecondFactorSetResponse], error) {
	res := &apipb.OwnSecondFactorSetResponse{}
	if err := a.changeOwnAccount(ctx, r.Msg.Password, func(set *pb.AccountSet) error {
		if set.RemoveSecondFactor = r.Msg.Key == ""; set.RemoveSecondFactor {
			return nil
		}
		if !credential.ValidKey(r.Msg.Key) {
			return rpcerr.Invalidf("the key must be 20 random bytes in base32")
		}
		set.SecondFactor = &pb.SecondFactor{Key: r.Msg.Key, UsedStep: credential.StepOfCode(r.Msg.Key, r.Msg.Code, time.Now())}
		if set.SecondFactor.UsedStep == 0 {
			return rpcerr.Invalidf("the code is wrong: enter the current one, and check the clock of the phone")
		}
		res.RecoveryCodes, set.SecondFactor.RecoveryCodes = credential.NewRecoveryCodes()
		return nil
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}
