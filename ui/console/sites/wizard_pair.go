package sites

import (
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// ownSideFields ask how the other cluster reaches this one, and where its replicas go.
func ownSideFields(a kit.Request) []kit.Field {
	return []kit.Field{
		kit.Choose(kit.Field{Name: "volume", Label: "Volume for the replicas that arrive"}, kit.VolumesOf(a)...),
		{
			Name: "address", Label: "Addresses of this cluster", Kind: "text", Advanced: true,
			Hint: "Only if the other site reaches it under other addresses than those of its nodes.",
		},
	}
}

var invitePeer = kit.Wizard{
	Title: "Invite a cluster",
	Intro: "You get a line, which an owner of the other cluster enters there. Each can then take over VMs of the other.",
	Back:  kit.BackTo("/replicas"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) { return ownSideFields(a), nil },
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.PeerEnrollRequest{Volume: in.Get("volume"), Addresses: in.List("address")}
		return kit.Plan{
			Title:   a.T("Invite a cluster"),
			Command: kit.Clusterctl("replica peer enroll").With("--volume", r.Volume).WithList("--address", r.Addresses, ""),
			Run: kit.Reporting(kit.Service.PeerEnroll, r, func(res *apipb.PeerEnrollResponse) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("Enter this line in the other cluster within an hour. It is a secret."), Listing: res.Line}
			}),
		}, nil
	},
}

var acceptPeer = kit.Wizard{
	Title: "Accept an invitation", Intro: "The other cluster has given you a line. Each can then take over VMs of the other.",
	Back: kit.BackTo("/replicas"), AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		return append(ownSideFields(a), kit.Field{Name: "line", Label: "The line", Kind: "secret-lines", Must: true}), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		line := strings.Join(strings.Fields(in.Get("line")), "") // e-mail may have wrapped it
		r := &apipb.PeerAddRequest{Line: line, Volume: in.Get("volume"), Addresses: in.List("address")}
		return kit.Plan{
			Title:   a.T("Accept an invitation"),
			Command: kit.Clusterctl("replica peer add", "LINE").With("--volume", r.Volume).WithList("--address", r.Addresses, ""),
			Run: kit.Reporting(kit.Service.PeerAdd, r, func(res *apipb.PeerInfo) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("This cluster is paired with %s.", res.Name)}
			}),
		}, nil
	},
}
