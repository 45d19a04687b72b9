package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func (f *fake) NotifyList(context.Context, *connect.Request[apipb.NotifyListRequest]) (*connect.Response[apipb.NotifyListResponse], error) {
	return connect.NewResponse(&apipb.NotifyListResponse{Targets: []*apipb.NotifyInfo{
		{
			Name: "admins", Mail: []string{"ops@example.com"}, From: "quorate@example.com", Server: "smtp://mail.example.com:587", User: "quorate",
			Secret: true, Severity: "warning",
		},
		{
			Name: "chat", Webhook: "https://chat.example.com/(hidden)", Severity: "info", Kinds: []string{"node-*"}, Waiting: 3,
			Failing: "chat.example.com answers 503 Service Unavailable",
		},
	}}), nil
}

func (f *fake) NotifyAdd(_ context.Context, r *connect.Request[apipb.NotifyAddRequest]) (*connect.Response[apipb.NotifyInfo], error) {
	return connect.NewResponse(&apipb.NotifyInfo{
		Name: r.Msg.Name, Webhook: "https://chat.example.com/(hidden)", Severity: "info", Kinds: r.Msg.Kinds,
	}), nil
}

func (f *fake) NotifyTargetSet(
	_ context.Context, r *connect.Request[apipb.NotifyTargetSetRequest],
) (*connect.Response[apipb.NotifyInfo], error) {
	return connect.NewResponse(&apipb.NotifyInfo{
		Name: r.Msg.Name, Webhook: "https://chat.example.com/(hidden)", Severity: r.Msg.Severity, State: "unknown",
	}), nil
}

func (f *fake) NotifyRemove(
	context.Context, *connect.Request[apipb.NotifyRemoveRequest],
) (*connect.Response[apipb.NotifyRemoveResponse], error) {
	return connect.NewResponse(&apipb.NotifyRemoveResponse{}), nil
}

func (f *fake) NotifyTest(context.Context, *connect.Request[apipb.NotifyTestRequest]) (*connect.Response[apipb.NotifyTestResponse], error) {
	return connect.NewResponse(&apipb.NotifyTestResponse{
		Results: []*apipb.SentTest{{Node: "s1"}, {Node: "s2", Error: "connection refused"}},
	}), nil
}

// TestNotifySecretIsReadFromFile checks that a target's secret is read from a file saved by any editor.
func TestNotifySecretIsReadFromFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("\ufeffp w\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"--mail", "a@example.com", "--server", "mail", "--user", "u", "--password-file", file}, {"--webhook", "https://x", "--token-file", file},
	} {
		f := newFake(t)
		if r := f.run(t, append([]string{"notify", "add", "x"}, line...)...); r.status != 0 ||
			!strings.Contains(strings.Join(f.asked, "\n"), `"p w"`) {
			t.Errorf("notify add %v: stderr %q, requests %s, want success and the secret from the file", line, r.err, f.asked)
		}
	}
	f := newFake(t)
	if r := f.run(t, "notify", "add", "x", "--webhook", "https://x", "--password-file", file); r.status != 2 ||
		!strings.Contains(r.err, "--token-file") {
		t.Errorf("notify add --webhook --password-file: status %d, stderr %q, want 2 and a hint at --token-file", r.status, r.err)
	}
}
