package notifier

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

func TestChangeKeepsTheSecretOnlyForItsServer(t *testing.T) {
	const (
		mail    = `mail: "a@example.com" from: "q@example.com" server: "mx" user: "u" secret: "p" kinds: "node-*"`
		webhook = `webhook: "https://chat/team1" secret: "t"`
	)
	parse := func(text string, m proto.Message) {
		if err := prototext.Unmarshal([]byte(text), m); err != nil {
			t.Fatal(err)
		}
	}
	added := func(text string) *pb.NotifyTarget {
		r := &apipb.NotifyAddRequest{}
		parse(text, r)
		target, err := NewTarget(r)
		if err != nil {
			t.Fatal(err)
		}
		return target
	}
	for _, c := range []struct{ old, change, want, refusal string }{
		{old: mail, change: `mail: "b@example.com"`, want: strings.Replace(mail, "a@", "b@", 1)},
		{old: mail, change: `server: "MX:587"`, want: strings.Replace(mail, "mx", "MX", 1)},
		{old: mail, change: `server: "new" secret: "p"`, want: strings.Replace(mail, "mx", "new", 1)},
		{old: mail, change: `from: ""`, want: strings.Replace(mail, "q@", "quorate@", 1)},
		{
			old: mail, change: `server: "new" no_secret: true kinds: "All" severity: "error"`,
			want: `mail: "a@example.com" from: "q@example.com" server: "new" severity: "error"`,
		},
		{old: mail, change: `server: "new"`, refusal: "not sent to another server"},
		{old: mail, change: `server: "mx:2525"`, refusal: "not sent to another server"},
		{old: mail, change: `webhook: "https://chat"`, refusal: "gets e-mail"},
		{old: mail, change: `mail: "nobody"`, refusal: `"nobody" is not an e-mail address`},
		{old: mail, change: `no_secret: true secret: "p"`, refusal: "--no-secret"},
		{old: mail, refusal: "no setting"},
		{old: webhook, change: `severity: "error"`, want: webhook + ` severity: "error"`},
		{old: webhook, change: `webhook: "https://chat/team2" no_secret: true`, want: `webhook: "https://chat/team2"`},
		{old: webhook, change: `webhook: "https://chat/team2"`, refusal: "not sent to another server"},
		{old: webhook, change: `webhook: "http://chat/team1"`, refusal: "not sent to another server"},
		{old: webhook, change: `server: "mx"`, refusal: "is a webhook"},
	} {
		r := &apipb.NotifyTargetSetRequest{}
		parse(c.change, r)
		got, err := ChangedTarget(added(c.old), r)
		switch {
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)):
			t.Errorf("changing {%s} by {%s} gives %v, %v, want a refusal with %q", c.old, c.change, got, err, c.refusal)
		case c.refusal == "" && !proto.Equal(got, added(c.want)):
			t.Errorf("changing {%s} by {%s} gives %v, %v, want {%s}", c.old, c.change, got, err, c.want)
		}
	}
}

func TestChangeThatWasDecidedWithOldSettingsIsRefused(t *testing.T) {
	a := newAlone(t)
	a.add(t, &apipb.NotifyAddRequest{Name: "chat", Webhook: "https://chat"})
	var old *pb.NotifyTarget
	a.db.View(func(s *pb.State) { old = proto.CloneOf(s.Notify["chat"]) })
	set := func() *pb.Command {
		return &pb.Command{Kind: &pb.Command_NotifySet{NotifySet: &pb.NotifySet{Target: proto.CloneOf(old)}}}
	}
	a.propose(t, set())
	for _, late := range []*pb.Command{set(), {Kind: &pb.Command_NotifyTried{NotifyTried: &pb.NotifyTried{Name: "chat", Id: old.Id}}}} {
		if _, err := a.Propose(t.Context(), late); err == nil {
			t.Errorf("%v was accepted after a change, want a refusal", late)
		}
	}
}
