package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// An upload is an image or the chart, with the tag that it gets in the registry.
type upload struct {
	tag     name.Tag
	digest  v1.Hash
	content remote.Taggable
}

// uploadable is what images, their indexes and charts have in common.
type uploadable interface {
	remote.Taggable
	Digest() (v1.Hash, error)
}

// commitLabel is the label of an image that has its commit.
const commitLabel = "org.opencontainers.image.revision"

func (r *release) publishes() bool { return r.registry != "" }

// tagOf returns the name of this version in a repository below the registry's path.
func (r *release) tagOf(repository string) (name.Tag, error) {
	// Strict validation refuses a name without a host, which would stand for Docker Hub.
	return name.NewTag(r.registry+"/"+repository+":"+r.version, name.StrictValidation)
}

// checkPublishing finds what would stop the upload. It runs first, because compiling takes many minutes.
func (r *release) checkPublishing(formats []string) error {
	if strings.HasSuffix(r.commit, dirtySuffix) {
		return errors.New("the checkout has changes, so nobody could build this release again: commit or remove what git status lists")
	}
	if !slices.Contains(formats, "image") || !slices.Contains(formats, "chart") {
		return errors.New("a published release needs the formats image and chart")
	}
	if path.Base(r.chartRepository) != chartName {
		return fmt.Errorf("CHART=%s: Helm needs a path that ends in %s", r.chartRepository, chartName)
	}
	for _, spec := range r.imageSpecs() {
		if err := r.checkImage(spec); err != nil {
			return err
		}
	}
	if err := r.checkChart(); err != nil {
		return err
	}
	return r.checkShells()
}

// checkImage finds a registry that refuses an image, or has its version from another commit.
func (r *release) checkImage(spec image) error {
	tag, err := r.tagOf(spec.title())
	if err != nil {
		return fmt.Errorf("registry %q: want a host and a path in lower case, without a scheme, such as registry.example.com/platform", r.registry)
	}
	published, err := checkPushable(tag)
	if err != nil {
		return fmt.Errorf("cannot push to %s; check that the registry takes this name, and run docker login %s: %w", tag.Context(), tag.RegistryStr(), err)
	}
	if published == nil {
		return nil
	}
	commit, err := commitOf(published)
	if err != nil {
		return fmt.Errorf("read the commit of %s: %w", tag, err)
	}
	if commit != r.commit {
		return fmt.Errorf("%s is published from commit %q, but this is %s: choose a new version, or check out that commit", tag, commit, r.commit)
	}
	return nil
}

// checkChart finds a registry that takes the images, but not the deeper name of the chart.
func (r *release) checkChart() error {
	tag, err := r.tagOf(r.chartRepository)
	if err != nil {
		return fmt.Errorf("CHART=%s: %w", r.chartRepository, err)
	}
	if _, err := checkPushable(tag); err != nil {
		return fmt.Errorf("cannot push the chart to %s; if the registry allows only two levels, as Docker Hub does, add CHART=%s: %w", tag.Context(), chartName, err)
	}
	return nil
}

// checkShells fetches the shells of the images for KrakenD, because a version cannot gain an architecture later.
func (r *release) checkShells() error {
	if !r.publishesStandIns {
		return nil
	}
	for _, arch := range r.archs {
		if err := r.fetchShell(arch); err != nil {
			return fmt.Errorf("%w; or publish without KRAKEND_IMAGES", err)
		}
	}
	return nil
}

// addUpload notes content for publish. Uploads keep their order.
func (r *release) addUpload(repository string, content uploadable) error {
	if !r.publishes() {
		return nil
	}
	tag, err := r.tagOf(repository)
	if err != nil {
		return err
	}
	digest, err := content.Digest()
	if err != nil {
		return err
	}
	r.uploads = append(r.uploads, upload{tag, digest, content})
	return nil
}

// writeDigests lists the uploads in the format of sha256sum, from which a workflow attests them.
func (r *release) writeDigests() error {
	if !r.publishes() {
		return nil
	}
	return r.create("binnacle_"+r.version+"_digests.txt", func(w io.Writer) error {
		for _, u := range r.uploads {
			if _, err := fmt.Fprintf(w, "%s  %s\n", u.digest.Hex, u.tag.Context()); err != nil {
				return err
			}
		}
		return nil
	})
}

// publish pushes the uploads that the registry lacks, and never moves a tag. It compares all of them
// before it pushes one, so that a version does not get parts of two builds.
func (r *release) publish() error {
	var missing []upload
	for _, u := range r.uploads {
		isPublished, err := u.isPublished()
		if err != nil {
			return fmt.Errorf("nothing was pushed: %w", err)
		}
		if isPublished {
			log.Printf("%s is published already.", u.tag)
			continue
		}
		missing = append(missing, u)
	}
	for _, u := range missing {
		if err := remote.Push(u.tag, u.content, remote.WithAuthFromKeychain(credentials)); err != nil {
			return fmt.Errorf("push %s: %w; run the same command again to push the rest", u.tag, err)
		}
		log.Printf("Published %s@%s.", u.tag, u.digest)
	}
	return nil
}

// isPublished reports whether the registry has the upload. Other content under its tag is an error.
func (u upload) isPublished() (bool, error) {
	found, err := lookUp(u.tag)
	switch {
	case found == nil:
		return false, err
	case found.Digest != u.digest:
		return false, fmt.Errorf("%s is published as %s, but this build is %s: "+
			"choose a new version, or build with the same commit, Go version and architectures", u.tag, found.Digest, u.digest)
	}
	return true, nil
}
