package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster/client"
)

func TestComputerThatIsNoNodeUsesItsOnlyCluster(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	check := func(wantStatus int, want string) {
		t.Helper()
		var errs bytes.Buffer
		a := newApp(nil, &bytes.Buffer{}, &errs)
		a.system = "windows"
		if status := a.execute(t.Context(), []string{"status"}); status != wantStatus || !strings.Contains(errs.String(), want) {
			t.Errorf("status ends with %d and %q, want %d and %q", status, errs.String(), wantStatus, want)
		}
	}
	add := func(name string) {
		if err := os.WriteFile(filepath.Join(home, "quorate", name+".yaml"), []byte("cluster: "+name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check(client.ExitNotFound, "sign in with `clusterctl login ADDRESS`")
	if err := os.Mkdir(filepath.Join(home, "quorate"), 0o700); err != nil {
		t.Fatal(err)
	}
	add("north")
	check(client.ExitFailed, "north.yaml is damaged")
	add("south")
	check(client.ExitUsage, "(north, south): choose one with --cluster")
}

func TestWindowsPathsAreNotSentToTheCluster(t *testing.T) {
	a := &app{system: "windows"}
	for _, named := range []string{`C:\iso\server.iso`, `.\server.iso`, `\\files\iso\server.iso`, "C:/iso/server.iso"} {
		if got, err := a.fileOrMedium(named); err == nil || !strings.Contains(err.Error(), "clusterctl media add") {
			t.Errorf("fileOrMedium(%q) = %q, %v, want the advice to upload it", named, got, err)
		}
	}
	for _, named := range []string{"server.iso", "/srv/server.iso"} {
		if got, err := a.fileOrMedium(named); got != named || err != nil {
			t.Errorf("fileOrMedium(%q) = %q, %v, want it unchanged", named, got, err)
		}
	}
}
