package main

import (
	"io"
	"path/filepath"
	"regexp"
)

var (
	chartVersions    = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)
	manifestVersions = regexp.MustCompile(`(image: "binnacle-\w+:|app\.kubernetes\.io/version: ")[^"]+`)
)

// writeChart writes the Helm chart and the plain manifests, both set to the images
// of this release.
func (r *release) writeChart() error {
	t := newTree()
	t.addDir("", filepath.Join(r.source, "packaging/kubernetes/chart"))
	t.add("Chart.yaml", 0o644, chartVersions.ReplaceAll(t.files["Chart.yaml"].data, []byte("$1: "+r.version)))
	if err := r.create("binnacle-"+r.version+".tgz", func(w io.Writer) error { return t.writeTarGz(w, "binnacle/", r.time) }); err != nil {
		return err
	}
	for _, name := range []string{"single", "group"} {
		if err := r.create("binnacle_"+r.version+"_kubernetes-"+name+".yaml", func(w io.Writer) error {
			manifest, err := r.read("packaging/kubernetes/" + name + ".yaml")
			if err != nil {
				return err
			}
			_, err = w.Write(manifestVersions.ReplaceAll(manifest, []byte("${1}"+r.version)))
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}
