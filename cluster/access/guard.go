package access

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access/accesspb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

// Guard passes a request to services if the access rules allow it, with the caller in the context. It decides
// before the body is read. who identifies the caller; an error from who is sent as the response.
func Guard(services http.Handler, who func(*http.Request) (Caller, error)) http.Handler {
	refusals := connect.NewErrorWriter()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		procedure := Procedure(r.URL.Path)
		allowed, known := callersOf(procedure)
		if !known { // for example an rpc of a later version
			http.NotFound(w, r)
			return
		}
		caller, err := who(r)
		if err == nil && caller.Token != "" {
			caller, err = caller.asTokenFor(procedure)
		}
		if err == nil && !caller.allowedBy(allowed) {
			err = rpcerr.WithCode(connect.NewError(connect.CodePermissionDenied, refusal(r.URL.Path, allowed, caller)))
			if noter, is := services.(refusalNoter); is {
				noter.NoteRefusal(r, caller, err)
			}
		}
		if err != nil {
			_ = refusals.Write(w, r, err)
			return
		}
		if caller.Role == Node {
			caller.For = passedOnFor(r.Header)
			caller.ForUser = r.Header.Get(userHeader) != ""
			caller.Owner = r.Header.Get(ownerHeader) != ""
		}
		if methodOf(procedure).IsStreamingClient() {
			// A port that is open to strangers limits the time for a request, which would end an upload or a screen.
			_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
		}
		services.ServeHTTP(w, r.WithContext(withCaller(r.Context(), caller)))
	})
}

// refusalNoter is a handler of services that wants to know which calls a role did not allow.
type refusalNoter interface {
	NoteRefusal(r *http.Request, caller Caller, refusal error)
}

// LocalRoot identifies every caller as root: use it only for sockets that nobody else can open.
func LocalRoot(*http.Request) (Caller, error) { return Caller{Role: Root}, nil }

func (c Caller) allowedBy(allowed *accesspb.Callers) bool {
	return c.Role.allowedBy(allowed) || allowed.GetByTag() && c.IsUser() &&
		slices.ContainsFunc(c.Grants.All(), func(g Grant) bool { return g.Role.allowedBy(allowed) })
}

// NeedsTagFor reports whether the caller may call a procedure only for the VMs with certain tags, and the role that it needs for them.
func (c Caller) NeedsTagFor(procedure string) (needed Role, byTag bool) {
	allowed, _ := callersOf(procedure)
	if !c.IsUser() || c.Role.allowedBy(allowed) {
		return Stranger, false
	}
	for _, role := range []Role{Reader, Files, Operator} {
		if role.allowedBy(allowed) {
			return role, true
		}
	}
	return Administrator, true
}

func (r Role) allowedBy(allowed *accesspb.Callers) bool {
	switch r {
	case Creator:
		return allowed.GetCreator() || allowed.GetAnyone()
	case Node:
		return allowed.GetNode() || allowed.GetAnyone()
	case FormerNode:
		return allowed.GetFormerNode() || allowed.GetAnyone()
	case Reader:
		return allowed.GetReader() || allowed.GetAnyone()
	case Files:
		return allowed.GetFiles() || allowed.GetReader() || allowed.GetAnyone()
	case Operator:
		return allowed.GetOperator() || allowed.GetReader() || allowed.GetAnyone()
	case Administrator:
		return allowed.GetAdministrator() || allowed.GetOperator() || allowed.GetReader() || allowed.GetAnyone()
	case Root:
		return allowed.GetRoot() || allowed.GetAnyone()
	}
	return allowed.GetAnyone()
}

func refusal(procedure string, allowed *accesspb.Callers, caller Caller) error {
	name := procedure[strings.LastIndex(procedure, "/")+1:]
	if caller.Role == Administrator && caller.Owner && allowed.GetRoot() {
		return catalog.OwnerMustConfirm.Err(name)
	}
	if text := allowed.GetRefusal(); text != "" {
		return errors.New(text)
	}
	if caller.HighestRole().allowedBy(allowed) {
		return catalog.CallNeedsClusterRole.Err(name, caller)
	}
	if caller.IsUser() && Administrator.allowedBy(allowed) {
		needs := []string{"operator", "admin"}
		if allowed.GetFiles() {
			needs[0] = "files"
		} else if !Operator.allowedBy(allowed) {
			needs = []string{"admin"}
		}
		return catalog.CallNeedsRole.Err(name, caller, message.ListOf(needs, " or "))
	}
	var may []string
	for _, role := range []Role{Root, Node, Creator, Administrator} {
		if role.allowedBy(allowed) {
			may = append(may, map[Role]string{
				Root: "root on the node", Node: "the other nodes", Creator: "the client that enrols the node",
				Administrator: "users from other computers",
			}[role])
		}
	}
	return fmt.Errorf("%s is not allowed for %s, only for %s", name, caller, strings.Join(may, ", "))
}
