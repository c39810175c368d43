// Command release builds what a release publishes: archives, Debian and RPM
// packages, container images, the Helm chart, bills of materials, release notes
// and checksums. `make dist` runs it. The same commit and Go version yield the
// same bytes.
//
// With -registry, as in `make publish`, it also pushes the images and the chart. It leaves
// attestations and the page of the release to .github/workflows/release.yaml.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	homepage = "https://github.com/binnacle-project/binnacle"
	license  = "Apache-2.0"
)

var architectures = []string{"amd64", "arm64"}

// release is one run of the builder.
type release struct {
	source  string // the checkout
	work    string // programs, man pages and other intermediate files
	out     string
	version string
	commit  string
	time    time.Time // of every file
	archs   []string
	// licenses are the SPDX ids of each library's licenses, by NAME@VERSION.
	licenses map[string][]string

	// registry is the host and path to which the release is published, or empty.
	registry string
	// chartRepository is the chart's place below that path.
	chartRepository string
	// publishesStandIns says that a published release has the images with KrakenD's name. Any other always has them.
	publishesStandIns bool
	uploads           []upload
}

func main() {
	log.SetFlags(0)
	var r release
	flag.StringVar(&r.source, "source", "..", "`DIR` of the checkout")
	flag.StringVar(&r.out, "out", "../dist", "`DIR` for the release; an earlier release in it is replaced")
	flag.StringVar(&r.version, "version", "", "`VERSION` of the files (default from binnacle.go and git)")
	flag.StringVar(&r.registry, "registry", "", "`HOST/PATH` to which the images and the chart are pushed (default none)")
	chart := flag.String("chart", "", "`PATH` of the chart below -registry (default "+defaultChartRepository+")")
	flag.BoolVar(&r.publishesStandIns, "krakend-images", false, "with -registry, keep the two images that have KrakenD's name")
	archs := flag.String("archs", "", "`LIST` of architectures (default all)")
	formats := flag.String("formats", "", "`LIST` of tar, deb, rpm, image and chart (default all)")
	flag.Parse()
	r.chartRepository = cmp.Or(*chart, defaultChartRepository)
	if err := r.run(*archs, *formats); err != nil {
		log.Fatalf("release: %v", err)
	}
}

func (r *release) run(archList, formatList string) error {
	formats, err := choose("format", formatList, allFormats)
	if err != nil {
		return err
	}
	if r.archs, err = choose("architecture", archList, architectures); err != nil {
		return err
	}
	if r.source, err = filepath.Abs(r.source); err != nil {
		return err
	}
	if err := r.identify(); err != nil {
		return err
	}
	// The folder stays, so that Go links only the programs that changed.
	r.work = filepath.Join(r.source, "bin", "release")
	r.registry = strings.TrimRight(r.registry, "/")
	if r.publishes() {
		if err := r.checkPublishing(formats); err != nil {
			return err
		}
	}
	if err := clearOutput(r.out); err != nil {
		return err
	}
	if err := r.compile(); err != nil {
		return err
	}
	if err := r.pack(formats); err != nil {
		return err
	}
	log.Printf("Binnacle %s is in %s.", r.version, r.out)
	return r.publish()
}

// allFormats has the images before the chart, so that no published chart names a missing image.
var allFormats = []string{"tar", "deb", "rpm", "image", "chart"}

// pack turns the contents of r.work into the files of the release.
func (r *release) pack(formats []string) error {
	writers := map[string]func() error{
		"tar":   r.writeArchives,
		"deb":   func() error { return r.writePackages("deb") },
		"rpm":   func() error { return r.writePackages("rpm") },
		"image": r.writeImages,
		"chart": r.writeChart,
	}
	for _, format := range formats {
		if err := writers[format](); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	if err := r.writeSBOMs(); err != nil {
		return err
	}
	if err := r.writeDigests(); err != nil {
		return err
	}
	if err := r.writeNotes(); err != nil {
		return err
	}
	return r.writeChecksums()
}

// choose returns the members of known that list names, or all if it is empty.
func choose(kind, list string, known []string) ([]string, error) {
	chosen := strings.Fields(strings.ReplaceAll(list, ",", " "))
	for _, name := range chosen {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown %s %q: choose from %s", kind, name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(known), func(name string) bool {
		return len(chosen) > 0 && !slices.Contains(chosen, name)
	}), nil
}

// read returns a file of the checkout.
func (r *release) read(name string) ([]byte, error) {
	return os.ReadFile(filepath.Join(r.source, name))
}
