package signin

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/signin/credential"
	"quorate/cluster/replica"
)

func (t *trial) checkLocalPassword(ctx context.Context) error {
	matches := false
	if !t.gates().hashing.Do(ctx, func() { matches = credential.PasswordMatches(t.local.GetPasswordHash(), t.Password) }) {
		return ErrBusy
	}
	if !matches || t.local.Disabled {
		return ErrWrong
	}
	return nil
}

// finishLocal checks the second factor of a local user whose password was right, and records the sign-in.
func (t *trial) finishLocal(ctx context.Context, current bool) (Result, error) {
	a := t.local
	res := Result{User: a.Name, Stamp: a.Stamp}
	record := &pb.AccountSignIn{Account: &pb.Account{Name: a.Name, Stamp: a.Stamp, Places: t.placeHashes()}}
	if factor := a.SecondFactor; factor != nil {
		if strings.TrimSpace(t.Code) == "" {
			res.NeedsCode = true
			return res, nil
		}
		hash := credential.HashRecoveryCode(t.Code)
		step := credential.StepOfCode(factor.Key, t.Code, time.Now())
		switch {
		case slices.ContainsFunc(factor.RecoveryCodes, func(unused []byte) bool { return bytes.Equal(unused, hash) }):
			record.RecoveryCode = hash
		case step > max(factor.UsedStep, t.service.usedStep(a.Name)):
			record.TotpStep = step
		default:
			return Result{}, ErrWrongCode
		}
	}
	if len(a.Grants) == 0 {
		return Result{}, ErrNoRole
	}
	if current {
		_, err := t.m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccountSignIn{AccountSignIn: record}})
		refused, isRefusal := errors.AsType[*replica.RefusedError](err)
		switch {
		case err == nil:
			return res, nil
		case isRefusal && refused.Code == pb.Code_CODE_REFUSED: // another node has accepted the code meanwhile
			return Result{}, ErrWrongCode
		case isRefusal:
			return Result{}, ErrWrong
		case ctx.Err() != nil:
			return Result{}, ctx.Err()
		}
	}
	// The database cannot record that the code was used. A TOTP code expires by itself, so it is enough that
	// the reachable nodes remember it. A recovery code does not.
	if record.RecoveryCode != nil {
		return Result{}, ErrNoQuorum
	}
	if record.TotpStep != 0 {
		if !t.service.useStep(a.Name, record.TotpStep) {
			return Result{}, ErrWrongCode
		}
		t.service.outbox.addStep(a.Name, record.TotpStep)
	}
	return res, nil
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
