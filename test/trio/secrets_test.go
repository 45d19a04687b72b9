package trio

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/settingsbackup"
	"quorate/cluster/trust"
	"quorate/host/disk/file"
	"quorate/host/disk/journal"
	"quorate/internal/fieldpb"
	"quorate/internal/message/messagepb"
	marked "quorate/internal/secret"
	"quorate/node/localdb"
)

// TestSecretsAreShownNowhere gives every secret field of the database and of the requests a value that occurs nowhere else. It then
// searches all responses, pages, logs and files for these values. A new secret field fails the test until it gets such a value.
func TestSecretsAreShownNowhere(t *testing.T) {
	installTalkativePrograms(t)
	c := Start(t)
	n := c.Nodes[0]
	share := t.TempDir()
	mustCall(t, n, &apipb.QuorumSetRequest{Mode: "node-and-share-majority", Share: share})
	c.Machine(n, "web")
	plantSecrets(t, c)

	outputs := map[string]string{}
	markers := sendSecretsInRequests(t, n, outputs)
	state := storedState(t, n)
	for _, path := range secretFieldsWithoutValue(state.ProtoReflect().Descriptor(), []protoreflect.Message{state.ProtoReflect()}) {
		t.Errorf("the secret field %s has no value in this test: give it one in plantSecrets", path)
	}
	markers = append(markers, marked.Values(state)...)
	readEverything(t, n, outputs)
	readPages(t, n, outputs)
	for _, node := range c.Nodes {
		_, outputs["the metrics of "+node.Name] = node.Get("/metrics")
		outputs["the log of "+node.Name] = node.logged.String()
		readFiles(t, node.opt.StateDir, outputs)
	}
	readFiles(t, share, outputs)
	readFiles(t, c.dir, outputs)

	for where, text := range outputs {
		for _, marker := range markers {
			if form := formIn(text, marker); form != "" {
				t.Errorf("%s has the secret %q", where, form)
			}
		}
	}
	expected := map[string]string{"FenceTest": "passwd=" + marked.Hidden, "ClusterBackup": "monitor_password", "page /users": "anna"}
	for where, want := range expected {
		if !strings.Contains(outputs[where], want) {
			t.Errorf("%s lacks %q, so it is not what this test should search: %.300s", where, want, outputs[where])
		}
	}

	mustCall(t, n, &apipb.QuorumSetRequest{Mode: "node-majority"})
	c.Until("the former witness is removed from the share", func() bool {
		left, err := os.ReadDir(share)
		return err == nil && len(left) == 0
	})
}

// formIn returns the spelling in which a text contains a secret, or "".
func formIn(text, value string) string {
	for _, form := range []string{value, base64.StdEncoding.EncodeToString([]byte(value)), hex.EncodeToString([]byte(value))} {
		if strings.Contains(text, form) {
			return form
		}
	}
	return ""
}

