package trio

import (
	"bytes"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"quorate/cluster/api/apipb"
	chromium "quorate/test/browser"
	"quorate/test/kit/skip"
)

// ownerInChromium adds an owner, who signs in at the first node.
func ownerInChromium(t *testing.T, c *Cluster) *chromium.Owner {
	n := c.Nodes[0]
	_, err := n.Root().Accounts.AccountAdd(t.Context(),
		connect.NewRequest(&apipb.AccountAddRequest{Name: "olga", Password: userPassword, Grants: []*apipb.GrantInfo{{Role: "owner"}}}))
	check(t, err)
	host, _, err := net.SplitHostPort(n.opt.Console.Listen)
	check(t, err)
	return chromium.Start(t, chromium.Options{Hosts: []string{host}}).SignInOwner(consoleOf(n).String(), "olga", userPassword)
}

// startServer runs a program until the test ends, and prints its output if the test fails.
func startServer(t *testing.T, env []string, program string, args ...string) *os.Process {
	var output bytes.Buffer
	server := exec.CommandContext(t.Context(), program, args...)
	server.Env = append(os.Environ(), env...)
	server.Stdout = &output
	server.Stderr = &output
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, server.Start())
	t.Cleanup(func() {
		_ = server.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", program, &output)
		}
	})
	return server.Process
}

// writeInto replaces a file at once, because a server may be reading it.
func writeInto(t *testing.T, dir, name, text string) {
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path+".new", []byte(text), 0o700))
	check(t, os.Rename(path+".new", path))
}

func TestChoreCopiesInS3(t *testing.T) {
	skip.UnlessChores(t)
	objects := s3mem.New()
	check(t, objects.CreateBucket("far"))
	server := httptest.NewServer(gofakes3.New(objects).Server())
	t.Cleanup(server.Close)
	b := newBackupBench(t)
	b.create("web", "data")
	o := ownerInChromium(t, b.Cluster)
	o.Begin("/backups", "Protection…", "Bucket", "s3://far/trio", "S3 server", server.URL, "Access key", "access")
	o.Confirm("s3://far/trio", "Secret key", "secret")
	o.Visit("/backups")
	o.Press("Back up now…")
	o.Fill("All VMs", "yes")
	o.Press("Apply")
	b.Until("the bucket has a restore point of web", func() bool {
		list, err := objects.ListBucket("far", nil, gofakes3.ListBucketPage{})
		check(t, err)
		return slices.ContainsFunc(list.Contents, func(object *gofakes3.Content) bool {
			return strings.HasPrefix(object.Key, "trio/web/") && strings.HasSuffix(object.Key, "index.json")
		})
	})
}

func TestChorePairing(t *testing.T) {
	skip.UnlessChores(t)
	near := newBackupBench(t)
	far := newBackupBench(t)
	far.must(far.api.ClusterSet(t.Context(), connect.NewRequest(&apipb.ClusterSetRequest{Name: "far"})))
	near.create("web", "data")
	there := ownerInChromium(t, far.Cluster)
	there.Begin("/replicas", "Invite a cluster")
	there.Confirm("Enter this line")
	line := there.TextOf("listing")

	here := ownerInChromium(t, near.Cluster)
	here.Begin("/replicas", "Accept an invitation")
	here.Confirm("This cluster is paired with far", "The line", line[:40]+"\n"+line[40:]) // as e-mail wraps it
	here.Visit("/replicas")
	here.Press("Replicate a VM")
	here.Press("Apply")
	far.Until("the other site has a restore point of web", func() bool {
		res, err := far.api.ReplicaPoints(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "web"}))
		return err == nil && len(res.Msg.Points) > 0
	})
	there.Visit("/replicas")
	there.Sees("web")
}

// TestChoreNewNode also reads the node's page. A script stands in for journalctl, because the nodes are not units of systemd.
func TestChoreNewNode(t *testing.T) {
	skip.UnlessChores(t)
	tools := t.TempDir()
	writeInto(t, tools, "journalctl", "#!/bin/sh\necho \"<b>entry</b> $4\"\n")
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	b := newBackupBench(t)
	s4 := b.server(len(b.Nodes), filepath.Join(filepath.Dir(b.dir), "s4"))
	s4.opt.QEMU = noQEMU
	s4.Start()
	t.Cleanup(s4.PowerOff)
	claim, err := s4.Root().Cluster.ConsoleLogin(t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	check(t, err)
	o := ownerInChromium(t, b.Cluster)
	o.Begin("/nodes", "Add a node", "Address of the server", s4.opt.Listen)
	o.Confirm("is a node now", "Its claim code", claim.Msg.Code)
	b.Until("s4 reaches the backup target", func() bool {
		res, err := s4.Root().Cluster.BackupTargetList(t.Context(), connect.NewRequest(&apipb.BackupTargetListRequest{}))
		return err == nil && len(res.Msg.Targets) == 1 && res.Msg.Targets[0].Size > 0
	})
	o.Begin("/node?name=s4", "Log…")
	o.Confirm("<b>entry</b> --unit=clusterd.service")
	o.Sees("--unit=noded.service")
}
