package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

func TestComputerThatIsNoNodeUsesItsOnlyCluster(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	check := func(wantStatus int, want string) {
		t.Helper()
		var errs bytes.Buffer
		a := kit.NewApp(nil, &bytes.Buffer{}, &errs)
		a.OS = "windows"
		if status := execute(t.Context(), a, []string{"status"}); status != wantStatus || !strings.Contains(errs.String(), want) {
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
