package test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestPackageExtendsTheAppArmorProfileOfSwtpm runs the package's script with fakes of AppArmor's programs.
func TestPackageExtendsTheAppArmorProfileOfSwtpm(t *testing.T) {
	dir := t.TempDir()
	profile := filepath.Join(dir, "usr.bin.swtpm")
	local := filepath.Join(dir, "local/usr.bin.swtpm")
	loaded := filepath.Join(dir, "loaded")
	write := func(path, text string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(dir, "bin/aa-enabled"), "#!/bin/sh\n")
	write(filepath.Join(dir, "bin/apparmor_parser"), "#!/bin/sh\necho \"$@\" >"+loaded+"\n")
	t.Setenv("PATH", filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	configure := func(action, want string, reloads bool) {
		t.Helper()
		os.Remove(loaded)
		if out, err := exec.Command("../packaging/apparmor/configure", action, dir).CombinedOutput(); err != nil {
			t.Fatalf("configure %s: %v: %s", action, err, out)
		}
		got, _ := os.ReadFile(local)
		args, _ := os.ReadFile(loaded)
		if string(got) != want || strings.Contains(string(args), profile) != reloads {
			t.Errorf("after %s the local rules are %q, want %q; the parser got %q", action, got, want, args)
		}
	}
	configure("add", "", false) // Debian has no profile
	const own, ours = "/srv/** r,", `include if exists "/usr/share/quorate/apparmor/swtpm"`
	write(profile, "")
	write(local, own)
	configure("add", own+"\n"+ours+"\n", true)
	configure("add", own+"\n"+ours+"\n", true) // an upgrade may have changed the rules
	configure("remove", own+"\n", true)
	configure("remove", own+"\n", false)
}
