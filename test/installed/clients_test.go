package installed

import (
	"archive/zip"
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	"quorate/test/kit/skip"
)

// testedClients returns the setting for `make package`. Each system takes over a minute to compile, so macOS is among the slow tests.
// On amd64 it differs from arm64 only for the compiler.
func testedClients() string {
	if skip.All() {
		return "CLIENTS=windows/amd64 darwin/arm64"
	}
	return "CLIENTS=windows/amd64"
}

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
	programs := map[string]string{"windows": "*_windows_amd64/clusterctl.exe"}
	if skip.All() {
		output(t, "tar", "-C", unpacked, "-xf", onlyFile(t, dir, "clusterctl_*_macos_arm64.tar.gz"))
		programs["darwin"] = "*_macos_arm64/clusterctl"
	}
	for system, pattern := range programs {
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
