package main

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"go.uber.org/zap/zapcore"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/trust"
	"quorate/node/clusterd"
	"quorate/node/options"
	testport "quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// write writes a configuration file the way a Windows editor does.
func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestEveryKeyHasItsEffect starts a clusterd with every key set in its configuration file and noded.yaml, and
// checks the effect of each key.
func TestEveryKeyHasItsEffect(t *testing.T) {
	skip.IfShort(t)
	dir, err := os.MkdirTemp("", "cd") // a short path, because it contains a unix socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	port, measured := testport.Reserve(t), testport.Reserve(t)
	name := filepath.Join(dir, "clusterd.yaml")
	write(t, name, fmt.Sprintf(`name: srv7
state: %[1]s/state
run: %[1]s/run
etc: %[1]s/etc
storage: %[1]s/storage
media: %[1]s/iso
listen: "127.0.0.1:%[2]d"
keeper-port: 7501
gossip-port: 7502
profile: wan
accel: tcg
qemu: /usr/bin/env
networks:
  Clients: br7
metrics:
  listen: "127.0.0.1:%[3]d"
  token_file: %[1]s/token
log-level: error
`, dir, port, measured))
	write(t, filepath.Join(dir, "etc", "noded.yaml"), "initiator: iqn.2026-11.test:srv7\nrealtime: false\n")
	key, err := trust.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "etc", "enroll.key"), base64.StdEncoding.EncodeToString(key)+"\n")
	opt, err := readOptions([]string{"--config", name})
	if err != nil {
		t.Fatal(err)
	}
	if opt.StorageDir != dir+"/storage" || opt.Networks["Clients"] != "br7" || opt.QEMU != "/usr/bin/env" ||
		opt.Log.Core().Enabled(zapcore.WarnLevel) {
		t.Errorf("options = %+v, want the file's storage, networks, QEMU and log level", opt)
	}
	n := started(t, opt.Node)
	defer n.Stop()
	c := client.Local(dir + "/run/clusterd.sock")
	defer c.Close()
	checkDescription(t, c, port)
	checkMetrics(t, filepath.Join(dir, "token"), measured)
	serveFakeNoded(t, dir+"/run")
	if _, err := os.Stat(dir + "/state/identity"); err != nil {
		t.Errorf("state: %v", err)
	}
	createCluster(t, c)
	show, err := c.Cluster.Status(t.Context(), connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	if got := show.Msg.GetProfile().GetName(); got != "wan" {
		t.Errorf("the cluster's profile = %q, want wan", got)
	}
	if err := os.Mkdir(dir+"/iso", 0o700); err != nil {
		t.Fatal(err)
	}
	add := c.Cluster.MediaAdd(t.Context())
	sum := sha256.Sum256([]byte("data"))
	if err := add.Send(&apipb.MediaAddRequest{
		Start: &apipb.MediumStart{Name: "a.iso"}, Data: []byte("data"), End: &apipb.MediumEnd{Size: 4, Sha256: sum[:]},
	}); err != nil {
		t.Fatal(err)
	}
	if one, err := add.CloseAndReceive(); err != nil || one.Msg.Medium.Path != dir+"/iso/a.iso" {
		t.Errorf("MediaAdd = %v, %v, want the image in the configured directory", one, err)
	}
}

