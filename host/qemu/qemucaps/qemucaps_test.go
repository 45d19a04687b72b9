package qemucaps

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"quorate/test/kit/skip"
)

func TestFeaturesFollowTheInstalledProgram(t *testing.T) {
	skip.IfShort(t)
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	program := filepath.Join(t.TempDir(), "qemu")
	install := func(script string) {
		t.Helper()
		if err := os.WriteFile(program+".new", []byte("#!/bin/bash\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(program+".new", program); err != nil {
			t.Fatal(err)
		}
	}
	const withhold = `s/"zstd"/"other"/g; s/"e1000e"/"other"/; /"id": "filter"/s/"return"/"error"/`
	for _, c := range []struct {
		script string
		has    bool
	}{
		{fmt.Sprintf(`exec %s "$@" > >(stdbuf -oL sed '%s')`, qemu, withhold), false},
		{fmt.Sprintf(`exec %s "$@"`, qemu), true},
	} {
		install(c.script)
		build, err := Of(t.Context(), program)
		if err != nil || build.Zstd != c.has || build.SnapshotFilter != c.has || slices.Contains(build.Devices, "e1000e") != c.has {
			t.Errorf("%s: zstd %v, filter %v, %d devices, error %v; want zstd, filter and e1000e = %v",
				c.script, build.Zstd, build.SnapshotFilter, len(build.Devices), err, c.has)
		}
	}
	install("exit 1")
	if _, err := Of(t.Context(), program); err == nil {
		t.Error("Of succeeded for a program that exits with status 1")
	}
}
