package answer

import (
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// secretOption reports whether the value of a fence option must be hidden. The path of a script that prints a
// password is not secret.
func secretOption(name string) bool {
	name = strings.ToLower(name)
	return !strings.HasSuffix(name, "_script") && slices.ContainsFunc([]string{"passw", "secret", "token", "community", "hexadecimal_kg"},
		func(part string) bool { return strings.Contains(name, part) })
}

// Fence describes a node's fence agent, with secrets hidden.
func Fence(n *pb.Node) *apipb.FenceInfo {
	f := &apipb.FenceInfo{
		Node: n.Name, Agent: n.Power.GetAgent(), Always: n.Power.GetAlways(), StayOff: n.Power.GetStayOff(), TimeoutMs: n.Power.GetTimeoutMs(),
		Options: map[string]string{},
	}
	for name, value := range n.Power.GetOptions() {
		if secretOption(name) {
			value = "(hidden)"
		}
		f.Options[name] = value
	}
	return f
}

// Secrets returns the passwords and tokens in the database.
func Secrets(s *pb.State) (out []string) {
	for _, n := range s.Nodes {
		for name, value := range n.Power.GetOptions() {
			if secretOption(name) {
				out = append(out, value)
			}
		}
	}
	for _, t := range s.BackupTargets {
		out = append(out, t.Archive.GetSecretKey())
	}
	for _, p := range s.Peers {
		out = append(out, p.OwnKey)
	}
	for _, a := range s.Accounts {
		out = append(out, a.PasswordHash, a.SecondFactor.GetKey())
	}
	for _, d := range s.UserDirectories {
		out = append(out, d.Secret)
	}
	out = append(out, s.Invitation.GetPeer().GetOwnKey())
	for _, t := range s.Notify {
		out = append(out, t.Secret, t.Webhook)
	}
	return out
}
