package signin

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	"quorate/cluster/access/credential"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/localdb"
)

// finish checks the second factor of a user whose first one was right, and records the sign-in.
func (t *trial) finish(ctx context.Context, current bool) (Result, error) {
	a := t.account
	res := Result{User: a.Name, Stamp: a.Stamp}
	record := &pb.AccountSignIn{Account: &pb.Account{Name: a.Name, Stamp: a.Stamp, Places: t.placeHashes()}}
	var hasRole, needsFactor bool
	t.m.DB.View(func(s *pb.State) {
		grants := cluster.AccountGrants(s, a)
		hasRole = len(grants) > 0
		needsFactor = cluster.NeedsSecondFactor(s, grants)
	})
	switch {
	case !current && a.Directory != "":
		return Result{}, ErrNoQuorum
	case a.SecondFactor != nil && strings.TrimSpace(t.Code) == "":
		res.NeedsCode = true
		return res, nil
	case a.SecondFactor != nil:
		if err := t.checkCode(ctx, record); err != nil {
			return Result{}, err
		}
	case needsFactor && !current:
		res.Provisional = true
	case needsFactor && t.NewKey == "":
		res.NeedsEnrolment = true
		return res, nil
	case needsFactor:
		return t.enrol(ctx, record)
	}
	if !hasRole {
		return Result{}, ErrNoRole
	}
	if err := t.recordSignIn(ctx, record, current); err != nil {
		return Result{}, err
	}
	t.service.wrongCodes.forget(a.Name)
	return res, nil
}

// checkCode checks the code of the account's second factor, and puts it into the record of the sign-in. A recovery code also
// works while the factor is locked, since it cannot be guessed.
func (t *trial) checkCode(ctx context.Context, record *pb.AccountSignIn) error {
	a := t.account
	hash := credential.HashRecoveryCode(t.Code)
	step := credential.StepOfCode(a.SecondFactor.Key, t.Code, time.Now())
	switch {
	case slices.ContainsFunc(a.SecondFactor.RecoveryCodes, func(unused []byte) bool { return bytes.Equal(unused, hash) }):
		record.RecoveryCode = hash
	case a.WrongCodes+t.service.wrongCodes.of(a) >= cluster.MaxWrongCodes:
		return ErrLocked
	case step > max(a.SecondFactor.UsedStep, t.service.usedStep(a.Name)):
		record.TotpStep = step
	default:
		t.service.wrongCodes.add(a.Name, a.Stamp, 1)
		t.service.Record(ctx)
		return ErrWrongCode
	}
	return nil
}

// NewSecondFactor returns a second factor and its recovery codes, if code is the current one of key.
func NewSecondFactor(key, code string) (factor *pb.SecondFactor, recoveryCodes []string, err error) {
	if !credential.ValidKey(key) {
		return nil, nil, catalog.SecondFactorKeyInvalid.Err()
	}
	factor = &pb.SecondFactor{Key: key, UsedStep: credential.StepOfCode(key, code, time.Now())}
	if factor.UsedStep == 0 {
		return nil, nil, ErrWrongNewCode
	}
	recoveryCodes, factor.RecoveryCodes = credential.NewRecoveryCodes()
	return factor, recoveryCodes, nil
}

// enrol gives the account the second factor that its role needs.
func (t *trial) enrol(ctx context.Context, record *pb.AccountSignIn) (Result, error) {
	a := t.account
	factor, recoveryCodes, err := NewSecondFactor(t.NewKey, t.Code)
	if err != nil {
		return Result{}, err
	}
	// The sign-in is recorded first, so that no failure comes between the new factor and the display of its recovery codes.
	if err := t.recordSignIn(ctx, record, true); err != nil {
		return Result{}, err
	}
	set := &pb.AccountSet{Name: a.Name, IfStamp: a.Stamp, SecondFactor: factor}
	if _, err := t.m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSet{AccountSet: set}}); err != nil {
		return Result{}, err
	}
	return Result{User: a.Name, Stamp: cluster.NextStamp(a.Stamp), RecoveryCodes: recoveryCodes}, nil
}

// recordSignIn uses up the code of a sign-in.
func (t *trial) recordSignIn(ctx context.Context, record *pb.AccountSignIn, current bool) error {
	name := record.Account.Name
	if current {
		_, err := t.m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: record}})
		refused, isRefusal := errors.AsType[*localdb.RefusedError](err)
		switch {
		case err == nil:
			return nil
		case isRefusal && refused.Code == pb.Code_CODE_REFUSED: // another node has accepted the code meanwhile
			return ErrWrongCode
		case isRefusal:
			return ErrWrong
		case ctx.Err() != nil:
			return ctx.Err()
		}
	}
	// The database cannot record that the code was used. A TOTP code expires by itself, so it is enough that
	// the reachable nodes remember it. A recovery code does not.
	if record.RecoveryCode != nil {
		return ErrNoQuorum
	}
	if record.TotpStep != 0 {
		if !t.service.useStep(name, record.TotpStep) {
			return ErrWrongCode
		}
		t.service.outbox.addStep(name, record.TotpStep)
	}
	return nil
}

func (s *Service) usedStep(user string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usedSteps[user]
}

// useStep remembers the step of a user's TOTP code. It returns false if that or a later one was used.
func (s *Service) useStep(user string, step uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if step <= s.usedSteps[user] {
		return false
	}
	s.usedSteps[user] = step
	return true
}
