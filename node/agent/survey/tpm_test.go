package survey

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	"quorate/test/kit/skip"
)

func TestProbeTPMStartsSwtpm(t *testing.T) {
	skip.IfShort(t)
	real, err := exec.LookPath("swtpm")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the package swtpm")
	}
	bin, err := os.MkdirTemp("", "swtpm-") // swtpm's user must be able to enter it
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(bin)
	os.Chmod(bin, 0o755)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	for name, c := range map[string]struct{ script, fault string }{
		"it works":                {`exec ` + real + ` "$@"`, ""},
		"it may not store state":  {`chmod 500 /proc/self/fd/4; exec ` + real + ` "$@"`, "Permission denied"},
		"it may not use a socket": {`exec ` + real + ` "$@" 3</dev/null`, "no response to CMD_SET_DATAFD"},
	} {
		if err := os.WriteFile(filepath.Join(bin, "swtpm"), []byte("#!/bin/sh\n"+c.script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		volume, p := t.TempDir(), &apipb.Program{Name: "swtpm", Installed: true}
		ProbeTPM(t.Context(), []*apipb.Program{p}, volume)
		if !strings.Contains(p.Fault, c.fault) || c.fault == "" && p.Fault != "" {
			t.Errorf("%s: the fault is %q, want %q", name, p.Fault, c.fault)
		}
		if left, _ := os.ReadDir(volume); len(left) > 0 {
			t.Errorf("%s: files on the volume after the probe = %v, want none", name, left)
		}
	}
}
