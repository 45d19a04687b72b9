package trio

import (
	"crypto/ed25519"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/host/boot"
	"quorate/host/boot/osimage"
	"quorate/test/kit/skip"
)

func (c *Cluster) runUpdate(r *apipb.UpdateRunRequest) error {
	_, err := c.Nodes[0].Root().Cluster.UpdateRun(c.t.Context(), connect.NewRequest(r))
	return err
}

// installOnS2 has s1 download a file.
func (c *Cluster) installOnS2(file string) error {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, file) }))
	defer web.Close()
	return c.runUpdate(&apipb.UpdateRunRequest{ImageUrl: web.URL, Nodes: []string{"s2"}})
}

func (c *Cluster) awaitUpdate(text string) {
	c.t.Helper()
	c.Until("the update has "+text, func() bool { return strings.Contains(c.Status(c.Nodes[0]).Update.String(), text) })
}

func TestImageThatIsNotProvedIsUndone(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	c := Start(t) // without QEMU, so the probe guest fails
	s1, s2 := c.Nodes[0], c.Nodes[1]
	old, good := updateFile(t, imageOfAge("1.0", 91), builderKey), updateFile(t, imageOfAge("1.1", 0), builderKey)
	wantRefusal(t, "an image for a server with packages", c.installOnS2(good), "s2 was not installed from")
	s2.becomeAppliance(old)
	s1.becomeAppliance(old)
	c.awaitProblem("image of s2", "older than 90 days")
	badUpdatesAreRefused(t, c, old, good)

	check(t, c.installOnS2(good))
	s2.awaitReboot()
	s2.bootSlot("dev/sda5", "quorate.trial=960")
	c.Until("s2 notes the reason", func() bool { return strings.Contains(s2.readSystem(initrdDir+"state/boot.json"), "probe guest") })
	s2.writeSystem("proc/uptime", "901.00 1.00\n")
	s2.awaitReboot()
	s2.bootSlot("dev/sda4", "")
	c.awaitUpdate("s2 runs its old image: the new image was not proved before the server restarted: the probe guest did not start")
	awaitNodeState(c, s2, "up")

	_, err := s1.Root().Cluster.UpdateCancel(t.Context(), connect.NewRequest(&apipb.UpdateCancelRequest{}))
	check(t, err)
	s2.writeSystem("sys/block/md0/md/raid_disks", "2")
	for _, n := range c.Nodes {
		c.Until(n.Name+" has removed the file", func() bool {
			files, _ := os.ReadDir(filepath.Join(n.opt.SystemRoot, boot.SpoolDir))
			return len(files) == 0
		})
	}
	c.awaitProblem("s2 has lost a boot disk", "missing")
}

func badUpdatesAreRefused(t *testing.T, c *Cluster, old, good string) {
	_, otherKey, _ := ed25519.GenerateKey(nil)
	for want, file := range map[string]string{
		"not an update file": "<html>", "damaged": good[:len(good)-1], "already run": old,
		"not signed with a key":    updateFile(t, imageOfAge("1.1", 0), otherKey),
		"supports database format": updateFile(t, osimage.Manifest{Version: "0.9", Format: cluster.Format - 1}, builderKey),
	} {
		wantRefusal(t, "a bad file", c.installOnS2(file), want)
	}
	for want, r := range map[string]*apipb.UpdateRunRequest{
		"--image": {Packages: true}, "none of the nodes": {PreviousImage: true}, "https://HOST": {ImageUrl: "quorate.update"},
		"does not have that upload": {ImageUpload: "A"}, "choose one": {PreviousImage: true, Command: "true"},
		"must be from": {PreviousImage: true, LimitMs: 29_000},
	} {
		r.Nodes = []string{"s2"}
		wantRefusal(t, "a bad request", c.runUpdate(r), want)
	}
	c.Nodes[1].trustBuilder(otherKey)
	wantRefusal(t, "a file that only s1 trusts", c.installOnS2(good), "s2 has not accepted")
	c.Nodes[1].trustBuilder(builderKey)
	_, err := c.Administrator(c.Nodes[0]).Appliance.ImageUploadBegin(t.Context(), connect.NewRequest(&apipb.ImageUploadBeginRequest{}))
	wantRefusal(t, "an administrator's upload", err, "owner")
	if u := c.Status(c.Nodes[0]).Update; u != nil || c.Nodes[1].readSystem("dev/sda5") != "" {
		t.Fatalf("a refused update has touched a node: %v", u)
	}
}

func TestImageIsKeptAfterTheProbeGuestHasMigrated(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and Debian's qemu-system-x86")
	}
	c := StartWithQEMU(t, qemu)
	s1, s2 := c.Nodes[0], c.Nodes[1]
	old := updateFile(t, imageOfAge("1.0", 10), builderKey)
	s2.becomeAppliance(old)
	s1.becomeAppliance(old)
	boots := func(slot, version, previous string) {
		s2.awaitReboot()
		s2.bootSlot(slot, "quorate.trial=960")
		c.awaitUpdate(`"well"`)
		_, err := s1.Root().Cluster.UpdateCancel(t.Context(), connect.NewRequest(&apipb.UpdateCancelRequest{})) // spares the 30 s of health
		check(t, err)
		c.Until("s2 is in use with "+version, func() bool {
			n := c.Status(s1).Nodes[1]
			return n.State == "up" && n.Image.GetVersion() == version && n.PreviousImage.GetVersion() == previous
		})
	}
	check(t, c.installOnS2(updateFile(t, imageOfAge("1.1", 0), builderKey)))
	boots("dev/sda5", "1.1", "1.0")
	check(t, c.runUpdate(&apipb.UpdateRunRequest{PreviousImage: true, Nodes: []string{"s1", "s2"}}))
	boots("dev/sda4", "1.0", "1.1")
}
