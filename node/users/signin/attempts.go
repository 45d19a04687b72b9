package signin

import (
	"cmp"
	"errors"

	"quorate/cluster/api/apipb"
	"quorate/internal/message"
	"quorate/node/observe/record"
)

// The methods of signing in, as the record names them.
const (
	byPassword = "password"
	byProvider = "provider"
)

// recordAttempt adds a finished attempt to the record. It has the name only of a user who exists, because people type their password
// into the wrong field.
func (s *Service) recordAttempt(t *trial, method string, res Result, err error) {
	if s.AddToRecord == nil || err == nil && !res.SignedIn() {
		return
	}
	e := &apipb.RecordEntry{
		Type: record.SignIn, Action: method, User: cmp.Or(res.User, t.knownName()), Via: record.ViaAPI, Address: record.HostOf(t.Address),
		Outcome: record.OK,
	}
	if t.Browser != "" || method == byProvider {
		e.Via = record.ViaConsole
	}
	if e.User != "" {
		e.Objects = []*apipb.ObjectInfo{{Kind: record.KindUser, Name: e.User}}
	}
	if errors.Is(err, ErrProvider) { // the cause is a text of the provider, which may repeat the client's secret
		err = ErrProvider
	}
	if err != nil {
		e.Outcome = record.Refused
		record.SetText(e, message.OfError(err), nil)
	}
	s.AddToRecord(e)
}
