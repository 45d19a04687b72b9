package console

import (
	"strings"

	"quorate/cluster/api/apipb"
)

// offer adds links to the wizards that the user may use. Without quorum nothing can be changed.
func (a asked) offer(names ...string) {
	if a.Status.Stale {
		return
	}
	for _, name := range names {
		do, _, _ := strings.Cut(name, "&")
		if z := wizards()[do]; z.may(a.User) {
			a.Health.Forms = append(a.Health.Forms, form{"/wizard?do=" + name, a.T(z.title)})
		}
	}
}

// signOf is the sign of a state; empty: it is as it should be.
func signOf(state string) string {
	switch state {
	case "starting", "stopping", "saving", "draining", "joining", "pending", "closing":
		return "busy"
	case "unmonitored", "quarantined", "drained", "redirected", "path-lost", "maintenance", "silent", "partitioned":
		return "risk"
	case "down", "fencing", "failed", "paused", "lost", "unavailable":
		return "bad"
	}
	return ""
}

// Sign is signOf for templates.
func (page) Sign(state string) string { return signOf(state) }

func groupNamed(s *apipb.StatusResponse, name string) *apipb.GroupInfo {
	for _, g := range s.Groups {
		if strings.EqualFold(g.Name, name) {
			return g
		}
	}
	return nil
}
