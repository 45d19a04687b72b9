package users

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var addAccessFile = kit.Wizard{
	Title: "Make an access file", Intro: "A script or a monitoring system uses clusterctl and the API with it.",
	Back: kit.BackTo("/users"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		return append([]kit.Field{{Name: "name", Label: "User name", Kind: "text", Must: true}}, plainRoleFields(a)...), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		role, tag := in.Get("role"), in.Get("tag")
		r := &apipb.UserAddRequest{User: in.Get("name"), Role: role}
		if tag != "" {
			r.Role, r.Grants = "", []*apipb.GrantInfo{{Role: role, Tag: tag}}
		}
		name := a.Status.Cluster.Name + ".yaml"
		return kit.Plan{
			Title:   a.T("Add the user %s?", r.User),
			Command: kit.Clusterctl("user add", r.User).With("--role", role).With("--tag", tag).With("--out", name),
			Run: func(ctx context.Context, api kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				m, err := kit.Message(api.UserAdd(ctx, connect.NewRequest(r)))
				if err != nil {
					return kit.Outcome{}, err
				}
				text, err := client.Config{
					Cluster: m.Cluster, Address: m.Address, Nodes: m.Nodes, CA: string(m.Ca), Certificate: string(m.Certificate), Key: string(m.Key),
				}.Encode()
				return kit.Outcome{Text: i18n.Say("The file is ready. It is a secret."), Download: &kit.Download{Name: name, Data: text}}, err
			},
		}, nil
	},
}

var revokeAccessFiles = kit.Wizard{
	Title: "Revoke access files", Intro: "All access files of the user stop working at once.", Back: kit.BackTo("/users"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		users, err := certifiedUsers(a)
		var options []kit.Option
		for _, u := range users {
			options = append(options, kit.Option{Value: u.Name, Text: u.Name})
		}
		return []kit.Field{kit.Choose(kit.Field{Name: "name", Label: "User", Must: true}, options...)}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.ConfigRevokeRequest{User: in.Get("name")}
		return kit.Plan{
			Title: a.T("Revoke the access files of %s?", r.User), Command: kit.Clusterctl("user revoke", r.User),
			Run: kit.Calling(kit.Service.ConfigRevoke, r, i18n.Say("%s was removed.", r.User)),
		}, nil
	},
}
