// Package users identifies the callers of the API, and handles the requests for their accounts, certificates, roles, quotas and sessions.
//
// node/api embeds its handlers, and enforces the rights that this package reads from the database. node/web calls it for the sessions of
// the console. Package signin checks passwords and second factors.
//
// Caveats: a user's rights may change during a call. CurrentRights returns them as they are now.
package users

import (
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/member/handler"
	"quorate/node/users/signin"
)

// Handlers implement the rpcs of apipb for users and their credentials.
type Handlers struct {
	// Console is set before the first request.
	Console Console

	member        handler.Membership
	server        *agent.Server
	enrolment     *peer.Enrolment
	signIn        *signin.Service
	confirmations confirmations
	catchingUp    chan struct{} // see hasCaughtUp
}

// New returns the handlers of a node.
func New(joined handler.Membership, server *agent.Server, enrolment *peer.Enrolment, signIn *signin.Service) *Handlers {
	return &Handlers{member: joined, server: server, enrolment: enrolment, signIn: signIn, catchingUp: make(chan struct{}, 1)}
}
