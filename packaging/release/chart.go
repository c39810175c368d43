package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"regexp"
)

const (
	chartName = "binnacle"
	// defaultChartRepository is the chart's place below the registry's path.
	defaultChartRepository = "charts/" + chartName
)

var (
	chartVersions   = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)
	emptyRegistry   = regexp.MustCompile(`(?m)^  registry: ""$`)
	manifestImages  = regexp.MustCompile(`image: "(binnacle-\w+):[^"]+`)
	manifestVersion = regexp.MustCompile(`(app\.kubernetes\.io/version: ")[^"]+`)
)

// writeChart writes the Helm chart and the plain manifests, both set to the images
// of this release.
func (r *release) writeChart() error {
	t := newTree()
	t.addDir("", filepath.Join(r.source, "packaging/kubernetes/chart"))
	metadata := chartVersions.ReplaceAll(t.files["Chart.yaml"].data, []byte("$1: "+r.version))
	t.add("Chart.yaml", 0o644, metadata)
	// The chart gets no digests, because they would overrule a user's image.tag.
	values := t.files["values.yaml"].data
	if len(emptyRegistry.FindAll(values, -1)) != 1 {
		return errors.New("values.yaml must have one empty image.registry")
	}
	t.add("values.yaml", 0o644, emptyRegistry.ReplaceAllLiteral(values, fmt.Appendf(nil, "  registry: %q", r.registry)))

	var archive bytes.Buffer
	if err := t.writeTarGz(&archive, "binnacle/", r.time); err != nil {
		return err
	}
	if err := r.createWith("binnacle-"+r.version+".tgz", archive.Bytes()); err != nil {
		return err
	}
	chart, err := newChartImage(metadata, archive.Bytes())
	if err != nil {
		return err
	}
	if err := r.addUpload(r.chartRepository, chart); err != nil {
		return err
	}
	return r.writeManifests()
}

func (r *release) writeManifests() error {
	image := `image: "` + path.Join(r.registry, "${1}") + ":" + r.version
	for _, name := range []string{"single", "group"} {
		manifest, err := r.read("packaging/kubernetes/" + name + ".yaml")
		if err != nil {
			return err
		}
		manifest = manifestImages.ReplaceAll(manifest, []byte(image))
		manifest = manifestVersion.ReplaceAll(manifest, []byte("${1}"+r.version))
		if err := r.createWith("binnacle_"+r.version+"_kubernetes-"+name+".yaml", manifest); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) createWith(name string, content []byte) error {
	return r.create(name, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}
