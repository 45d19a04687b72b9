package trio

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

const clusterService = "/quorate.api.v1.ClusterService/"

// script is a client of the console's port that checks its certificate.
type script struct {
	t           testing.TB
	url, token  string
	certificate []byte
	client      *http.Client
}

func newScript(t testing.TB, n *Node, token *apipb.TokenAddRequest) script {
	t.Helper()
	res, err := n.Root().Accounts.TokenAdd(t.Context(), connect.NewRequest(token))
	if err != nil {
		t.Fatal(err)
	}
	trusting := func(config *tls.Config) *http.Client {
		transport := &http.Transport{TLSClientConfig: config}
		t.Cleanup(transport.CloseIdleConnections)
		return &http.Client{Transport: transport}
	}
	s := script{t: t, url: "https://" + n.opt.Console.Listen, token: res.Msg.Secret, client: trusting(&tls.Config{InsecureSkipVerify: true})}
	_, certificate := s.send("/certificate.pem", "")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(certificate))
	s.certificate, s.client = []byte(certificate), trusting(&tls.Config{RootCAs: roots})
	return s
}

func tokenWith(name, role, tag string) *apipb.TokenAddRequest {
	return &apipb.TokenAddRequest{Name: name, Grants: []*apipb.GrantInfo{{Role: role, Tag: tag}}}
}

// send makes a GET if the body is empty.
func (s script) send(path, body string) (status int, text string) {
	s.t.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	r, _ := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+s.token)
	r.Header.Set("Content-Type", "application/json")
	res, err := s.client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	all, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	var compact bytes.Buffer
	if json.Compact(&compact, all) == nil {
		all = compact.Bytes()
	}
	return res.StatusCode, string(all)
}

func (s script) expect(path, body string, status int, part string) string {
	s.t.Helper()
	got, text := s.send(path, body)
	if got != status || !strings.Contains(text, part) {
		s.t.Errorf("%s %s = %d %.600s, want %d with %q", path, body, got, text, status, part)
	}
	return text
}

func TestScripts(t *testing.T) {
	t.Parallel()
	c := Start(t)
	n := c.Nodes[0]
	c.Machine(n, "web")
	c.Machine(n, "sql")
	admin := newScript(t, n, tokenWith("admin", "admin", ""))
	admin.expect(clusterService+"VmChange", `{"name": "web", "set": {"tags": {"all": ["shop"]}}}`, http.StatusOK, "")
	tokensHaveTheirRights(t, c, admin)
	tokensEnd(t, c, admin)
	unknownFieldsAreRefused(t, c, admin)
	presentStatesSucceed(c, admin)
	openAPIDescribesTheResponses(t, c, admin)
	apiCertificateNamesTheAddress(t, c)
	c.Nodes[2].PowerOff()
	c.Until("/health has the lost node", func() bool {
		status, text := admin.send("/health", "")
		return status == http.StatusServiceUnavailable && strings.Contains(text, "s3")
	})
}

func tokensHaveTheirRights(t *testing.T, c *Cluster, admin script) {
	n := c.Nodes[0]
	updater := tokenWith("updates", "operator", "")
	updater.InstallsUpdates = true
	reader, shop, updates := newScript(t, n, tokenWith("zabbix", "reader", "")), newScript(t, n, tokenWith("shop", "operator", "shop")),
		newScript(t, n, updater)
	reader.expect("/metrics", "", http.StatusOK, "quorate_quorum 1")
	c.Until("the nodes have reported that they lack QEMU", func() bool { return len(c.Status(n).Problems) == len(c.Nodes) })
	reader.expect("/health", "", http.StatusServiceUnavailable, "QEMU")
	for _, p := range c.Status(n).Problems {
		mustCall(t, n, &apipb.ProblemAcknowledgeRequest{Problem: p.Id, ForMs: time.Hour.Milliseconds(), Why: "fakes"})
	}
	c.Until("/health is 200", func() bool { status, _ := reader.send("/health", ""); return status == http.StatusOK })
	for _, prefix := range []string{"", "/start", "/preview"} {
		reader.expect(prefix+clusterService+"VmStop", `{"name": "web"}`, http.StatusForbidden, "permission_denied")
		if _, text := shop.send(prefix+clusterService+"VmStop", `{"name": "sql"}`); !strings.Contains(text, "not_found") {
			t.Errorf("%s: a token for a tag may stop another VM: %s", prefix, text)
		}
		admin.expect(prefix+"/quorate.api.v1.AccountService/TokenAdd", `{"name": "x", "grants": [{"role": "admin"}]}`, http.StatusForbidden, "")
		admin.expect(prefix+clusterService+"UpdateRun", `{"packages": true}`, http.StatusForbidden, "")
		updates.expect(prefix+clusterService+"ConfigExport", `{"user": "x"}`, http.StatusForbidden, "")
		if _, text := updates.send(prefix+clusterService+"UpdateRun", `{"command": "id"}`); !strings.Contains(text, "permission_denied") {
			t.Errorf("%s: a token that installs updates may run a command: %s", prefix, text)
		}
	}
	updates.expect("/preview"+clusterService+"UpdateRun", `{"packages": true}`, http.StatusOK, "")
	var task struct{ ID string }
	check(t, json.Unmarshal([]byte(shop.expect("/start"+clusterService+"VmStart", `{"name": "web"}`, http.StatusOK, "")), &task))
	shop.expect(clusterService+"TaskShow", `{"id": "`+task.ID+`", "waitMs": 60000}`, http.StatusOK, `"state":"done"`)
	shop.expect("/metrics", "", http.StatusForbidden, "")
	if text := shop.expect("/quorate.api.v1.InventoryService/VmList", "{}", http.StatusOK, `"web"`); strings.Contains(text, `"sql"`) {
		t.Errorf("a token for a tag sees another VM: %s", text)
	}
	admin.expect(clusterService+"Events", "{}", http.StatusOK, `"by":"token:admin"`)
}

