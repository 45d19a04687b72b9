//quorate:tier test

package installed

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// output runs a program, and returns its standard output.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, said.String())
	}
	return string(out)
}

func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("files that match %s = %q, %v, want one", pattern, found, err)
	}
	return found[0]
}

// files lists the files that both packages must contain.
var files = []string{
	"/usr/sbin/clusterd", "/usr/sbin/noded", "/usr/bin/clusterctl", "/etc/quorate/clusterd.yaml", "/etc/quorate/noded.yaml",
	"/usr/lib/systemd/system/clusterd.service", "/usr/lib/systemd/system/noded.service", "/usr/lib/systemd/system/quorate-drain.service",
	"/usr/share/man/man1/clusterctl.1.gz", "/usr/share/man/man1/clusterctl-node-drain.1.gz", "/usr/share/man/man8/clusterd.8.gz",
	"/usr/share/man/man8/noded.8.gz",
	"/usr/share/bash-completion/completions/clusterctl", "/usr/share/doc/quorate/copyright",
	"/usr/share/doc/quorate/licenses/libiscsi_LGPL-2.1",
	"/usr/share/doc/quorate/licenses/libiscsi_NOTICE",
	"/usr/share/doc/quorate/licenses/novnc_MPL-2.0", "/usr/share/doc/quorate/licenses/xterm.js_LICENSE",
	"/usr/lib/quorate/drain", "/usr/lib/quorate/with-long-leases",
	"/etc/needrestart/conf.d/quorate.conf", "/usr/lib/systemd/network/50-quorate-tap.link",
}

// TestPackages checks that both packages contain all files, and name their dependencies as their distribution
// does.
func TestPackages(t *testing.T) {
	skip.UnlessSuite(t, "downloads")
	dir := t.TempDir()
	output(t, "make", "-C", "../..", "package", "BIN="+dir, testedClients())
	checkClients(t, dir)
	deb, rpm := onlyFile(t, dir, "quorate_*_amd64.deb"), onlyFile(t, dir, "quorate-*.x86_64.rpm")
	unpacked := t.TempDir()
	output(t, "dpkg-deb", "--extract", deb, unpacked)
	listed := strings.Fields(output(t, "rpm", "-qlp", rpm))
	for _, name := range files {
		if _, err := os.Stat(unpacked + name); err != nil {
			t.Error(err)
		}
		if !slices.Contains(listed, name) {
			t.Errorf("the .rpm has no %s", name)
		}
	}
	settings := []string{"/etc/needrestart/conf.d/quorate.conf", "/etc/quorate/clusterd.yaml", "/etc/quorate/noded.yaml"}
	if got := strings.Fields(output(t, "dpkg-deb", "--info", deb, "conffiles")); !slices.Equal(got, settings) {
		t.Errorf("conffiles = %q, want %q", got, settings)
	}
	for what, c := range map[string]struct {
		is    string
		wants []string
	}{
		".deb": {
			output(t, "dpkg-deb", "--field", deb, "Depends"), []string{"qemu-system-x86", "qemu-utils", "ovmf", "swtpm", "fuse3", "librdmacm1"},
		},
		".rpm": {output(t, "rpm", "-qRp", rpm), []string{"qemu-kvm", "qemu-img", "edk2-ovmf", "swtpm", "fuse3", "librdmacm"}},
	} {
		names := regexp.MustCompile(`[,\s]+`).Split(c.is, -1)
		for _, want := range c.wants {
			if !slices.Contains(names, want) {
				t.Errorf("the %s does not depend on %s: %s", what, want, c.is)
			}
		}
	}
	runsEverywhere(t, unpacked)
	checkInstall(t, dir, unpacked)
	version := output(t, "dpkg-deb", "--field", deb, "Version")
	release, err := os.ReadFile("../../VERSION")
	if err != nil || !strings.HasPrefix(version, strings.TrimSpace(string(release))) {
		t.Errorf("package version = %s, want the prefix %s from VERSION (read error: %v)", version, release, err)
	}
}

// runsEverywhere checks that the programs need only shared libraries that all supported distributions have,
// and only C library functions that Red Hat Enterprise Linux 9 (glibc 2.34) has.
func runsEverywhere(t *testing.T, root string) {
	t.Helper()
	have := []string{"libc.so.6", "libibverbs.so.1", "librdmacm.so.1"}
	for _, name := range []string{"/usr/sbin/clusterd", "/usr/sbin/noded", "/usr/bin/clusterctl"} {
		for _, m := range regexp.MustCompile(`\(NEEDED\).*\[(.*)\]`).FindAllStringSubmatch(output(t, "readelf", "-d", root+name), -1) {
			if !slices.Contains(have, m[1]) {
				t.Errorf("%s links against %s, want only %v", name, m[1], have)
			}
		}
		for _, m := range regexp.MustCompile(`GLIBC_2\.(\d+)`).FindAllStringSubmatch(output(t, "readelf", "--dyn-syms", "--wide", root+name),
			-1) {
			if len(m[1]) > 2 || len(m[1]) == 2 && m[1] > "34" {
				t.Errorf("%s needs %s, want at most GLIBC_2.34", name, m[0])
			}
		}
	}
}

// TestManPagesHaveAllFlags checks that the hand-written man pages list exactly the daemons' flags.
func TestManPagesHaveAllFlags(t *testing.T) {
	for _, daemon := range []string{"clusterd", "noded"} {
		source, err := os.ReadFile("../../cmd/" + daemon + "/options.go")
		if err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile("../../packaging/man/" + daemon + ".8")
		if err != nil {
			t.Fatal(err)
		}
		names := func(pattern, text string) (all []string) {
			for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
				all = append(all, m[1])
			}
			slices.Sort(all)
			return all
		}
		has := names(`set\.String(?:Var\([^,]+, |\()"([a-z-]+)"`, string(source))
		told := names(`\.BI --([a-z-]+) `, strings.ReplaceAll(string(page), `\-`, "-"))
		if len(has) == 0 || !slices.Equal(has, told) {
			t.Errorf("%s has the flags %q, but its man page lists %q", daemon, has, told)
		}
	}
}
