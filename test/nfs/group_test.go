//quorate:tier test

package nfs

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/network/address"
	"quorate/resources"
	"quorate/resources/filesystem"
	"quorate/resources/share"
)

// These tests run a group with a disk, a share on that disk, and an address. Its programs start in the node's
// namespaces, and call the same product packages as clusterd does.

const (
	// stepEnv makes the test binary perform one step for the group, on the node where it runs.
	stepEnv = "QUORATE_NFS_STEP"
	// disksDir is visible to both nodes, like a volume.
	disksDir    = "/disks"
	groupMount  = "/files"
	groupExport = groupMount + "/pub"
	groupIP     = "10.0.0.60"
	subnet      = "10.0.0.0/24"
	// stepLimit is shorter than the time after which an NFS server expires a client.
	stepLimit = time.Minute
)

func TestMain(m *testing.M) {
	do, is := map[string]func(context.Context) error{"start": startGroup, "stop": stopGroup}[os.Getenv(stepEnv)]
	if !is {
		os.Exit(m.Run())
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	if err := do(ctx); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

var (
	groupDisk  = filesystem.Filesystem{Image: disksDir + "/files.img", Mount: groupMount}
	groupShare = share.Share{
		Server: share.Local(), Path: groupExport, Clients: []string{subnet}, Options: resources.ShareOptions + ",no_root_squash,insecure",
	}
)

func startGroup(ctx context.Context) error {
	if err := errors.Join(filesystem.Create(ctx, groupDisk.Image, 32<<20), groupDisk.Start(ctx)); err != nil {
		return err
	}
	if err := groupShare.Start(ctx); err != nil {
		return err
	}
	if runs, err := groupShare.Check(ctx, false); !runs || err != nil {
		return fmt.Errorf("exported = %v: %w", runs, err)
	}
	at, err := address.Find(netip.MustParsePrefix(subnet))
	if err != nil {
		return err
	}
	ip := netip.MustParseAddr(groupIP)
	return errors.Join(at.Add(ip, netip.MustParsePrefix(subnet)), at.Announce(ip))
}

func stopGroup(ctx context.Context) error {
	return errors.Join(address.Remove(netip.MustParseAddr(groupIP)), groupShare.Stop(ctx), groupDisk.Stop(ctx))
}

// serves turns a client into a node with its own NFS server and mounts.
func (c *client) serves(t *testing.T) {
	t.Helper()
	must(t, c.inside(func() error {
		err := errors.Join(unix.Unshare(unix.CLONE_NEWNS), unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""),
			unix.Mount("nfsd", nfsdDir, "nfsd", 0, ""), unix.Mount("lib", "/var/lib/nfs", "tmpfs", 0, ""))
		for _, name := range []string{"etab", "rmtab"} { // as the package makes them
			err = errors.Join(err, os.WriteFile("/var/lib/nfs/"+name, nil, 0o600))
		}
		for _, told := range [][2]string{
			{"versions", "-3 +4 +4.1 +4.2"},
			{"nfsv4leasetime", fmt.Sprint(leaseSeconds)},
			{"nfsv4gracetime", fmt.Sprint(leaseSeconds)},
			{"threads", "8"},
		} {
			err = errors.Join(err, write(filepath.Join(nfsdDir, told[0]), told[1]))
		}
		return err
	}))
	must(t, os.MkdirAll(c.dir, 0o755))
	log, err := os.Create(filepath.Join(c.dir, "mountd.log"))
	must(t, err)
	cmd := exec.Command("rpc.mountd", "--foreground", "--no-nfs-version", "2", "--no-nfs-version", "3")
	cmd.Stdout, cmd.Stderr = log, log
	must(t, c.inside(cmd.Start))
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if b, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s: %s", log.Name(), b)
		}
	})
}

// takesStep performs one step for the group on this node.
func (c *client) takesStep(t *testing.T, step string) time.Duration {
	t.Helper()
	cmd := exec.Command("/bin/nfs.test")
	cmd.Env = append(os.Environ(), stepEnv+"="+step)
	var out []byte
	began := time.Now()
	if err := c.inside(func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
		t.Fatalf("%s on %s: %v: %s", step, c.own, err, out)
	}
	return time.Since(began)
}

// groupMoves checks that a client with an open file neither blocks the group's move nor loses the file.
func groupMoves(t *testing.T, a, one, other *client) {
	must(t, os.MkdirAll(disksDir, 0o755))
	must(t, unix.Mount("disks", disksDir, "tmpfs", 0, ""))
	one.serves(t)
	other.serves(t)
	one.takesStep(t, "start")
	dir := filepath.Join(a.dir, "files")
	must(t, os.MkdirAll(dir, 0o755))
	must(t, a.inside(func() error {
		return unix.Mount(groupIP+":"+groupExport, dir, "nfs", 0, fmt.Sprintf("%s,addr=%s,clientaddr=%s", plain, groupIP, a.own))
	}))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	f, err := os.Create(filepath.Join(dir, "open"))
	must(t, err)
	defer f.Close()
	for i, nodes := range [][2]*client{{one, other}, {other, one}} {
		_, err = fmt.Fprint(f, i)
		must(t, errors.Join(err, f.Sync()))
		t.Logf("stopped after %v, with a file open", nodes[0].takesStep(t, "stop"))
		t.Logf("started after %v", nodes[1].takesStep(t, "start"))
	}
	began := time.Now()
	_, err = f.WriteString("2")
	must(t, errors.Join(err, f.Sync()))
	t.Log("written to after ", time.Since(began))
	if b, err := os.ReadFile(f.Name()); err != nil || string(b) != "012" {
		t.Errorf("file contents = %q, %v, want \"012\"", b, err)
	}
	must(t, f.Close())
	t.Logf("stopped after %v, without one", one.takesStep(t, "stop"))
}
