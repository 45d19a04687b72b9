package notifier

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/notify"
)

func messageOf(s *pb.State, t *pb.NotifyTarget) *notify.Message { return notify.Test(s, t, "s1", 1) }

func TestMailServersAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]string{
		"mail.example.com": "smtp://mail.example.com:25", " SMTPS://mail.example.com/ ": "smtps://mail.example.com:465",
		"mail:465":         "smtps://mail:465",
		"smtp://mail:2525": "smtp://mail:2525", "10.0.0.1": "smtp://10.0.0.1:25", "[fd00::1]:587": "smtp://[fd00::1]:587",
		"fd00::1": "smtp://[fd00::1]:25",
		"":        "", "http://mail": "", "u@mail": "", "mail:port": "", "mail:70000": "", "a b": "", "mail:0": "",
	} {
		target, err := NewTarget(&apipb.NotifyAddRequest{Name: "x", Mail: []string{"a@example.com"}, Server: text})
		if err != nil {
			if want != "" || !strings.Contains(err.Error(), "mail.example.com:587") {
				t.Errorf("NewTarget with server %q = %v, want %q or an error with an example", text, err, want)
			}
			continue
		}
		if got := Info(&pb.State{}, target).Server; got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
}

func TestWrongTargetsAreRefused(t *testing.T) {
	mail := []string{"a@example.com"}
	for says, r := range map[string]*apipb.NotifyAddRequest{
		"--mail, or a URL":        {},
		"--mail, or a URL with":   {Mail: mail, Webhook: "https://x"},
		"begins with https://":    {Webhook: "ftp://x"},
		"--token-file":            {Webhook: "https://u:p@x"},
		"only a URL":              {Webhook: "https://x", User: "u"},
		"not an e-mail address":   {Mail: []string{"ops@"}, Server: "mail"},
		"belong together":         {Mail: mail, Server: "mail", User: "u"},
		"did you mean node-down?": {Webhook: "https://x", Kinds: []string{"node-dwon"}},
		"--severity":              {Webhook: "https://x", Severity: "loud"},
		"one line":                {Webhook: "https://x", Secret: "a\nb"},
	} {
		if _, err := NewTarget(r); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: %v, want %q", r, err, says)
		}
	}
	target, err := NewTarget(&apipb.NotifyAddRequest{Webhook: "https://x", Kinds: []string{"Node_Down", "group-*"}, Severity: "ERROR"})
	if err != nil || target.Severity != "error" || strings.Join(target.Kinds, " ") != "node-down group-*" {
		t.Errorf("NewTarget = %v, %v, want normalized severity and kinds", target, err)
	}
}