// installTalkativePrograms installs a fence agent and an rclone that fail, and repeat their secrets in the error.
func installTalkativePrograms(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"fence_talkative": "tr '\\n' ' ' >&2; exit 1",
		"rclone":          "echo $RCLONE_S3_SECRET_ACCESS_KEY >&2; exit 1",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// plantSecrets restores most secrets from a settings backup, which asks no outside service whether they are right.
func plantSecrets(t *testing.T, c *Cluster) {
	n := c.Nodes[0]
	addUserWithSecondFactor(t, c, "anna")
	saved := settingsbackup.Of(storedState(t, n), time.Now(), true)
	s := saved.State
	s.Cluster.Id = "of a lost cluster" // a cluster does not take directories and peers from its own backup
	for _, node := range s.Nodes {
		node.Power = &pb.PowerSwitch{Agent: "fence_talkative", Options: map[string]string{"ip": "bmc", "passwd": "marker-of-" + node.Name}}
	}
	s.Notify = map[string]*pb.NotifyTarget{
		"chat": {Name: "chat", Webhook: "http://127.0.0.1:1/marker-of-the-webhook", Secret: "marker-of-the-token", Severity: "error"},
	}
	s.BackupTargets = map[string]*pb.BackupTarget{"nas": {
		Name: "nas", Directory: t.TempDir(), Archive: &pb.BackupArchive{Url: "s3://bucket", AccessKey: "id", SecretKey: "marker-of-the-archive"},
		SmbPassword: "marker-of-the-share",
	}}
	s.EstateSources = map[string]*pb.EstateSource{
		"old": {Access: &pb.EstateAccess{Address: t.TempDir(), Password: "marker-of-the-source", Key: "marker-of-the-ssh-key"}},
	}
	s.Record = &pb.RecordSettings{Syslog: &pb.Syslog{Server: "127.0.0.1:1", Key: "marker-of-the-syslog-key"}}
	s.ServerSettings = &pb.ServerSettings{Proxy: "http://quorate@127.0.0.1:1", ProxyPassword: "marker-of-the-proxy"}
	s.ConsoleCertificate = &pb.ConsoleCertificate{Key: "marker-of-the-certificate", Acme: &pb.AcmeAccount{Key: "marker-of-the-acme-account"}}
	s.Peers = map[string]*pb.Peer{"far": {
		Name: "far", Id: "pairing", OwnKey: strings.Repeat("5e", 32), Key: bytes.Repeat([]byte{1}, 32), Addresses: []string{"127.0.0.1:1"},
		Volume: Volume,
	}}
	s.UserDirectories = map[string]*pb.UserDirectory{"idp": {
		Name: "idp", Secret: "marker-of-the-client",
		Oidc: &pb.OidcSettings{Issuer: "https://127.0.0.1:1", ClientId: "app", NameClaim: "name", GroupsClaim: "groups"},
	}}
	s.Groups["shop"] = &pb.Group{Name: "shop", Type: cluster.TypeRole, Resources: []*pb.Resource{
		{Name: "db", Type: "ocf", Settings: map[string]string{"agent": "none:db", "monitor_password": "marker-of-the-agent"}},
	}}
	// Without a passphrase, which would only cost time.
	data, err := saved.Write("")
	if err != nil {
		t.Fatal(err)
	}
	mustCall(t, n, &apipb.ClusterRestoreRequest{File: data, Stopped: true})
	mustCall(t, n, tokenWith("script", "reader", ""))
	mustCall(t, n, &apipb.PeerEnrollRequest{Addresses: []string{n.opt.Listen}})
	mustCall(t, n, &apipb.ConsoleCertificateRequestRequest{Names: []string{"cluster.example"}})
}

// mustCall sends a request as root to the first call that takes its type.
func mustCall(t *testing.T, n *Node, request proto.Message) []proto.Message {
	t.Helper()
	r := rpcFor(t, n.Root(), request)
	responses, err := r.call(t.Context(), n.Root(), request)
	if err != nil {
		t.Fatalf("%s: %v, after %v", r.Name(), err, responses)
	}
	return responses
}

// storedState returns the database in a node's log, which it decrypts with the node's key.
func storedState(t *testing.T, n *Node) *pb.State {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// A commit through this node puts all earlier ones into its log.
	mustCall(t, n, &apipb.EventAddRequest{Text: "the log is read"})
	self, err := trust.OpenSelf(n.opt.IdentityDir(), n.Name)
	check(err)
	key, err := self.LogKey()
	check(err)
	id, err := trust.Load(n.opt.IdentityDir())
	check(err)
	var stored consensus.State
	n.c.Until("a copy of the log is consistent", func() bool {
		data, err := os.ReadFile(n.opt.LogPath())
		check(err)
		path := filepath.Join(t.TempDir(), "log")
		check(os.WriteFile(path, data, 0o600))
		dev, err := file.Open(path, 0)
		check(err)
		defer dev.Close()
		region := journal.Options{Size: int64(len(data)), Owner: fmt.Sprintf("%s/%d", id.ClusterID, id.NodeID)}
		_, stored, err = consensus.OpenSealedLog(t.Context(), dev, region, &consensus.Sealing{Own: key})
		return err == nil
	})
	db := localdb.New()
	_, err = consensus.Forced(stored, db, id.NodeID, func() {})
	check(err)
	return db.Clone()
}

// secretFieldsWithoutValue returns the paths of the secret fields below a message type that have a secret in none of its instances.
func secretFieldsWithoutValue(d protoreflect.MessageDescriptor, instances []protoreflect.Message) (paths []string) {
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		var inner []protoreflect.Message
		hasSecret := false
		for _, m := range instances {
			if !m.Has(f) {
				continue
			}
			only := m.New()
			only.Set(f, m.Get(f))
			hasSecret = hasSecret || len(marked.Values(only.Interface())) > 0
			inner = append(inner, messagesIn(f, m.Get(f))...)
		}
		element := f
		if f.IsMap() {
			element = f.MapValue()
		}
		if isSecret(f) && !hasSecret {
			paths = append(paths, string(f.Name()))
		} else if element.Message() != nil && !messagepb.IsCoded(f) {
			for _, below := range secretFieldsWithoutValue(element.Message(), inner) {
				paths = append(paths, string(f.Name())+"."+below)
			}
		}
	}
	return paths
}

func messagesIn(f protoreflect.FieldDescriptor, v protoreflect.Value) (all []protoreflect.Message) {
	switch {
	case f.IsMap() && f.MapValue().Message() != nil:
		for _, element := range v.Map().Range {
			all = append(all, element.Message())
		}
	case f.IsMap() || f.Message() == nil:
	case f.IsList():
		for i := range v.List().Len() {
			all = append(all, v.List().Get(i).Message())
		}
	default:
		all = append(all, v.Message())
	}
	return all
}

