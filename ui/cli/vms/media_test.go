package vms

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

func TestWindowsPathsAreNotSentToTheCluster(t *testing.T) {
	a := &kit.App{OS: "windows"}
	for _, named := range []string{`C:\iso\server.iso`, `.\server.iso`, `\\files\iso\server.iso`, "C:/iso/server.iso"} {
		if got, err := fileOrMedium(a, named); err == nil || !strings.Contains(err.Error(), "clusterctl media add") {
			t.Errorf("fileOrMedium(%q) = %q, %v, want the advice to upload it", named, got, err)
		}
	}
	for _, named := range []string{"server.iso", "/srv/server.iso"} {
		if got, err := fileOrMedium(a, named); got != named || err != nil {
			t.Errorf("fileOrMedium(%q) = %q, %v, want it unchanged", named, got, err)
		}
	}
}

// TestMediaHintDoesNotReopenPipe checks that a pipe, as in media add <(xz -dc a.xz), is not opened again,
// which would block forever.
func TestMediaHintDoesNotReopenPipe(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[string]string{
		"raw": "vm create NAME --image a`", "xz": "unpack it and add the contents", "zip": "unpack it and add the contents",
	} {
		for _, file := range []string{pipe, "-"} {
			said := make(chan string, 1)
			go func() { said <- mediaUse(&apipb.MediumInfo{Name: "a", Kind: kind, Size: 9}, file) }()
			select {
			case text := <-said:
				if !strings.Contains(text, want) {
					t.Errorf("mediaUse of %s from %s = %q, want %q", kind, file, text, want)
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("mediaUse of %s from %s blocks on the pipe", kind, file)
			}
		}
	}
}

// TestLocalPathsAreRefusedForRemoteCluster checks that relative paths of local files are not sent to a remote
// cluster.
func TestLocalPathsAreRefusedForRemoteCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("here.iso", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ named, here, away string }{
		{"", "", ""},
		{"here.iso", dir + "/here.iso", "here.iso"},
		{"there.iso", "there.iso", "there.iso"},
		{"/srv/a.iso", "/srv/a.iso", "/srv/a.iso"},
		{"./here.iso", dir + "/here.iso", "clusterctl media add ./here.iso"},
	} {
		if got, err := fileOrMedium((&kit.App{OS: "linux"}), c.named); got != c.here || err != nil {
			t.Errorf("fileOrMedium(%q) on a node = %q, %v, want %q", c.named, got, err, c.here)
		}
		got, err := fileOrMedium((&kit.App{OS: "linux", ClusterName: "c"}), c.named)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.away) {
			t.Errorf("fileOrMedium(%q) for a remote cluster = %q, want %q", c.named, got, c.away)
		}
	}
}
