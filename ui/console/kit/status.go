package kit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
)

// SignOf returns the status icon for a state, or "" for a normal state.
func SignOf(state string) string {
	switch state {
	case "starting", "stopping", "saving", "draining", "joining", "pending", "closing", "cancelling", "first-copy", "leaving", "unconfirmed":
		return "busy"
	case "unmonitored", "quarantined", "drained", "redirected", "path-lost", "maintenance", "silent", "partitioned", "removing",
		"late", "missed", "unreached", "unusable", "acknowledged", "broken", "isolated":
		return "risk"
	case "down", "fencing", "failed", "paused", "lost", "unavailable", "fenced", "conflict", "held":
		return "bad"
	}
	return ""
}

// Sign is SignOf for templates.
func (Page) Sign(state string) string { return SignOf(state) }

// Shape is like Sign, and also has a sign for the states in which something works or is switched off.
func (Page) Shape(state string) string {
	switch state {
	case "up", "online", "direct", "current":
		return "well"
	case "offline", "saved":
		return "off"
	}
	return SignOf(state)
}

// GroupWord returns the state of a VM or a service in the page's language.
func (p Page) GroupWord(g *apipb.GroupInfo) string {
	switch {
	case IsMachine(g) && g.State == "online":
		return p.T("running")
	case IsMachine(g) && g.State == "offline":
		return p.T("powered off")
	}
	return p.Word(g.State)
}

// GroupShape returns the sign that precedes GroupWord.
func (p Page) GroupShape(g *apipb.GroupInfo) string {
	if IsMachine(g) && g.State == "online" {
		return "run"
	}
	return cmp.Or(p.Shape(g.State), "unknown")
}

// GroupNamed returns the VM or service with a name, ignoring case, or nil.
func GroupNamed(s *apipb.StatusResponse, name string) *apipb.GroupInfo {
	for _, g := range s.Groups {
		if strings.EqualFold(g.Name, name) {
			return g
		}
	}
	return nil
}

// IsMachine reports whether a group is a VM.
func IsMachine(g *apipb.GroupInfo) bool { return g.Type == cluster.TypeVM }

// IsOff reports whether a group is stopped or saved.
func IsOff(g *apipb.GroupInfo) bool { return g.State == "offline" || g.State == "saved" }

// NodeNamed returns the node with a name, ignoring case, or nil.
func NodeNamed(s *apipb.StatusResponse, name string) *apipb.NodeInfo {
	for _, n := range s.Nodes {
		if strings.EqualFold(n.Name, name) {
			return n
		}
	}
	return nil
}

// UpNodesExcept returns the nodes that are up, except one.
func UpNodesExcept(s *apipb.StatusResponse, except string) (out []string) {
	for _, n := range s.Nodes {
		if n.State == "up" && n.Name != except {
			out = append(out, n.Name)
		}
	}
	return out
}

// Why explains where a VM or group can run. It returns nil without quorum.
func (a Request) Why(name string) (*apipb.ExplainResponse, error) {
	if a.Status.Stale {
		return nil, nil
	}
	res, err := a.API.Explain(a.Ctx, connect.NewRequest(&apipb.ExplainRequest{Group: name}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// GroupState returns what must not have changed for a button of a group to be valid.
func GroupState(g *apipb.GroupInfo) string {
	return fmt.Sprintf("%s/%d/%s/%s", g.GetOwner(), g.GetEpoch(), g.GetDesired(), g.GetMigratingTo())
}

// NodeState is GroupState for a node.
func NodeState(n *apipb.NodeInfo) string { return fmt.Sprintf("%s/%d", n.GetState(), n.GetEpoch()) }

// VolumeState is GroupState for a volume.
func VolumeState(v *apipb.VolumeInfo) string {
	return fmt.Sprintf("%s/%d", v.GetCoordinator(), v.GetEpoch())
}

// PageOf returns the URL of the page for the named object, or "" if the user can open none.
func (p Page) PageOf(name string) string {
	s := p.Status
	switch g := GroupNamed(s, name); {
	case g != nil && IsMachine(g):
		return "/machine?name=" + Escape(name)
	case !p.ReadsCluster():
	case g != nil:
		return "/group?name=" + Escape(name)
	case NodeNamed(s, name) != nil:
		return "/node?name=" + Escape(name)
	case slices.ContainsFunc(s.Volumes, func(v *apipb.VolumeInfo) bool { return v.Name == name }):
		return "/volume?name=" + Escape(name)
	}
	return ""
}

// WordsOf returns the search terms of a VM or service.
func (p Page) WordsOf(g *apipb.GroupInfo) []string {
	words := []string{g.Name, g.Owner, g.State, p.GroupWord(g), g.Volume}
	for _, r := range g.Resources {
		words = append(words, r.Name)
	}
	return words
}

// FailoverWait says how long a failover would wait for a witness on a share. Call it only if the status has such a wait.
func (p Page) FailoverWait() string {
	q := p.Status.Quorum
	return i18n.Sentence(p.ReportedText(q.CodedFailoverWait.Text(q.FailoverWait)))
}

// Margin describes how many more failures the quorum survives.
func (p Page) Margin() string {
	q := p.Status.Quorum
	switch {
	case answer.AwaitsLeader(p.Status):
		return p.T("This node has not reached a leader yet.")
	case p.Status.Stale || q.GetHave() < q.GetNeeded():
		return p.T("There is no quorum.")
	case q.GetSurvives() > 0 && q.FailoverWait != "":
		return p.T("The cluster can lose any %d of them.", q.Survives) + " " + p.FailoverWait()
	case q.GetSurvives() > 0:
		return p.T("The cluster can lose any %d of them.", q.Survives)
	case len(q.GetNotSurvived()) > 0:
		return p.T("The loss of any one of these ends the quorum: %s.", strings.Join(q.NotSurvived, ", "))
	}
	return p.T("No vote may be lost.")
}
