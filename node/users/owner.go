package users

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"maps"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/users/signin"
)

// confirmationLife is the time within which the calls of one command must begin. A drain may come before the call that needs root.
const confirmationLife = time.Hour

// confirmations has the tokens that this node has given to owners. Each has cost a code, which bounds their number.
type confirmations struct {
	mu  sync.Mutex
	all map[[sha256.Size]byte]time.Time // when each expires
}

// confirmationKey binds a token to the client certificate, so that it is useless without the access file.
func confirmationKey(caller access.Caller, token string) [sha256.Size]byte {
	return sha256.Sum256(append([]byte(token), caller.Certificate.Raw...))
}

func (c *confirmations) issue(caller access.Caller) (token string, until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.all == nil {
		c.all = map[[sha256.Size]byte]time.Time{}
	}
	maps.DeleteFunc(c.all, func(_ [sha256.Size]byte, until time.Time) bool { return now.After(until) })
	token, until = rand.Text(), now.Add(confirmationLife)
	c.all[confirmationKey(caller, token)] = until
	return token, until
}

// raise returns the caller as root if a request has a valid token.
func (c *confirmations) raise(caller access.Caller, r *http.Request) (access.Caller, error) {
	token := r.Header.Get(rpcerr.ConfirmationHeader)
	if token == "" {
		return caller, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !caller.Owner || time.Now().After(c.all[confirmationKey(caller, token)]) {
		return caller, connect.NewError(connect.CodePermissionDenied, catalog.ConfirmationEnded.Err())
	}
	return caller.AsRoot(), nil
}

// OwnerConfirm implements the service.
func (h *Handlers) OwnerConfirm(
	ctx context.Context, r *connect.Request[apipb.OwnerConfirmRequest],
) (*connect.Response[apipb.OwnerConfirmResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	caller := access.CallerOf(ctx)
	if !caller.Owner {
		return nil, connect.NewError(connect.CodePermissionDenied, catalog.NotAnOwner.Err(caller.User))
	}
	err = h.signIn.ConfirmOwner(ctx, m, caller.User, r.Msg.Password, r.Msg.Code)
	if errors.Is(err, signin.ErrWrong) {
		return nil, rpcerr.Refused(catalog.CurrentPasswordWrong.Err())
	} else if err != nil {
		return nil, signInError(err)
	}
	res := &apipb.OwnerConfirmResponse{}
	if caller.Certificate != nil { // the console needs no token: it raises the one job that the user has confirmed
		token, until := h.confirmations.issue(caller)
		res.Token, res.UntilMs = token, until.UnixMilli()
	}
	return connect.NewResponse(res), nil
}
