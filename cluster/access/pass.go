package access

import (
	"net/http"
	"net/url"
)

// forHeader carries the original requester in requests between nodes. It is escaped like a path segment (RFC
// 3986, section 2.1), because names may be in any script and headers are ASCII. It is trusted only from
// nodes.
const forHeader = "Quorate-Asked-By"

// ownerHeader says that the requester is an owner who has confirmed the act. It is trusted only from nodes.
const ownerHeader = "Quorate-Asked-By-Owner"

// userHeader carries Caller.ForUser. It marks users instead of root, because nodes of earlier versions forward root without a mark.
const userHeader = "Quorate-Asked-By-User"

// PassOn is the HTTP transport between nodes. It adds the original requester to each request.
type PassOn struct {
	*http.Transport
	Node string // the name of this node
}

// RoundTrip implements http.RoundTripper.
func (p PassOn) RoundTrip(r *http.Request) (*http.Response, error) {
	caller := CallerOf(r.Context())
	if by := caller.AskedBy(p.Node); by != "" {
		r = r.Clone(r.Context()) // a RoundTripper must not change the request
		r.Header.Set(forHeader, url.PathEscape(by))
		if caller.IsUser() || caller.ForUser {
			r.Header.Set(userHeader, "yes")
		}
		if caller.Owner && caller.Role != Administrator {
			r.Header.Set(ownerHeader, "yes")
		}
	}
	return p.Transport.RoundTrip(r)
}

func passedOnFor(h http.Header) string {
	by, err := url.PathUnescape(h.Get(forHeader))
	if err != nil {
		return ""
	}
	return by
}
