package installed

import (
	"archive/zip"
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
)

// testedClients omits macOS on amd64, which differs from arm64 only for the compiler and would take another minute.
const testedClients = "CLIENTS=windows/amd64 darwin/arm64"

// checkClients checks the archives with clusterctl in dir.
func checkClients(t *testing.T, dir string) {
	t.Helper()
	unpacked := t.TempDir()
	archive, err := zip.OpenReader(onlyFile(t, dir, "clusterctl_*_windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if err := os.CopyFS(unpacked, archive); err != nil {
		t.Fatal(err)
	}
	output(t, "tar", "-C", unpacked, "-xf", onlyFile(t, dir, "clusterctl_*_macos_arm64.tar.gz"))
	for system, pattern := range map[string]string{"windows": "*_windows_amd64/clusterctl.exe", "darwin": "*_macos_arm64/clusterctl"} {
		program := onlyFile(t, unpacked, pattern)
		info, err := buildinfo.ReadFile(program)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []debug.BuildSetting{{Key: "GOOS", Value: system}, {Key: "CGO_ENABLED", Value: "0"}} {
			if !slices.Contains(info.Settings, want) {
				t.Errorf("%s was built with %v, want %v", program, info.Settings, want)
			}
		}
		for _, name := range []string{"LICENSE", "licenses/go_LICENSE", "licenses/github.com_spf13_cobra_LICENSE.txt"} {
			if _, err := os.Stat(filepath.Join(filepath.Dir(program), name)); err != nil {
				t.Error(err)
			}
		}
	}
}
