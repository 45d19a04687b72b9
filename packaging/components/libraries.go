package main

import (
	"cmp"
	"debug/buildinfo"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
)

// library returns a component with its package URL, which leaves slashes and colons unescaped (purl-spec, "Character encoding").
func library(kind, name, version string, licenses *cdx.Licenses) cdx.Component {
	purl := fmt.Sprintf("pkg:%s/%s@%s", kind, url.QueryEscape(name), url.QueryEscape(version))
	purl = strings.NewReplacer("%2F", "/", "%3A", ":").Replace(purl)
	return cdx.Component{BOMRef: purl, PackageURL: purl, Type: cdx.ComponentTypeLibrary, Name: name, Version: version, Licenses: licenses}
}

func spdxLicenses(ids ...string) *cdx.Licenses {
	var licenses cdx.Licenses
	for _, id := range ids {
		licenses = append(licenses, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	return &licenses
}

// goModules returns the modules that the linker has recorded in the programs of a directory.
func goModules(dir string, programs ...string) ([]cdx.Component, error) {
	var components []cdx.Component
	var modules []string
	for _, program := range programs {
		info, err := buildinfo.ReadFile(filepath.Join(dir, program))
		if err != nil {
			return nil, err
		}
		components = append(components, library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go"), spdxLicenses("BSD-3-Clause")))
		for _, module := range info.Deps {
			module = cmp.Or(module.Replace, module)
			modules = append(modules, module.Path+"@"+module.Version)
		}
	}
	slices.Sort(modules)
	arguments := append([]string{"list", "-m", "-f", "{{.Path}} {{.Version}} {{.Dir}}"}, slices.Compact(modules)...)
	list := exec.Command(cmp.Or(os.Getenv("GO"), "go"), arguments...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
		ids, err := licensesIn(fields[2])
		if err != nil {
			return nil, fmt.Errorf("module %s: %w", fields[0], err)
		}
		components = append(components, library("golang", fields[0], fields[1], spdxLicenses(ids...)))
	}
	return components, nil
}

// licenseFile matches the licences that packaging/licenses copies into the downloads.
var licenseFile = regexp.MustCompile(`^(LICEN[SC]E|COPYING)`)

func licensesIn(dir string) (ids []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if entry.IsDir() || !licenseFile.MatchString(entry.Name()) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		for _, match := range licensecheck.Scan(text).Match {
			ids = append(ids, match.ID)
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("%s has no known licence; check that it may be distributed", dir)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// npmPackages returns the packages of a lock file that are not only for development (npm's package-lock.json, "packages").
func npmPackages(path string) (components []cdx.Component, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version, License string
			Dev              bool
		}
	}
	if err := json.Unmarshal(data, &lock); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for location, p := range lock.Packages {
		if location != "" && !p.Dev {
			names := strings.Split(location, "node_modules/")
			components = append(components, library("npm", names[len(names)-1], p.Version, &cdx.Licenses{{Expression: p.License}}))
		}
	}
	return components, nil
}

// debianPackages reads the output of packaging/iso/list-packages. Debian's names of licences are not SPDX's identifiers.
func debianPackages(path string) (components []cdx.Component, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	table := csv.NewReader(file)
	table.Comma = '\t'
	table.FieldsPerRecord = 4
	table.LazyQuotes = true
	rows, err := table.ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(rows) < 2 {
		return nil, fmt.Errorf("%s lists no package; build the image again", path)
	}
	for _, row := range rows[1:] {
		if row[0] == "quorate" {
			continue
		}
		var licenses cdx.Licenses
		for name := range strings.SplitSeq(row[2], ";") {
			licenses = append(licenses, cdx.LicenseChoice{License: &cdx.License{Name: name}})
		}
		component := library("deb/debian", row[0], row[1], &licenses)
		component.PackageURL += "?distro=trixie"
		components = append(components, component)
	}
	return components, nil
}