func started(t *testing.T, opt options.Node) *clusterd.Node {
	t.Helper()
	n, err := clusterd.New(opt)
	if err == nil {
		err = n.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// createCluster creates a single-node cluster, giving the node's name in upper case.
func createCluster(t *testing.T, c *client.Client) {
	t.Helper()
	stream, err := c.Cluster.Create(t.Context(), connect.NewRequest(&apipb.CreateRequest{Name: "c", Nodes: []string{"SRV7"}}))
	if err != nil {
		t.Fatal(err)
	}
	for stream.Receive() {
	}
	if err := stream.Err(); err != nil {
		t.Fatal(err)
	}
}

// TestMemberStartsWithInvalidEnrolmentKey checks that only a server that is yet to be enrolled needs a valid
// enrolment key.
func TestMemberStartsWithInvalidEnrolmentKey(t *testing.T) {
	dir, err := os.MkdirTemp("", "cd")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	opt := options.Node{
		Name: "srv7", StateDir: dir + "/state", RunDir: dir + "/run", EtcDir: dir + "/etc", StorageDir: dir + "/storage",
		Listen: fmt.Sprintf("127.0.0.1:%d", testport.Reserve(t)), Accel: "tcg",
	}
	n := started(t, opt)
	c := client.Local(dir + "/run/clusterd.sock")
	serveFakeNoded(t, dir+"/run")
	createCluster(t, c)
	c.Close()
	n.Stop()
	write(t, dir+"/etc/enroll.key", "no key at all")
	if err := os.Chmod(dir+"/etc/enroll.key", 0o644); err != nil {
		t.Fatal(err)
	}
	started(t, opt).Stop()
}

// checkMetrics requests the metrics with and without the right token.
func checkMetrics(t *testing.T, file string, port int) {
	t.Helper()
	write(t, file, "t0ken\n")
	for token, want := range map[string]int{"t0ken": http.StatusOK, "another": http.StatusUnauthorized} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/metrics", port), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		status := 0
		wait.For(t, "the metrics server listens", func() bool {
			if res, err := http.DefaultClient.Do(req); err == nil {
				status = res.StatusCode
				res.Body.Close()
			}
			return status != 0
		})
		if status != want {
			t.Errorf("metrics status with token %s = %d, want %d", token, status, want)
		}
	}
}

func checkDescription(t *testing.T, c *client.Client, port int) {
	t.Helper()
	d, err := c.Node.Describe(context.Background(), connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	m := d.Msg
	accel := "tcg"
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		accel = "none"
	}
	got := fmt.Sprint(m.Name, m.ApiPort, m.KeeperPort, m.GossipPort, m.Accelerator, m.Initiator)
	if want := fmt.Sprint("srv7", uint32(port), uint32(7501), uint32(7502), accel, "iqn.2026-11.test:srv7"); got != want {
		t.Errorf("it is %s, want %s", got, want)
	}
}

// TestFileAsPeopleWriteIt checks that keys and values are accepted regardless of case and separators.
func TestFileAsPeopleWriteIt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "clusterd.yaml")
	write(t, name, "NAME: s1\nkeeper_port: '7501'\nGossip-Port: 7502\naccel: TCG\nprofile: Fast\nlog_level: ERROR\nnetworks:\n"+
		"\tServer_LAN: br7\n")
	opt, err := readOptions([]string{"--config", name})
	if err != nil {
		t.Fatal(err)
	}
	opt.EnsureDefaults()
	if err := opt.Validate(); err != nil || opt.Name != "s1" || opt.KeeperPort != 7501 || opt.GossipPort != 7502 || opt.Accel != "tcg" ||
		opt.Profile != "fast" || opt.Networks["Server_LAN"] != "br7" {
		t.Errorf("options = %+v, Validate = %v, want the values of the file and no error", opt, err)
	}
	if opt, err = readOptions([]string{"--config", name, "--accel", "KVM"}); err != nil {
		t.Fatal(err)
	}
	opt.EnsureDefaults()
	if opt.Accel != "kvm" {
		t.Errorf("Accel with --accel KVM = %q, want kvm", opt.Accel)
	}
}

// TestLaterYAMLDocumentsAreIgnored checks that only the first YAML document is read, so that an existing file
// keeps working.
func TestLaterYAMLDocumentsAreIgnored(t *testing.T) {
	name := filepath.Join(t.TempDir(), "clusterd.yaml")
	write(t, name, "name: srv7\n---\nnotes: [of ours]\n")
	if opt, err := readOptions([]string{"--config", name}); err != nil || opt.Name != "srv7" {
		t.Errorf("options = %+v, %v, want the name srv7 from the first document", opt, err)
	}
}

func TestBadOptions(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for text, says := range map[string]string{
		"nam: s1": "did you mean name?", "qemu: qemu-kvm": "qemu-kvm", "accel: kvmm": "did you mean kvm?", "name: s1\nkeper-port: 1": "line 2",
		"keeper-port: 1\nkeeper_port: 2": "already", "profile: hasty": "hasty", "listen: 7400": "7400", "keeper-port: 70000": "70000",
		"gossip-port: -1": "-1", "metrics:\n  listen: 7403": "host:port", "metrics:\n  lisen: x": "did you mean listen?",
		"metrics:\n  listen: :7403\n  client-ca: /x": "certificate", "state: relative": "relative", "name: -s1": "-s1",
		"log-level: loud": "loud", "networks: [br0]": "line 1",
	} {
		name := filepath.Join(t.TempDir(), "clusterd.yaml")
		write(t, name, text)
		opt, err := readOptions([]string{"--config", name})
		if err == nil {
			_, err = clusterd.New(opt.Node)
		}
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("starting with %s = %v, want an error containing %q", text, err, says)
		}
	}
	if _, err := readOptions([]string{"--config", none}); err == nil || !strings.Contains(err.Error(), none) {
		t.Errorf("options with a missing file = %v, want an error that names the file", err)
	}
}

// TestCheckStartsNothing checks that --check only reports whether clusterd would start with the settings.
func TestCheckStartsNothing(t *testing.T) {
	args := os.Args
	defer func() { os.Args = args }()
	for text, want := range map[string]int{"accel: tcg\n": 0, "acel: tcg\n": 2, "accel: tgc\n": 2} {
		name := filepath.Join(t.TempDir(), "clusterd.yaml")
		write(t, name, text)
		os.Args = []string{"clusterd", "--config", name, "--check"}
		if got := run(); got != want {
			t.Errorf("%q: exit status %d, want %d", text, got, want)
		}
	}
}
