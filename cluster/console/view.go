package console

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
)

// ownButtons holds the labels of wizard links on the page of the node that they act on.
var ownButtons = map[string]phrase{
	"drain": say("Drain this node"), "resume": say("Resume this node"),
}

// offer adds links to the wizards that the user may use. Without quorum nothing can be changed.
func (a viewRequest) offer(names ...string) {
	if a.Status.Stale {
		return
	}
	for _, name := range names {
		do, _, hasSubject := strings.Cut(name, "&")
		if z := wizards()[do]; z.may(a.User) {
			says := a.T(z.title)
			if own, is := ownButtons[do]; is && hasSubject {
				says = own.in(a.Lang)
			}
			a.Health.Forms = append(a.Health.Forms, form{"/wizard?do=" + name, says})
		}
	}
}

// signOf returns the status icon for a state, or "" for a normal state.
func signOf(state string) string {
	switch state {
	case "starting", "stopping", "saving", "draining", "joining", "pending", "closing", "cancelling", "first-copy", "leaving":
		return "busy"
	case "unmonitored", "quarantined", "drained", "redirected", "path-lost", "maintenance", "silent", "partitioned", "removing",
		"late", "missed", "unreached":
		return "risk"
	case "down", "fencing", "failed", "paused", "lost", "unavailable", "fenced", "conflict":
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

func isMachine(g *apipb.GroupInfo) bool { return g.Type == cluster.TypeVM }

func isOff(g *apipb.GroupInfo) bool { return g.State == "offline" || g.State == "saved" }

func nodeNamed(s *apipb.StatusResponse, name string) *apipb.NodeInfo {
	for _, n := range s.Nodes {
		if strings.EqualFold(n.Name, name) {
			return n
		}
	}
	return nil
}

// upNodesExcept returns the nodes that are up, except one.
func upNodesExcept(s *apipb.StatusResponse, except string) (out []string) {
	for _, n := range s.Nodes {
		if n.State == "up" && n.Name != except {
			out = append(out, n.Name)
		}
	}
	return out
}

// why explains where a VM or group can run. It returns nil without quorum.
func (a viewRequest) why(name string) (*apipb.ExplainResponse, error) {
	if a.Status.Stale {
		return nil, nil
	}
	res, err := a.api.Explain(a.ctx, connect.NewRequest(&apipb.ExplainRequest{Group: name}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
