package clusterd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quorate/cluster/access/credential"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/options"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// supportArchive returns the content of all files that `log collect` gets from the node.
func (a *accountNode) supportArchive() string {
	stream, err := a.root.Cluster.LogCollect(a.t.Context(),
		connect.NewRequest(&apipb.LogCollectRequest{SinceMs: 1, UntilMs: time.Now().Add(time.Hour).UnixMilli()}))
	must(a.t, err)
	defer stream.Close()
	var all strings.Builder
	for stream.Receive() {
		all.Write(stream.Msg().Data)
	}
	must(a.t, stream.Err())
	return all.String()
}

func (a *accountNode) settingsBackup(passphrase string) []byte {
	res, err := a.root.Cluster.ClusterBackup(a.t.Context(), connect.NewRequest(&apipb.ClusterBackupRequest{Passphrase: passphrase}))
	must(a.t, err)
	return res.Msg.File
}

func TestCredentialsAreShownNowhereWithServer(t *testing.T) {
	core, logged := observer.New(zap.DebugLevel)
	a := quickRechecks(t, time.Hour, func(o *options.Node) { o.Log = zap.New(core) })
	s, _ := startOpenLDAP(t)
	a.addExampleDirectory(s, s.url)
	a.addProvider()
	a.addUser("carl", "admin")
	const mistyped = "typed-into-the-name"
	v, key := a.visit(), credential.NewKey()
	v.post("/signin", "user", mistyped, "password", testPassword).post("/signin", "user", "carl", "password", directoryPassword)
	shown := map[string]string{"a failed sign-in": v.page}
	shown["a failed exchange"] = v.open(strings.Replace(v.atProvider(), "code=", "code=x", 1)).sees("invalid_grant").page
	a.signedIn("anna", directoryPassword)
	v = a.signedIn("carl", testPassword)
	v.post("/account/second-factor", "key", key, "code", codeAt(t, key, time.Now()), "password", testPassword)
	recovery := regexp.MustCompile(`\w{4}(-\w{4}){5}`).FindString(v.page)
	_, err := a.login("carl", testPassword, recovery)
	must(t, err)
	wait.For(t, "an event reports the failures", func() bool { return len(a.eventsOfKind("sign-in-failed")) > 0 })

	secrets := []string{strings.TrimSpace(testPassword), directoryPassword, bindPassword, clientSecret, mistyped, key, recovery}
	a.current().db.View(func(s *pb.State) {
		hash := s.Accounts["carl"].PasswordHash
		secrets, shown["the events"] = append(secrets, hash[strings.LastIndex(hash, "$")+1:]), fmt.Sprint(s.Events)
	})
	accounts, err := a.root.Accounts.AccountList(t.Context(), connect.NewRequest(&apipb.AccountListRequest{}))
	must(t, err)
	directories, err := a.root.Accounts.DirectoryList(t.Context(), connect.NewRequest(&apipb.DirectoryListRequest{}))
	must(t, err)
	shown["the lists"], shown["the pages"] = fmt.Sprint(accounts.Msg, directories.Msg), v.open("/users").page+v.open("/account").page
	// The node must also hide a secret that another program has written into a collected file.
	must(t, os.WriteFile(filepath.Join(a.opt.EtcDir, "clusterd.yaml"), []byte("site: carl "+bindPassword+" "+key+"\n"), 0o600))
	shown["the support archive"], shown["the settings"] = a.supportArchive(), string(a.settingsBackup(""))
	for _, entry := range logged.All() {
		shown["the log"] += fmt.Sprintln(entry.Message, entry.ContextMap())
	}
	for where, text := range shown {
		if !strings.Contains(text, "carl") && !strings.HasPrefix(where, "a failed") {
			t.Errorf("%s: the text does not name the user, so it is not what this test should search", where)
		}
		for _, secret := range secrets {
			if strings.Contains(text, secret) {
				t.Errorf("%s: found the secret %q", where, secret)
			}
		}
	}
}

func TestUsersAndDirectoriesAreRestored(t *testing.T) {
	skip.IfShort(t)
	old, next := withAccounts(t, soleMember(t)), withAccounts(t, soleMember(t))
	old.addUser("anna", "operator:web")
	old.addProvider()
	restore := func(passphrase string) (texts string) {
		stream, err := next.root.Cluster.ClusterRestore(t.Context(),
			connect.NewRequest(&apipb.ClusterRestoreRequest{File: old.settingsBackup(passphrase), Passphrase: passphrase}))
		must(t, err)
		defer stream.Close()
		for stream.Receive() {
			texts += stream.Msg().String()
		}
		must(t, stream.Err())
		return texts
	}
	if texts := restore(""); !strings.Contains(texts, "no password for anna") ||
		!strings.Contains(texts, "no secret for the directory entra") {
		t.Errorf("a restore without secrets says %s, want it to name the missing ones", texts)
	}
	restore("a passphrase")
	next.wantRights("user anna operator:web", testPassword, "anna")
	v := next.visit()
	v.open(v.atProvider()).open("/account").sees("admin for the tag web")
}