func isSecret(f protoreflect.FieldDescriptor) bool {
	return marked.MarkOf(f) == fieldpb.Secrecy_VALUE || marked.MarkOf(f) == fieldpb.Secrecy_PARAMETERS
}

// sendSecretsInRequests makes each call that takes a secret, and returns the secrets. Most of these calls are refused.
func sendSecretsInRequests(t *testing.T, n *Node, outputs map[string]string) (markers []string) {
	for _, r := range allRPCs(n.Root()) {
		request, _ := r.about("web")
		fillSecrets(request.ProtoReflect())
		if values := marked.Values(request); len(values) > 0 {
			markers = append(markers, values...)
			outputs[string(r.Name())+" with secrets"] = responseText(t, n, r, request)
		}
	}
	return markers
}

func fillSecrets(m protoreflect.Message) {
	for fields, i := m.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		f := fields.Get(i)
		marker := protoreflect.ValueOfString("marker-of-" + string(f.FullName()))
		if f.Kind() == protoreflect.BytesKind {
			marker = protoreflect.ValueOfBytes([]byte(marker.String()))
		}
		switch {
		case isSecret(f) && f.IsMap():
			m.Mutable(f).Map().Set(protoreflect.ValueOfString("password").MapKey(), marker)
		case isSecret(f) && f.IsList():
			m.Mutable(f).List().Append(marker)
		case isSecret(f):
			m.Set(f, marker)
		case f.Message() != nil && !f.IsList() && !f.IsMap() && !messagepb.IsCoded(f):
			fillSecrets(m.Mutable(f).Message())
		}
	}
}

// streamTime is how long a call may take. Streams that follow changes never end by themselves.
const streamTime = 3 * time.Second

// responseText returns the responses of a call as they are on the wire, and its error.
func responseText(t *testing.T, n *Node, r rpc, request proto.Message) string {
	ctx, cancel := context.WithTimeout(t.Context(), streamTime)
	defer cancel()
	responses, err := r.call(ctx, n.Root(), request)
	text := fmt.Append(nil, err)
	for _, response := range responses {
		text, _ = proto.MarshalOptions{}.MarshalAppend(text, response)
	}
	return string(text)
}

// readEverything makes each call that changes nothing, also with each of its options.
func readEverything(t *testing.T, n *Node, outputs map[string]string) {
	tries := []protoreflect.Name{"FenceTest", "NotifyTest", "BackupFetch", "LogCollect", "ClusterBackup"}
	for _, r := range allRPCs(n.Root()) {
		if !r.allowed().Reader && !slices.Contains(tries, r.Name()) {
			continue
		}
		for _, group := range []string{"", "web", "shop"} {
			request, namesGroup := r.about(group)
			if group != "" && !namesGroup {
				continue
			}
			switch request := request.(type) {
			case *apipb.LogCollectRequest:
				request.UntilMs = time.Now().Add(time.Hour).UnixMilli()
			case *apipb.NotifyTestRequest:
				request.Name = "chat"
			}
			outputs[string(r.Name())] += responseText(t, n, r, request)
			for fields, i := r.Input().Fields(), 0; i < fields.Len(); i++ {
				if f := fields.Get(i); f.Kind() == protoreflect.BoolKind && f.Name() != "follow" {
					with := proto.Clone(request)
					with.ProtoReflect().Set(f, protoreflect.ValueOfBool(true))
					outputs[string(r.Name())] += responseText(t, n, r, with)
				}
			}
		}
	}
}

// readPages opens the pages and forms of the console that root reaches by links.
func readPages(t *testing.T, n *Node, outputs map[string]string) {
	login, err := n.Root().Cluster.ConsoleLogin(t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	b := newBrowser(t)
	address := "https://" + n.opt.Console.Listen
	b.page(b.PostForm(address+"/signin", url.Values{"code": {login.Msg.Code}})) //nolint:bodyclose // page closes it
	link := regexp.MustCompile(`<a [^>]*href="(/[^"#]*)"`)
	// A list has links for each order and filter, so each path is opened with only a few queries.
	const queriesPerPath = 4
	opened := map[string]int{}
	for todo := []string{"/"}; len(todo) > 0; todo = todo[1:] {
		path, _, _ := strings.Cut(todo[0], "?")
		if _, done := outputs["page "+todo[0]]; done || opened[path] == queriesPerPath {
			continue
		}
		opened[path]++
		page := b.page(b.Get(address + todo[0])) //nolint:bodyclose // page closes it
		outputs["page "+todo[0]] = html.UnescapeString(page)
		for _, found := range link.FindAllStringSubmatch(page, -1) {
			todo = append(todo, html.UnescapeString(found[1]))
		}
	}
}

// readFiles reads all files below a directory, without the zeros at their unused places.
func readFiles(t *testing.T, dir string, outputs map[string]string) {
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		outputs["the file "+path] = string(bytes.ReplaceAll(data, make([]byte, 512), nil))
		if os.IsNotExist(err) {
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
