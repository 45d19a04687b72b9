package peer

import (
	"net/http"

	"quorate/cluster/access"
)

// Caller identifies the sender of a request on an enrolment connection. A sender with a valid token is the
// creator.
func (e *Enrolment) Caller(r *http.Request) (access.Caller, error) {
	token := tokenOf(r.Header)
	if token == "" {
		return access.Caller{}, nil
	}
	return access.Caller{Role: access.Creator}, e.authorised(token)
}
