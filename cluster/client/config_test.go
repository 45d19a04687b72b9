package client_test

import (
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/cluster/trust"
)

// nodeOf returns a node of a new cluster and its administrator's configuration.
func nodeOf(t *testing.T, id string) (*trust.Identity, client.Config) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	a, err := trust.NewAuthority(id)
	check(err)
	self, err := trust.OpenSelf(filepath.Join(t.TempDir(), "identity"), "s1")
	check(err)
	csr, err := self.Request()
	check(err)
	cert, err := a.SignNode(csr, id, "s1", 1)
	check(err)
	ca, key, err := a.PEM()
	check(err)
	node, err := self.Join(trust.Bundle{NodeCert: cert, CACert: ca, CAKey: key, GossipKey: make([]byte, 32)})
	check(err)
	adminCert, adminKey, err := a.SignAdmin(id, "anna")
	check(err)
	return node, client.Config{Cluster: id, CA: string(ca), Certificate: string(adminCert), Key: string(adminKey)}
}

// serveAPI serves a node's API and returns its address.
func serveAPI(t *testing.T, node *trust.Identity) string {
	t.Helper()
	mux := http.NewServeMux()
	mux.Handle(apipbconnect.NewClusterServiceHandler(server{}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conf := node.APIServerTLS([]string{"h2", "http/1.1"}, "raft")
	s := &http.Server{Handler: mux, TLSConfig: conf, ErrorLog: log.New(io.Discard, "", 0)}
	done := make(chan struct{})
	go func() { defer close(done); _ = s.ServeTLS(l, "", "") }()
	t.Cleanup(func() { s.Close(); <-done })
	return l.Addr().String()
}

func TestAdministratorReachesHisCluster(t *testing.T) {
	node, config := nodeOf(t, "c1")
	stranger, _ := nodeOf(t, "c2")
	config.Address = serveAPI(t, node)
	c, err := client.Remote(config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	checkCallAndStream(t, c)
	// Without a cluster address, the first reachable node is used.
	config.Nodes, config.Address = []string{"127.0.0.1:1", config.Address}, ""
	c2, err := client.Remote(config)
	if err != nil {
		t.Fatal(err)
	}
	defer c2.Close()
	checkCallAndStream(t, c2)
	// The server at the address may belong to another cluster.
	config.Address = serveAPI(t, stranger)
	c3, err := client.Remote(config)
	if err != nil {
		t.Fatal(err)
	}
	defer c3.Close()
	if _, err := c3.Cluster.Version(t.Context(), connect.NewRequest(&apipb.VersionRequest{})); err == nil ||
		!strings.Contains(err.Error(), "not a node of this cluster") {
		t.Fatalf("Version from another cluster's node = %v, want a verification error", err)
	}
}

// writeConfigs writes access files with the given names and returns their directory.
func writeConfigs(t *testing.T, files map[string]client.Config) string {
	t.Helper()
	dir := t.TempDir()
	for name, c := range files {
		text, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestConfigIsFoundByNameAndAddress(t *testing.T) {
	_, config := nodeOf(t, "a")
	files := map[string]client.Config{}
	for name, address := range map[string]string{"a": "192.0.2.1:7400", "b": "[2001:db8::1]:7400", "c": ""} {
		c := config
		c.Cluster = name
		c.Address = address
		c.Nodes = []string{"192.0.2.9:7400"}
		files[name+".yaml"] = c
	}
	dir := writeConfigs(t, files)
	for by, want := range map[string]string{
		"a": "a", "A": "a", "192.0.2.1": "a", "192.0.2.1:7400": "a", "2001:db8::1": "b", "[2001:DB8::1]": "b", "c": "c",
	} {
		if got, err := client.FindConfig(dir, by); err != nil || got.Cluster != want {
			t.Errorf("FindConfig(%s) = %v, %v, want %s", by, got.Cluster, err, want)
		}
	}
	for _, by := range []string{"d", ""} {
		if _, err := client.FindConfig(dir, by); !errors.Is(err, client.ErrNoConfig) {
			t.Errorf("FindConfig(%q) = %v, want ErrNoConfig", by, err)
		}
	}
	if _, err := client.FindConfig(filepath.Join(dir, "none"), "a"); !errors.Is(err, client.ErrNoConfig) {
		t.Errorf("FindConfig in a missing directory = %v, want ErrNoConfig", err)
	}
	if err := os.Chmod(filepath.Join(dir, "a.yaml"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := client.FindConfig(dir, "a"); err == nil || !strings.Contains(err.Error(), "others may read it") {
		t.Errorf("FindConfig of a world-readable file = %v, want a permission error", err)
	}
	if _, err := client.FindConfig(dir, "b"); err != nil {
		t.Errorf("another cluster's file: %v", err)
	}
}

// TestConfigWithExactNameWins checks that an exact name wins over a name that differs only in case.
func TestConfigWithExactNameWins(t *testing.T) {
	_, config := nodeOf(t, "a")
	config.Nodes = []string{"192.0.2.9:7400"}
	upper, lower := config, config
	upper.Cluster, lower.Cluster = "Prod", "prod"
	dir := writeConfigs(t, map[string]client.Config{"1.yaml": upper, "2.yaml": lower})
	for by, want := range map[string]string{"prod": "prod", "Prod": "Prod", "PROD": "Prod"} {
		if got, err := client.FindConfig(dir, by); err != nil || got.Cluster != want {
			t.Errorf("FindConfig(%s) = %v, %v, want %s", by, got.Cluster, err, want)
		}
	}
}

// TestDamagedConfigAffectsOnlyItsCluster checks that other clusters stay usable, and that the error names the
// damaged file and the remedy.
func TestDamagedConfigAffectsOnlyItsCluster(t *testing.T) {
	_, config := nodeOf(t, "good")
	config.Nodes = []string{"192.0.2.9:7400"}
	text, err := config.Encode()
	if err != nil {
		t.Fatal(err)
	}
	cut := config
	cut.Key = cut.Key[:len(cut.Key)/2]
	cut.Cluster = "cut"
	dir := writeConfigs(t, map[string]client.Config{"good.yaml": config, "other-name.yaml": cut, "empty.yaml": {}})
	for name, text := range map[string]string{
		"a-bad.yaml": "cluster: [", "half.yaml": string(text)[:len(text)/2], "binary.yaml": "\x00\x01",
		"windows.YML": "\ufeff" + strings.NewReplacer("\n", "\r\n", "cluster: good", "Cluster: windows").Replace(string(text)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "folder.yaml"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, cluster := range []string{"good", "windows"} {
		if c, err := client.FindConfig(dir, cluster); err != nil || c.Cluster != cluster {
			t.Errorf("FindConfig(%s) = %v, %v, want that cluster", cluster, c.Cluster, err)
		}
	}
	for cluster, file := range map[string]string{
		"a-bad": "a-bad.yaml", "cut": "other-name.yaml", "binary": "binary.yaml", "empty": "empty.yaml",
	} {
		_, err := client.FindConfig(dir, cluster)
		if err == nil || errors.Is(err, client.ErrNoConfig) || !strings.Contains(err.Error(), filepath.Join(dir, file)+" is damaged") ||
			!strings.Contains(err.Error(), "clusterctl config export") {
			t.Errorf("FindConfig(%s) = %v, want an error that names %s and the remedy", cluster, err, file)
		}
	}
	if _, err := client.FindConfig(dir, "none"); !errors.Is(err, client.ErrNoConfig) || !strings.Contains(err.Error(), "a-bad.yaml") {
		t.Errorf("FindConfig(none) = %v, want ErrNoConfig that lists the damaged files", err)
	}
}
