package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestOnlyRootPlacesAndProtectsBackups(t *testing.T) {
	c, dir := Start(t), t.TempDir()
	c.Machine(c.Nodes[1], "web")
	root, admin := c.Nodes[0].Root().Cluster, c.Administrator(c.Nodes[1]).Cluster
	want := func(code connect.Code, text string) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			if text == "" && err != nil || text != "" && (connect.CodeOf(err) != code || !strings.Contains(err.Error(), text)) {
				t.Errorf("%v, want %v with %q", err, code, text)
			}
		}
	}
	add := func(dir string) *connect.Request[apipb.BackupTargetAddRequest] {
		return connect.NewRequest(&apipb.BackupTargetAddRequest{Name: "Хранилище", Directory: dir, Settings: &apipb.BackupTargetSettings{HoldMs: new(int64(60_000))}})
	}
	want(connect.CodePermissionDenied, "only root")(admin.BackupTargetAdd(t.Context(), add(dir)))
	if made, _ := os.ReadDir(dir); len(made) > 0 {
		t.Fatalf("a refused request has made %v", made)
	}
	want(connect.CodeInvalidArgument, "mount the share")(root.BackupTargetAdd(t.Context(), add("nfs://nas/backup")))
	want(connect.CodeNotFound, "no directory")(root.BackupTargetAdd(t.Context(), add(filepath.Join(dir, "missing"))))
	want(0, "")(root.BackupTargetAdd(t.Context(), add(dir)))

	set := func(s *apipb.BackupTargetSettings) *connect.Request[apipb.BackupTargetSetRequest] {
		return connect.NewRequest(&apipb.BackupTargetSetRequest{Name: "хранилище", Settings: s})
	}
	for _, s := range []*apipb.BackupTargetSettings{{HoldMs: new(int64(0))}, {AppendOnly: new(false)}, {EncryptTo: []string{"none"}}} {
		want(connect.CodePermissionDenied, "only root")(admin.BackupTargetSet(t.Context(), set(s)))
	}
	want(connect.CodeInvalidArgument, "private key")(root.BackupTargetSet(t.Context(), set(&apipb.BackupTargetSettings{EncryptTo: []string{"AGE-SECRET-KEY-1ABC"}})))
	if res, err := admin.BackupTargetSet(t.Context(), set(&apipb.BackupTargetSettings{AtOnce: new(uint32(1))})); err != nil || res.Msg.HoldMs != 60_000 || res.Msg.AtOnce != 1 {
		t.Errorf("%v, %v", res, err)
	}
	want(connect.CodeNotFound, "no backup of")(admin.BackupShow(t.Context(), connect.NewRequest(&apipb.BackupShowRequest{Point: &apipb.BackupChoice{Machine: "..", Point: "../x"}})))

	for text, r := range map[string]*apipb.BackupScheduleSetRequest{
		"--every":         {Keep: new("7d")},
		"not a window":    {Every: new("1d"), Window: new("night")},
		"not a time zone": {Every: new("1d"), TimeZone: new("Mars/Olympus")},
		"whole days":      {Every: new("36h"), Window: new("22-5")},
		"not both":        {Every: new("1d"), Machines: []string{"WEB"}, All: true},
	} {
		want(connect.CodeInvalidArgument, text)(admin.BackupScheduleSet(t.Context(), connect.NewRequest(r)))
	}
	want(0, "")(admin.BackupScheduleSet(t.Context(), connect.NewRequest(&apipb.BackupScheduleSetRequest{Every: new("daily"), Except: []string{"WEB"}, CallersTimeZone: "Europe/Berlin"})))
	res, err := admin.BackupScheduleSet(t.Context(), connect.NewRequest(&apipb.BackupScheduleSetRequest{Keep: new("7 days"), CallersTimeZone: "Asia/Tokyo"}))
	if err != nil || res.Msg.Every != "1d" || res.Msg.Keep != "7d" || res.Msg.TimeZone != "Europe/Berlin" || res.Msg.Except[0] != "web" {
		t.Errorf("%v, %v", res, err)
	}
}
