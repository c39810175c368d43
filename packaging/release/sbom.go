package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// writeSBOMs writes a CycloneDX bill of materials for each architecture.
func (r *release) writeSBOMs() error {
	for _, arch := range r.archs {
		bom, err := r.sbom(arch)
		if err != nil {
			return fmt.Errorf("bill of materials for %s: %w", arch, err)
		}
		if err := r.create(fmt.Sprintf("binnacle_%s_linux_%s.cdx.json", r.version, arch), func(w io.Writer) error {
			return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) sbom(arch string) (*cdx.BOM, error) {
	components := map[string]cdx.Component{}
	var graph []cdx.Dependency
	var names []string
	for _, p := range programs {
		binary, err := os.ReadFile(r.binary("linux", arch, p.name))
		if err != nil {
			return nil, err
		}
		components[p.name] = cdx.Component{
			BOMRef: p.name, Type: cdx.ComponentTypeApplication, Name: p.name, Version: r.version, Licenses: licensesOf(license),
			Hashes: &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: fmt.Sprintf("%x", sha256.Sum256(binary))}},
		}
		libraries, err := r.libraries(p, arch)
		if err != nil {
			return nil, err
		}
		var refs []string
		for _, l := range libraries {
			components[l.BOMRef] = l
			refs = append(refs, l.BOMRef)
		}
		graph = append(graph, cdx.Dependency{Ref: p.name, Dependencies: &refs})
		names = append(names, p.name)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: r.time.Format(time.RFC3339), Component: &cdx.Component{
		BOMRef: "release", Type: cdx.ComponentTypeApplication, Name: "Binnacle", Version: r.version,
		Licenses: licensesOf(license),
	}}
	bom.Components = new(slices.SortedFunc(maps.Values(components), func(a, b cdx.Component) int { return strings.Compare(a.BOMRef, b.BOMRef) }))
	bom.Dependencies = new(append(graph, cdx.Dependency{Ref: "release", Dependencies: &names}))
	return bom, nil
}

// libraries returns the modules that the linker recorded in a program, and for the
// manager also the packages of its page.
func (r *release) libraries(p program, arch string) ([]cdx.Component, error) {
	info, err := buildinfo.ReadFile(r.binary("linux", arch, p.name))
	if err != nil {
		return nil, err
	}
	list := []cdx.Component{r.library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	list[0].Licenses = licensesOf("BSD-3-Clause")
	for _, m := range info.Deps {
		list = append(list, r.library("golang", m.Path, m.Version))
	}
	if p.name != manager.name {
		return list, nil
	}
	page, err := r.pagePackages()
	for _, p := range page {
		list = append(list, r.library("npm", p.name, p.version))
	}
	return list, err
}

func (r *release) library(ecosystem, name, version string) cdx.Component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	purl := "pkg:" + ecosystem + "/" + escape(name) + "@" + escape(version)
	return cdx.Component{
		BOMRef: purl, PackageURL: purl, Type: cdx.ComponentTypeLibrary, Name: name, Version: version,
		Licenses: licensesOf(r.licenses[name+"@"+version]...),
	}
}

// licensesOf returns nil for no SPDX id.
func licensesOf(ids ...string) *cdx.Licenses {
	if len(ids) == 0 {
		return nil
	}
	var list cdx.Licenses
	for _, id := range ids {
		list = append(list, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	return &list
}

// npmPackage is a dependency of the page; dir is relative to web/.
type npmPackage struct{ name, version, dir string }

// pagePackages returns the packages that the page needs at run time.
func (r *release) pagePackages() ([]npmPackage, error) {
	data, err := r.read("web/package-lock.json")
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version          string
			Dev, DevOptional bool
		}
	}
	if err := json.Unmarshal(data, &lock); err != nil {
		return nil, fmt.Errorf("web/package-lock.json: %w", err)
	}
	var list []npmPackage
	for _, dir := range slices.Sorted(maps.Keys(lock.Packages)) {
		if p := lock.Packages[dir]; dir != "" && !p.Dev && !p.DevOptional {
			nested := strings.Split(dir, "node_modules/")
			list = append(list, npmPackage{nested[len(nested)-1], p.Version, dir})
		}
	}
	return list, nil
}
