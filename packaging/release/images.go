package main

import (
	"bytes"
	"cmp"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the conventional "nonroot" user of images without a distribution.
const imageUser = 65532

// healthFile is in /dev/shm, which each container can write, even with a read-only root.
const healthFile = "BINNACLE_HEALTH_FILE=/dev/shm/binnacle-health"

// image says how a service runs in a container. Each has an image of its own
// because an image has only one health check.
type image struct {
	program
	args, env, health []string
	ports             map[string]struct{}

	// files returns the last layer. It may be nil.
	files func(r *release, arch string) *tree

	// Only a variant sets these. variant ends its name, and user is UID:GID.
	variant, dir, entrypoint, path, user string
}

var images = []image{{
	program: gateway,
	args:    []string{"run", "-c", "/etc/binnacle/krakend.json"},
	env:     []string{"STATE_DIRECTORY=/data/gateway", healthFile},
	health:  []string{"CMD", gateway.name, "health", "--container"},
	ports:   map[string]struct{}{"8080/tcp": {}, "9898/tcp": {}, "9898/udp": {}},
}, {
	program: manager,
	args:    []string{"run"},
	env:     []string{"BINNACLE_DATA_DIR=/data/manager", "BINNACLE_HTTP_ADDR=:9897", healthFile},
	health:  []string{"CMD", cli.name, "health", "--container"},
	files:   (*release).backupsFolder,
	ports:   map[string]struct{}{"9897/tcp": {}, "9898/tcp": {}, "9898/udp": {}, "9899/tcp": {}, "4317/tcp": {}, "4318/tcp": {}},
}}

// title returns the name of the image's repository.
func (spec image) title() string { return spec.name + spec.variant }

// imageSpecs returns the images of the release, in the order in which they are pushed.
func (r *release) imageSpecs() []image {
	if r.publishes() && !r.publishesStandIns {
		return images
	}
	return append(slices.Clone(images), standIn, officialStandIn)
}

// writeImages writes each image as an OCI archive of all architectures, for
// registries, and as one archive per architecture for `docker load`.
func (r *release) writeImages() error {
	base, err := r.layer(r.baseFiles())
	if err != nil {
		return err
	}
	for _, spec := range r.imageSpecs() {
		title, archs := spec.title(), r.archs
		if spec.variant != "" {
			archs = r.standInArchs()
		}
		if len(archs) == 0 {
			continue
		}
		tag, err := name.NewTag(title + ":" + r.version)
		if err != nil {
			return err
		}
		var index v1.ImageIndex = empty.Index
		for _, arch := range archs {
			img, err := r.buildImage(spec, arch, base)
			if err != nil {
				return err
			}
			file := fmt.Sprintf("%s_%s_%s.docker.tar", title, r.version, arch)
			if err := r.create(file, func(w io.Writer) error { return tarball.Write(tag, img, w) }); err != nil {
				return err
			}
			platform := v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}
			index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: img, Descriptor: platform})
		}
		file := fmt.Sprintf("%s_%s.oci.tar", title, r.version)
		if err := r.create(file, func(w io.Writer) error { return r.writeLayout(w, index) }); err != nil {
			return err
		}
		if err := r.addUpload(title, index); err != nil {
			return err
		}
	}
	return nil
}

// baseFiles returns what a static program needs around it.
func (r *release) baseFiles() *tree {
	t := newTree()
	t.files["data/"] = file{mode: 0o700, owner: imageUser} // a new volume inherits the owner
	t.add("tmp/", 0o1777, nil)
	t.add("etc/passwd", 0o644, fmt.Appendf(nil, "root:x:0:0::/:/sbin/nologin\nnonroot:x:%d:%[1]d::/data:/sbin/nologin\n", imageUser))
	t.add("etc/group", 0o644, fmt.Appendf(nil, "root:x:0:\nnonroot:x:%d:\n", imageUser))
	// Mozilla's roots come from a pinned module, not from the machine that builds.
	var roots []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a PEM file cannot express partial trust
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	t.add("etc/ssl/certs/ca-certificates.crt", 0o644, roots)
	r.installDocs(t, "usr/share/doc/binnacle")
	return t
}

// backupsFolder returns a place for backups. A new volume that covers it inherits the owner.
func (r *release) backupsFolder(string) *tree {
	t := newTree()
	t.files["backups/"] = file{mode: 0o700, owner: imageUser}
	return t
}

// buildImage gives each program a layer, so that both images share the gateway's.
func (r *release) buildImage(spec image, arch string, base v1.Layer) (v1.Image, error) {
	created := v1.Time{Time: r.time}
	layers := []mutate.Addendum{{Layer: base, History: v1.History{Created: created, CreatedBy: "base files"}}}
	for _, program := range append(slices.Clone(spec.needs), spec.name) {
		t := newTree()
		t.add("usr/local/bin/"+program, 0o755, t.read(r.binary("linux", arch, program)))
		layer, err := r.layer(t)
		if err != nil {
			return nil, err
		}
		layers = append(layers, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: program}})
	}
	if spec.files != nil {
		layer, err := r.layer(spec.files(r, arch))
		if err != nil {
			return nil, err
		}
		layers = append(layers, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "files of the image"}})
	}
	var health *v1.HealthConfig
	if spec.health != nil {
		health = &v1.HealthConfig{Test: spec.health, Interval: 10 * time.Second, Timeout: 5 * time.Second, StartPeriod: time.Minute, Retries: 3}
	}
	summary, _, _ := strings.Cut(spec.description, "\n")
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.ConfigFile(img, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: created, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:         cmp.Or(spec.user, fmt.Sprintf("%d:%[1]d", imageUser)),
			WorkingDir:   spec.dir,
			Entrypoint:   []string{cmp.Or(spec.entrypoint, "/usr/local/bin/"+spec.name)},
			Cmd:          spec.args,
			Env:          append([]string{"PATH=" + cmp.Or(spec.path, "/usr/local/bin")}, spec.env...),
			ExposedPorts: spec.ports,
			Volumes:      map[string]struct{}{"/data": {}},
			Healthcheck:  health,
			Labels: map[string]string{
				"org.opencontainers.image.title":       spec.title(),
				"org.opencontainers.image.description": summary,
				"org.opencontainers.image.version":     r.version,
				commitLabel:                            r.commit,
				"org.opencontainers.image.source":      homepage,
				"org.opencontainers.image.licenses":    license,
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(img, layers...)
}

func (r *release) layer(t *tree) (v1.Layer, error) {
	var b bytes.Buffer
	if err := t.writeTarGz(&b, "", r.time); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
}

func (r *release) writeLayout(w io.Writer, index v1.ImageIndex) error {
	dir, err := os.MkdirTemp("", "binnacle-image")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tagged := v1.Descriptor{Annotations: map[string]string{"org.opencontainers.image.ref.name": r.version}}
	if _, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Descriptor: tagged})); err != nil {
		return err
	}
	t := newTree()
	t.addDir("", dir)
	return t.writeTar(w, "", r.time)
}
