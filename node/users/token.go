package users

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

const (
	// secretPrefix lets a scanner for secrets recognise a token.
	secretPrefix         = "quorate_"
	defaultTokenLifetime = 365 * 24 * time.Hour
)

// hashOfToken needs no salt or stretching, since a secret has 128 random bits.
func hashOfToken(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

func unauthenticated(err error) error {
	return rpcerr.WithCode(connect.NewError(connect.CodeUnauthenticated, err))
}

// Script returns the user who has sent a request to the console's port, with a token or a certificate. Cookies do not count.
func (h *Handlers) Script(r *http.Request) (access.Caller, error) {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "bearer") {
		caller, err := h.Certified(r)
		if err == nil && !caller.IsUser() && caller.Role != access.Root {
			return access.Caller{}, unauthenticated(catalog.TokenNeeded.Err())
		}
		return caller, err
	}
	m, err := h.member()
	if err != nil {
		return access.Caller{}, err
	}
	hash := hashOfToken(strings.TrimSpace(secret))
	is := func(t *pb.Token) bool { return t.Hash == hash }
	caller, err := tokenCaller(m, is)
	if err != nil && h.hasCaughtUp(r, m) {
		return tokenCaller(m, is)
	}
	return caller, err
}

func tokenCaller(m *member.Member, is func(*pb.Token) bool) (caller access.Caller, err error) {
	refusal := catalog.TokenUnknown.Err()
	m.DB.View(func(s *pb.State) {
		for _, t := range s.Tokens {
			switch until := time.UnixMilli(t.UntilMs); {
			case !is(t):
			case time.Now().After(until):
				refusal = catalog.TokenExpired.Err(t.Name, until.UTC().Format(time.DateOnly))
			default:
				caller = callerWith(cluster.TokenPrefix+t.Name, t.Grants)
				caller.Token, caller.InstallsUpdates, caller.TokenEnds = t.Hash, t.InstallsUpdates, until
			}
		}
	})
	if caller.Token == "" {
		return caller, unauthenticated(refusal)
	}
	return caller, nil
}

func tokenList(m *member.Member) *apipb.TokenListResponse {
	res := &apipb.TokenListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, name := range slices.Sorted(maps.Keys(s.Tokens)) {
			res.Tokens = append(res.Tokens, tokenInfo(s.Tokens[name]))
		}
	})
	return res
}

func tokenInfo(t *pb.Token) *apipb.TokenInfo {
	return &apipb.TokenInfo{
		Name: t.Name, Grants: grantInfos(t.Grants), SinceMs: t.SinceMs, UntilMs: t.UntilMs, By: t.By, InstallsUpdates: t.InstallsUpdates,
	}
}

// TokenAdd implements the service.
func (h *Handlers) TokenAdd(
	ctx context.Context, r *connect.Request[apipb.TokenAddRequest],
) (*connect.Response[apipb.TokenAddResponse], error) {
	return h.member.Respond(func(m *member.Member) (_ *apipb.TokenAddResponse, err error) {
		if r.Msg.InstallsUpdates && !isRoot(ctx) {
			return nil, connect.NewError(connect.CodePermissionDenied, catalog.OwnerMustConfirm.Err("TokenAdd"))
		}
		secret, now := secretPrefix+rand.Text(), time.Now().UnixMilli()
		t := &pb.Token{
			Name: names.Clean(r.Msg.Name), Hash: hashOfToken(secret), InstallsUpdates: r.Msg.InstallsUpdates,
			SinceMs: now, UntilMs: now + cmp.Or(r.Msg.LifetimeMs, defaultTokenLifetime.Milliseconds()),
		}
		if t.Grants, err = readGrants(r.Msg.Grants); err != nil {
			return nil, err
		}
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_TokenSet{TokenSet: &pb.TokenSet{Add: t}}}); err != nil {
			return nil, err
		}
		res := &apipb.TokenAddResponse{Token: tokenInfo(t), Secret: secret}
		res.Token.By = access.CallerOf(ctx).AskedBy(m.ID.NodeName)
		return res, nil
	})
}

// TokenList implements the service.
func (h *Handlers) TokenList(
	ctx context.Context, _ *connect.Request[apipb.TokenListRequest],
) (*connect.Response[apipb.TokenListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.TokenListResponse, error) {
		err := m.Barrier(ctx)
		return tokenList(m), err
	})
}

// TokenRevoke implements the service.
func (h *Handlers) TokenRevoke(
	ctx context.Context, r *connect.Request[apipb.TokenRevokeRequest],
) (*connect.Response[apipb.TokenListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.TokenListResponse, error) {
		revoke := &pb.TokenSet{Revoke: strings.TrimPrefix(names.Clean(r.Msg.Name), cluster.TokenPrefix)}
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_TokenSet{TokenSet: revoke}})
		return tokenList(m), err
	})
}
