package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

// packageFormats holds what differs between the families of distributions.
var packageFormats = map[string]struct {
	packager     nfpm.Packager
	exactVersion string // the syntax of a dependency
	zshFolder    string
}{
	"deb": {deb.Default, "%s (= %s)", "zsh/vendor-completions"},
	"rpm": {rpm.DefaultRPM, "%s = %s", "zsh/site-functions"},
}

func (r *release) writePackages(format string) error {
	for _, arch := range r.archs {
		for _, p := range programs {
			if err := r.writePackage(format, arch, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *release) writePackage(format, arch string, p program) error {
	family := packageFormats[format]
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: p.name, Description: p.description, Arch: arch, Version: r.version, Release: "1",
		Section: "net", Priority: "optional", Maintainer: "The Binnacle authors",
		Homepage: homepage, License: license, MTime: r.time, DisableGlobbing: true,
	})
	info.RPM.BuildHost = "localhost"
	info.Recommends = []string{"ca-certificates"}
	for _, name := range p.needs {
		// A tilde sorts a pre-release before its release.
		version := strings.Replace(r.version, "-", "~", 1) + "-" + info.Release
		info.Depends = append(info.Depends, fmt.Sprintf(family.exactVersion, name, version))
	}

	// nfpm reads everything from disk.
	dir, err := os.MkdirTemp("", "binnacle-package")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	t := newTree()
	stage := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		t.err = errors.Join(t.err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600))
		return path
	}
	add := func(kind, from, to string, mode int64) {
		info.Contents = append(info.Contents, &files.Content{
			Type: kind, Source: from, Destination: to,
			FileInfo: &files.ContentFileInfo{Mode: fs.FileMode(mode), MTime: r.time},
		})
	}

	r.install(t, p, arch, "/usr")
	add(files.TypeDir, "", "/usr/share/doc/"+p.name, 0o755)
	for name, f := range t.files {
		add(files.TypeFile, stage(name, f.data), "/usr/"+strings.Replace(name, "zsh/site-functions", family.zshFolder, 1), f.mode)
	}
	if p.config != "" {
		add(files.TypeDir, "", "/etc/binnacle", 0o755)
		add(files.TypeDir, "", "/usr/share/binnacle", 0o755)
		// tmpfiles.d narrows the mode once the service's group exists.
		add(files.TypeConfigNoReplace, filepath.Join(dir, "share/binnacle", p.config), "/etc/binnacle/"+p.config, 0o644)
		script := func(name string) string {
			return stage(name, bytes.ReplaceAll(t.read(r.source, "packaging/linux", name), []byte("@SERVICE@"), []byte(p.name)))
		}
		info.Scripts = nfpm.Scripts{PostInstall: script("postinstall.sh"), PreRemove: script("preremove.sh"), PostRemove: script("postremove.sh")}
		info.Depends = append(info.Depends, "systemd")
	}
	if t.err != nil {
		return t.err
	}
	return r.create(fmt.Sprintf("%s_%s_%s.%s", p.name, r.version, arch, format), func(w io.Writer) error {
		return family.packager.Package(info, w)
	})
}
