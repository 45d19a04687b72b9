package trio

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
)

// TestNewNodeDoesNotTakeABareMountPointForTheShare uses two nodes that have seen the ISO image share, and one
// that never has.
func TestNewNodeDoesNotTakeABareMountPointForTheShare(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "iso")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("share", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("cannot mount a file system: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	c := Start(t)
	refuses := func(n *Node) bool {
		res, err := n.Root().Cluster.MediaList(t.Context(), connect.NewRequest(&apipb.MediaListRequest{}))
		return err == nil && slices.ContainsFunc(res.Msg.Notes, func(note string) bool { return strings.Contains(note, "mount share on "+dir) })
	}
	configure := func(n *Node) {
		n.Stop()
		n.opt.MediaDir = dir
		n.Start()
		c.Until(n.Name+" has a current database", func() bool {
			_, err := n.Root().Cluster.BackupTargetList(t.Context(), connect.NewRequest(&apipb.BackupTargetListRequest{}))
			return err == nil
		})
	}
	for _, n := range c.Nodes[:2] {
		configure(n)
		if refuses(n) {
			t.Fatalf("%s refuses the mounted share", n.Name)
		}
	}
	if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
		t.Fatal(err)
	}
	configure(c.Nodes[2])
	for _, n := range c.Nodes {
		c.Until("`media list` on "+n.Name+" says that the share is not mounted", func() bool { return refuses(n) })
	}
	upload := c.Nodes[2].Root().Cluster.MediaAdd(t.Context())
	_ = upload.Send(&apipb.MediaAddRequest{Start: &apipb.MediumStart{Name: "a.iso", Size: 1}}) // the response has its error
	if _, err := upload.CloseAndReceive(); err == nil || !strings.Contains(err.Error(), "mount share on") {
		t.Errorf("an upload to the bare mount point: got %v, want a refusal", err)
	}
}
