package installed

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"

	"quorate/test/kit/skip"
)

const releaseEnv = "QUORATE_RELEASE"

// TestRelease builds the last commit twice, in different directories, and the second time without Go's cache. The images are not
// compared as a whole, because each has Debian's packages of its moment.
func TestRelease(t *testing.T) {
	if os.Getenv(releaseEnv) == "" {
		skip.OnRequest(t, "run `make soak SUITE=reproducible`")
	}
	key := filepath.Join(t.TempDir(), "key")
	output(t, "openssl", "genpkey", "-algorithm", "ed25519", "-out", key)
	first := buildRelease(t, key)
	output(t, "env", "-C", first, "sha256sum", "--check", "--strict", "SHA256SUMS")
	checkComponents(t, first)

	t.Setenv("GOCACHE", t.TempDir())
	t.Setenv("TZ", "Asia/Tokyo")
	second := buildRelease(t, key)
	for _, pattern := range []string{"*.deb", "*.rpm", "*windows_amd64.zip", "*macos_arm64.tar.gz", "*macos_amd64.tar.gz"} {
		t.Run(pattern, func(t *testing.T) { output(t, "cmp", onlyFile(t, first, pattern), onlyFile(t, second, pattern)) })
	}
	if installerOf(t, first) != installerOf(t, second) {
		t.Error("the two builds of quorate-appliance differ")
	}
}

func buildRelease(t *testing.T, key string) (dir string) {
	clone := t.TempDir()
	output(t, "git", "clone", "--quiet", "../..", clone)
	output(t, "make", "-C", clone, "release", "SOURCES=no", "KEY="+key)
	dir = filepath.Join(clone, "bin", "release")
	t.Log(output(t, "ls", "-l", dir))
	return dir
}

func installerOf(t *testing.T, release string) string {
	dir := t.TempDir()
	output(t, "osirrox", "-indev", onlyFile(t, release, "*.update"), "-extract", "/root.squashfs", dir+"/root.squashfs")
	return output(t, "unsquashfs", "-cat", onlyFile(t, dir, "*.squashfs"), "usr/sbin/quorate-appliance")
}

func checkComponents(t *testing.T, dir string) {
	data, err := os.ReadFile(onlyFile(t, dir, "*.cdx.json"))
	if err != nil {
		t.Fatal(err)
	}
	var bom cdx.BOM
	if err := cdx.NewBOMDecoder(bytes.NewReader(data), cdx.BOMFileFormatJSON).Decode(&bom); err != nil {
		t.Fatal(err)
	}
	contents := map[string][]string{}
	for _, d := range *bom.Dependencies {
		if d.Dependencies != nil {
			contents[d.Ref] = *d.Dependencies
		}
	}
	for pattern, want := range map[string]string{
		"*.deb": "pkg:golang/go.etcd.io/raft/v3@", "*.rpm": "pkg:npm/%40novnc/novnc@", "*.zip": "pkg:golang/github.com/spf13/cobra@",
		"*.iso": "pkg:deb/debian/qemu-system-x86@", "*.update": "pkg:deb/debian/linux-image-",
	} {
		name := filepath.Base(onlyFile(t, dir, pattern))
		if !slices.ContainsFunc(contents[name], func(ref string) bool { return strings.HasPrefix(ref, want) }) {
			t.Errorf("the components of %s lack %s", name, want)
		}
	}
	sums := output(t, "cat", filepath.Join(dir, "SHA256SUMS"))
	for _, c := range *bom.Components {
		if c.Type == cdx.ComponentTypeFile && !strings.Contains(sums, (*c.Hashes)[0].Value+"  "+c.Name) {
			t.Errorf("SHA256SUMS and the list of components disagree about %s", c.Name)
		}
	}
}
