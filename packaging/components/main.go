// Components writes the list of what each download of a release contains, as CycloneDX 1.6 in JSON. `make release` runs it in the top
// directory of the source.
package main

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

type release struct {
	version, libiscsi string
	dir, programs     string
}

func main() {
	var r release
	flag.StringVar(&r.version, "version", "", "version of the release")
	flag.StringVar(&r.libiscsi, "libiscsi", "", "version of Debian's libiscsi-dev that was linked")
	flag.StringVar(&r.dir, "release", "", "directory of the downloads")
	flag.StringVar(&r.programs, "programs", "", "directory of the programs that the downloads contain")
	flag.Parse()
	bom, err := r.describe()
	if err == nil {
		err = cdx.NewBOMEncoder(os.Stdout, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "Cannot list the components:", err)
		os.Exit(1)
	}
}

// describe returns a graph: Quorate depends on its downloads, and each of them on its contents.
func (r release) describe() (*cdx.BOM, error) {
	entries, err := os.ReadDir(r.dir)
	if err != nil {
		return nil, err
	}
	all := map[string]cdx.Component{}
	var graph []cdx.Dependency
	link := func(ref string, parts []cdx.Component) {
		refs := []string{}
		for _, part := range parts {
			all[part.BOMRef] = part
			refs = append(refs, part.BOMRef)
		}
		slices.Sort(refs)
		graph = append(graph, cdx.Dependency{Ref: ref, Dependencies: new(slices.Compact(refs))})
	}
	var downloads []cdx.Component
	for _, entry := range entries {
		file, fileErr := download(filepath.Join(r.dir, entry.Name()))
		parts, partsErr := r.contents(entry.Name())
		if err := errors.Join(fileErr, partsErr); err != nil {
			return nil, fmt.Errorf("%s: %w", entry.Name(), err)
		}
		downloads = append(downloads, file)
		link(file.BOMRef, parts)
	}
	link("quorate", downloads)

	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Component: &cdx.Component{
		BOMRef: "quorate", Type: cdx.ComponentTypeApplication, Name: "Quorate", Version: r.version, Licenses: spdxLicenses("Apache-2.0"),
	}}
	byRef := func(a, b cdx.Component) int { return strings.Compare(a.BOMRef, b.BOMRef) }
	bom.Components = new(slices.SortedFunc(maps.Values(all), byRef))
	bom.Dependencies = &graph
	return bom, nil
}

// contents returns the components of others in a download.
func (r release) contents(name string) ([]cdx.Component, error) {
	switch filepath.Ext(name) {
	case ".deb", ".rpm":
		return r.serverContents()
	case ".iso", ".update":
		server, serverErr := r.serverContents()
		installer, installerErr := goModules(r.programs, "quorate-appliance")
		debian, debianErr := debianPackages(filepath.Join(r.dir, "quorate-"+r.version+"-packages.tsv"))
		return slices.Concat(server, installer, debian), errors.Join(serverErr, installerErr, debianErr)
	case ".zip":
		return goModules(filepath.Join(r.programs, strings.TrimSuffix(name, ".zip")), "clusterctl.exe")
	case ".gz":
		return goModules(filepath.Join(r.programs, strings.TrimSuffix(name, ".tar.gz")), "clusterctl")
	case ".tar", ".tsv":
		return nil, nil // the sources and the list of packages have no programs
	}
	return nil, errors.New("its contents are unknown; describe them in packaging/components")
}

func (r release) serverContents() ([]cdx.Component, error) {
	modules, modulesErr := goModules(r.programs, "clusterd", "noded", "clusterctl")
	scripts, scriptsErr := npmPackages("node/web/tools/package-lock.json")
	// No package manager records these. packaging/files installs their notices.
	others := []cdx.Component{
		library("deb/debian", "libiscsi-dev", r.libiscsi, spdxLicenses("LGPL-2.1-or-later")),
		library("npm", "pako", "1.0.3", spdxLicenses("MIT", "Zlib")), // noVNC's vendor/pako/README.md
		library("npm", "fxa-common-password-list", "0.0.4", spdxLicenses("CC-BY-SA-3.0")),
	}
	return slices.Concat(modules, scripts, others), errors.Join(modulesErr, scriptsErr)
}

func download(path string) (cdx.Component, error) {
	file, err := os.Open(path)
	if err != nil {
		return cdx.Component{}, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	name := filepath.Base(path)
	hashes := []cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: hex.EncodeToString(sum.Sum(nil))}}
	return cdx.Component{BOMRef: name, Type: cdx.ComponentTypeFile, Name: name, Hashes: &hashes}, err
}