func tokensEnd(t *testing.T, c *Cluster, admin script) {
	revoked := newScript(t, c.Nodes[0], tokenWith("revoked", "reader", ""))
	revoked.expect(clusterService+"Status", "{}", http.StatusOK, "")
	if text := admin.expect("/quorate.api.v1.AccountService/TokenList", "{}", http.StatusOK, "revoked"); strings.Contains(text,
		revoked.token) {
		t.Errorf("the list has a secret: %s", text)
	}
	if _, err := c.Nodes[0].Root().Accounts.TokenRevoke(t.Context(),
		connect.NewRequest(&apipb.TokenRevokeRequest{Name: "Revoked"})); err != nil {
		t.Fatal(err)
	}
	brief := tokenWith("brief", "reader", "")
	brief.LifetimeMs = 1
	expired, none := newScript(t, c.Nodes[0], brief), admin
	none.token = ""
	for _, s := range []script{revoked, expired, none} {
		s.expect(clusterService+"Status", "{}", http.StatusUnauthorized, "unauthenticated")
		s.expect("/health", "", http.StatusUnauthorized, "")
	}
}

func unknownFieldsAreRefused(t *testing.T, c *Cluster, admin script) {
	for _, prefix := range []string{"", "/start"} {
		admin.expect(prefix+clusterService+"VmStart", `{"name": "web", "dryRun": true}`, http.StatusBadRequest, "check")
		admin.expect(prefix+clusterService+"VmStop", `{"name": "web", "hrad": true}`, http.StatusBadRequest, "hard")
		admin.expect(prefix+clusterService+"LiveMigrate", `{"vm": "web", "options": {"bandwidt": 1}}`, http.StatusBadRequest, "bandwidth")
	}
	if len(c.Running("web")) != 1 {
		t.Error("a refused request has stopped web")
	}
}

func presentStatesSucceed(c *Cluster, admin script) {
	admin.expect(clusterService+"NodeResume", `{"node": "s2"}`, http.StatusOK, "")
	admin.expect(clusterService+"VmAdd", `{"name": "web"}`, http.StatusOK, "")
	admin.expect(clusterService+"LiveMigrate", `{"vm": "web", "to": "`+c.Running("web")[0].Name+`"}`, http.StatusOK, "completed")
	admin.expect("/start"+clusterService+"VmStart", `{"name": "web", "wait": true}`, http.StatusOK, `"id"`) // though it ends at once
	admin.expect("/start"+clusterService+"VmStart", `{"name": "none"}`, http.StatusNotFound, "there is no highly available VM")
}

// openAPIDescribesTheResponses also fails for a description that is out of date: run `make openapi`.
func openAPIDescribesTheResponses(t *testing.T, c *Cluster, admin script) {
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(admin.expect("/openapi.json", "", http.StatusOK, "")))
	schemas := jsonschema.NewCompiler()
	if err != nil || schemas.AddResource("openapi.json", doc) != nil {
		t.Fatalf("openapi.json is invalid: %v", err)
	}
	checked := 0
	for _, r := range allRPCs(c.Nodes[0].Root()) {
		if who := r.allowed(); r.IsStreamingClient() || r.Output().Name() == "FilePiece" ||
			!who.Reader && !who.Operator && !who.Administrator {
			continue
		}
		path := "/" + string(r.Parent().FullName()) + "/" + string(r.Name())
		at := "openapi.json#/paths/" + strings.ReplaceAll(path, "/", "~1") + "/post/"
		request, err := schemas.Compile(at + "requestBody/content/application~1json/schema")
		if err != nil {
			t.Fatalf("%s is not described: %v", r.Name(), err)
		}
		for i := range r.Input().Fields().Len() {
			if f := r.Input().Fields().Get(i); f.ContainingOneof() == nil && len(request.Ref.AllOf) == 0 &&
				request.Ref.Properties[f.JSONName()] == nil {
				t.Errorf("the field %s is not described", f.FullName())
			}
		}
		needsQEMU := r.Name() == "MigrationCheck"
		if proto.GetExtension(r.Options(), apipb.E_Effect) != apipb.Effect_READS || r.IsStreamingServer() && r.Name() != "Events" || needsQEMU {
			continue
		}
		message, _ := r.about("web")
		body, _ := protojson.Marshal(message)
		status, text := admin.send(path, string(body))
		response := "default"
		if status == http.StatusOK {
			response, checked = "200", checked+1
		}
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err == nil {
			err = schemas.MustCompile(at + "responses/" + response + "/content/application~1json/schema").Validate(value)
		}
		if err != nil {
			t.Errorf("the response %d of %s differs from its description: %v", status, r.Name(), err)
		}
	}
	if checked < 40 {
		t.Errorf("only %d calls have succeeded", checked)
	}
}

func apiCertificateNamesTheAddress(t *testing.T, c *Cluster) {
	n := c.Nodes[1]
	res, err := n.Root().Cluster.ConfigExport(t.Context(), connect.NewRequest(&apipb.ConfigExportRequest{User: "anna"}))
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.X509KeyPair(res.Msg.Certificate, res.Msg.Key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	config.RootCAs.AppendCertsFromPEM(res.Msg.Ca)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	script{t: t, url: "https://" + n.opt.Listen, client: client}.expect(clusterService+"Status", "{}", http.StatusOK, "trio")
}
