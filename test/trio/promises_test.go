package trio

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
	"quorate/test/kit/wait"
)

// problemWith returns the problem whose text has all the words, or nil.
func (c *Cluster) problemWith(words ...string) *apipb.ProblemInfo {
	for _, p := range c.Status(c.Nodes[0]).Problems {
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(p.Text, word) }) {
			return p
		}
	}
	return nil
}

func (c *Cluster) awaitProblem(words ...string) {
	c.t.Helper()
	c.Until("status has a problem with "+strings.Join(words, ", "), func() bool { return c.problemWith(words...) != nil })
}

func (c *Cluster) awaitNoProblem(words ...string) {
	c.t.Helper()
	c.Until("status has no problem with "+strings.Join(words, ", "), func() bool { return c.problemWith(words...) == nil })
}

// edit changes the settings file of a VM, as root with an editor would.
func (b *backupBench) edit(name string, change func(*vm.Settings)) {
	folder := filepath.Join(b.dir, Volume, name)
	settings, err := vm.Load(folder)
	b.must(nil, err)
	change(&settings)
	text, err := settings.Encode()
	b.must(nil, err)
	b.must(nil, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
}

func TestStatusNamesAVMThatCouldNotStart(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	kernel := filepath.Join(t.TempDir(), "vmlinuz")
	for _, name := range []string{"halved", "local", "whole"} {
		b.create(name, "data")
	}
	b.must(nil, os.Rename(b.disk("halved"), b.disk("halved")+".away"))
	b.edit("local", func(s *vm.Settings) { s.Kernel = kernel })
	b.awaitProblem("halved could not start", b.disk("halved"))
	b.awaitProblem("local could not start", kernel)
	if p := b.problemWith("whole"); p != nil {
		t.Errorf("a VM with all its files has the problem %q", p.Text)
	}
	b.must(nil, os.Rename(b.disk("halved")+".away", b.disk("halved")))
	b.must(nil, os.WriteFile(kernel, nil, 0o644))
	b.awaitNoProblem("could not start")
}

func TestStatusNamesAHistoryThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	c := Start(t)
	n := c.Nodes[1]
	n.Stop()
	if err := os.RemoveAll(n.opt.HistoryDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.opt.HistoryDir(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.Start()
	warns := func() bool { return c.problemWith(n.Name+" cannot write its history", "not a directory") != nil }
	if !wait.True(time.Minute+patience, warns) { // the first write is at the end of a minute
		t.Fatalf("the problems are %v, want one about the history of %s", c.Status(c.Nodes[0]).Problems, n.Name)
	}
}

func TestStatusNamesWhatAFailoverWouldLack(t *testing.T) {
	t.Parallel()
	c := Start(t)
	api := c.Nodes[0].Root().Cluster
	c.Machine(c.Nodes[0], "pinned")
	owner := &apipb.NodeNames{Names: []string{c.Running("pinned")[0].Name}}
	if _, err := api.GroupSet(t.Context(), connect.NewRequest(&apipb.GroupSetRequest{Name: "pinned", Possible: owner})); err != nil {
		t.Fatal(err)
	}
	c.awaitProblem("pinned could not start on another node", "possible owner")

	network := &apipb.VirtualNetworkSetRequest{Name: "lan", Add: true, Bridge: new("br-nowhere")}
	if _, err := api.VirtualNetworkSet(t.Context(), connect.NewRequest(network)); err != nil {
		t.Fatal(err)
	}
	c.awaitProblem("lan", "br-nowhere")

	idle := c.Nodes[slices.IndexFunc(c.Nodes[:], func(n *Node) bool { return n.Name != owner.Names[0] })]
	if _, err := api.NodeDrain(t.Context(), connect.NewRequest(&apipb.NodeDrainRequest{Node: idle.Name})); err != nil {
		t.Fatal(err)
	}
	c.awaitProblem(idle.Name + " is drained")
}

func TestStatusNamesABackupThatCouldNotBeRestored(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("m", "data")
	b.create("unscheduled", "data")
	point := b.night("m")
	report, err := b.api.BackupReport(t.Context(), connect.NewRequest(&apipb.BackupReportRequest{}))
	b.must(nil, err)
	if !strings.HasSuffix(report.Msg.Summary, "without a recent restore point: 1") {
		t.Errorf("the report says %q, but one VM has no restore point", report.Msg.Summary)
	}
	// A node checks its targets once a minute, and at its start.
	restart := func() {
		for _, n := range b.Nodes {
			n.Stop()
			n.Start()
		}
	}
	b.must(nil, os.RemoveAll(filepath.Join(b.target, "m", point.Id)))
	restart()
	b.awaitProblem("restore point of m is missing", point.Id)
	b.must(nil, os.Rename(b.target, b.target+".away"))
	restart()
	b.awaitProblem("backup target", "cannot be used")
}

func TestReplicaThatItsSiteCouldNotStartIsNotCurrent(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	a.edit("m", func(s *vm.Settings) { s.Networks = []vm.Network{{Name: "only-here", MAC: "52:54:00:00:00:01"}} })
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	for _, site := range []*backupBench{b, a} {
		site.awaitProblem("replica of m could not be started", "only-here")
		if state := site.Status(site.Nodes[0]).Replicas[0].State; state == "current" {
			t.Errorf("the replica is %s, although it could not be started", state)
		}
	}
	a.edit("m", func(s *vm.Settings) { s.Networks = nil })
	a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
	a.awaitNoProblem("replica of m")
}

func TestStatusNamesACertificateThatEnds(t *testing.T) {
	t.Parallel()
	c := Start(t)
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(48 * time.Hour)}
	certificate, _ := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	path := filepath.Join(t.TempDir(), "console.pem")
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	n := c.Nodes[1]
	n.Stop()
	n.opt.Console.Certificate, n.opt.Console.Key = path, path
	n.Start()
	c.awaitProblem("certificate of "+n.Name, path)
}
