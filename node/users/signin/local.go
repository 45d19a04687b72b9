package signin

import (
	"context"

	"quorate/cluster/access/credential"
)

func (t *trial) checkLocalPassword(ctx context.Context) error {
	matches := false
	if !t.gates().hashing.Do(ctx, func() { matches = credential.PasswordMatches(t.account.GetPasswordHash(), t.Password) }) {
		return ErrBusy
	}
	if !matches || t.account.Disabled {
		return ErrWrong
	}
	return nil
}
