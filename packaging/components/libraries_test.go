package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

func TestDebianPackages(t *testing.T) {
	path := filepath.Join(t.TempDir(), "packages.tsv")
	list := "package\tversion\tlicences\tsources\nlibstdc++6\t1:14.2+b1\tGPL-3+;Expat\tgcc=14.2\nquorate\t1\tApache-2.0\t\n"
	if err := os.WriteFile(path, []byte(list), 0o644); err != nil {
		t.Fatal(err)
	}
	const want = "pkg:deb/debian/libstdc%2B%2B6@1:14.2%2Bb1?distro=trixie"
	got, err := debianPackages(path)
	if err != nil || len(got) != 1 || got[0].PackageURL != want || len(*got[0].Licenses) != 2 {
		t.Errorf("got %+v, %v, want only %s, with two licences", got, err, want)
	}
}

func TestToolsOfTheConsoleAreNoComponents(t *testing.T) {
	got, err := npmPackages("../../node/web/tools/package-lock.json")
	has := func(purl string) bool {
		return slices.ContainsFunc(got, func(c cdx.Component) bool { return strings.HasPrefix(c.PackageURL, purl) })
	}
	if err != nil || !has("pkg:npm/%40novnc/novnc@") || has("pkg:npm/eslint@") {
		t.Errorf("got %+v, %v, want noVNC and no linter", got, err)
	}
}

func TestLicenceMustBeKnown(t *testing.T) {
	if ids, err := licensesIn("../.."); err != nil || !slices.Equal(ids, []string{"Apache-2.0"}) {
		t.Errorf("Quorate has the licences %v, %v, want Apache-2.0", ids, err)
	}
	if ids, err := licensesIn(t.TempDir()); err == nil {
		t.Errorf("an empty directory has the licences %v, want an error", ids)
	}
}
