package users

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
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
	"quorate/node/users/signin"
	"quorate/resources"
)

// The kinds of a SessionInfo.
const (
	kindSession   = "session"
	kindDisplay   = "display"
	kindLoginFile = "login"
	kindAddedFile = "file"
)

// minSessionID is the number of digits to which an ID may be shortened.
const minSessionID = 8

// userOfSessions returns the user whose sessions a request is about, as the cluster spells the name.
func (h *Handlers) userOfSessions(ctx context.Context, m *member.Member, typed string) (user string, err error) {
	caller := access.CallerOf(ctx)
	own := caller.AskedBy(h.server.Opt.Name)
	name := names.Clean(typed)
	administers := caller.Role == access.Root || caller.Role == access.Administrator
	if name == "" || !administers && resources.SameLabel(name, own) {
		return own, nil
	}
	if !administers {
		return "", connect.NewError(connect.CodePermissionDenied,
			catalog.SessionsOfOthers.Err())
	}
	var known []string
	m.DB.View(func(s *pb.State) {
		if account := cluster.AccountNamed(s, name); account != nil {
			known = append(known, account.Name)
		}
		for _, certificate := range s.GetCluster().GetTrust().GetAdministrators() {
			known = append(known, certificate.User)
		}
		for _, n := range s.Nodes {
			known = append(known, "root@"+n.Name)
		}
	})
	if slices.Contains(known, name) {
		return name, nil
	}
	if at := slices.IndexFunc(known, func(other string) bool { return resources.SameLabel(other, name) }); at >= 0 {
		return known[at], nil
	}
	return "", rpcerr.NotFound(catalog.NoSuchUser.Err(fmt.Sprintf("%.80q", typed)))
}

// sessionsOf returns the valid sessions and access files of a user.
func sessionsOf(ctx context.Context, m *member.Member, user string) *apipb.SessionListResponse {
	res := &apipb.SessionListResponse{User: user}
	now := time.Now().UnixMilli()
	var inUse [sha256.Size]byte
	if certificate := access.CallerOf(ctx).Certificate; certificate != nil {
		inUse = sha256.Sum256(certificate.Raw)
	}
	m.DB.View(func(s *pb.State) {
		for _, open := range s.Sessions[user].GetOpen() {
			if !isValidSession(s, open, now) {
				continue
			}
			info := &apipb.SessionInfo{
				Id: open.Id, Kind: kindSession, SinceMs: open.SinceMs, UntilMs: open.UntilMs, ActiveMs: open.ActiveMs, Address: open.Address,
				Browser: open.Browser,
			}
			if open.Display {
				info.Kind = kindDisplay
			}
			res.Sessions = append(res.Sessions, info)
		}
		for _, c := range s.GetCluster().GetTrust().GetAdministrators() {
			if c.User != user || c.RevokedMs != 0 || c.UntilMs < now {
				continue
			}
			info := &apipb.SessionInfo{
				Id: hex.EncodeToString(c.Certificate), Kind: kindAddedFile, SinceMs: c.SinceMs, UntilMs: c.UntilMs,
				Current: slices.Equal(c.Certificate, inUse[:]),
			}
			if len(c.AccountStamp) > 0 {
				info.Kind = kindLoginFile
			}
			res.Sessions = append(res.Sessions, info)
		}
	})
	return res
}

func isValidSession(s *pb.State, open *pb.Session, nowMs int64) bool {
	inTime := signin.InTime(time.UnixMilli(open.SinceMs), time.UnixMilli(nowMs))
	if !inTime || open.Gossip != s.GetCluster().GetTrust().GetGossip() || cluster.SessionIsIdle(s, open, nowMs) {
		return false
	}
	if len(open.Credential) == 0 { // root on a node
		return true
	}
	_, err := cluster.GrantsOfUser(s, open.User, open.Credential)
	return err == nil
}

// SessionList implements the service.
func (h *Handlers) SessionList(
	ctx context.Context, r *connect.Request[apipb.SessionListRequest],
) (*connect.Response[apipb.SessionListResponse], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	user, err := h.userOfSessions(ctx, m, r.Msg.User)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(sessionsOf(ctx, m, user)), nil
}

// SessionEnd implements the service. It returns what it has ended.
func (h *Handlers) SessionEnd(
	ctx context.Context, r *connect.Request[apipb.SessionEndRequest],
) (*connect.Response[apipb.SessionListResponse], error) {
	m, err := h.currentMember(ctx)
	if err != nil {
		return nil, err
	}
	user, err := h.userOfSessions(ctx, m, r.Msg.User)
	if err != nil {
		return nil, err
	}
	res := sessionsOf(ctx, m, user)
	if res.Sessions, err = chosenSessions(res, r.Msg); err != nil {
		return nil, err
	}
	end := &pb.AccessEnd{User: user}
	if r.Msg.All { // also those that are not recorded yet
		end.SessionsUntilMs = time.Now().Add(signin.SessionTime).UnixMilli()
	}
	for _, chosen := range res.Sessions {
		if chosen.Kind == kindSession || chosen.Kind == kindDisplay {
			end.Sessions = append(end.Sessions, chosen.Id)
			continue
		}
		if chosen.Kind == kindAddedFile && !isRoot(ctx) && user != access.CallerOf(ctx).User {
			return nil, connect.NewError(connect.CodePermissionDenied,
				catalog.RevocationNeedsRoot.Err())
		}
		hash, err := hex.DecodeString(chosen.Id)
		if err != nil {
			return nil, err
		}
		end.Certificates = append(end.Certificates, hash)
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_AccessEnd{AccessEnd: end}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

// chosenSessions returns those of a user's sessions and access files that a request names.
func chosenSessions(all *apipb.SessionListResponse, r *apipb.SessionEndRequest) ([]*apipb.SessionInfo, error) {
	if !r.All && len(r.Ids) == 0 {
		return nil, rpcerr.Invalid(catalog.NoSessionNamed.Err())
	}
	named := map[*apipb.SessionInfo]bool{}
	for _, typed := range r.Ids {
		id := strings.ToLower(strings.TrimSpace(typed))
		if len(id) < minSessionID {
			return nil, rpcerr.Invalid(catalog.SessionIDTooShort.Err(typed, minSessionID))
		}
		matches := slices.DeleteFunc(slices.Clone(all.Sessions), func(s *apipb.SessionInfo) bool { return !strings.HasPrefix(s.Id, id) })
		if len(matches) == 0 {
			return nil, rpcerr.NotFound(catalog.NoSuchSession.Err(all.User, fmt.Sprintf("%.80q", typed)))
		}
		if len(matches) > 1 {
			return nil, rpcerr.Invalid(catalog.SessionIDAmbiguous.Err(len(matches), typed))
		}
		named[matches[0]] = true
	}
	return slices.DeleteFunc(all.Sessions, func(s *apipb.SessionInfo) bool {
		amongAll := r.All && s.Kind != kindAddedFile && !s.Current
		return !named[s] && !amongAll
	}), nil
}
