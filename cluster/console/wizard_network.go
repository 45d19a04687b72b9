package console

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
)

var setNetwork = wizard{
	title: "Configure a network",
	intro: "The cluster finds the networks of its nodes by itself. You can name them, and say what they are for.",
	fields: func(a viewRequest, _ input) ([]field, error) {
		var all []option
		for _, n := range a.Status.Networks {
			all = append(all, option{Value: n.Subnet, Text: n.Subnet, Hint: n.Name + ", " + a.Word(n.Role)})
		}
		roles := []option{{Text: a.T("as it is")}}
		for _, role := range []string{"cluster", "cluster-and-client", "none"} {
			roles = append(roles, option{Value: role, Text: a.Word(role)})
		}
		return []field{
			choose(field{Name: "network", Label: "Network", Must: true}, all...),
			{Name: "name", Label: "Name", Hint: "Empty: as it is.", Kind: "text"},
			choose(field{Name: "role", Label: "Role"}, roles...),
		}, nil
	},
	check: func(a viewRequest, in input) (plan, error) {
		network, name, role := in.get("network"), in.get("name"), in.get("role")
		if name == "" && role == "" {
			return plan{}, fault("there is nothing to change: enter a name, or choose what the network is for")
		}
		return plan{
			Title:   a.T("Change %s?", network),
			Facts:   []fact{{a.T("Name"), cmp.Or(name, a.T("as it is"))}, {a.T("Role"), cmp.Or(a.Word(role), a.T("as it is"))}},
			Command: command(append([]string{"network set", shell.Quote(network)}, flagged("--name", name, "--role", role)...)...),
		}, nil
	},
	do: func(ctx context.Context, api service, in input, _ func(phrase)) (outcome, error) {
		_, err := api.NetworkSet(ctx,
			connect.NewRequest(&apipb.NetworkSetRequest{Network: in.get("network"), Name: in.get("name"), Role: in.get("role")}))
		return outcome{Text: say("%s was changed.", in.get("network")), Next: []link{{"/networks", "Networks"}}}, err
	},
}
