package main

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
)

// A testRegistry is a registry in memory that notes what it is asked to change.
type testRegistry struct {
	path string

	mu     sync.Mutex
	writes []string
	// denied is a part of the paths whose requests get 403, unless it is empty.
	denied string
}

func startRegistry(t *testing.T) *testRegistry {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	reg := new(testRegistry)
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if reg.admit(req) {
			store.ServeHTTP(w, req)
			return
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	reg.path = server.Listener.Addr().String() + "/team/platform"
	return reg
}

func (reg *testRegistry) admit(req *http.Request) bool {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	request := req.Method + " " + req.URL.Path
	if reg.denied != "" && strings.Contains(request, reg.denied) {
		return false
	}
	if req.Method != http.MethodGet && req.Method != http.MethodHead {
		reg.writes = append(reg.writes, request)
	}
	return true
}

// publish publishes a release while some requests are denied, and returns the writes.
func (reg *testRegistry) publish(r *release, denied string) ([]string, error) {
	reg.mu.Lock()
	reg.writes = nil
	reg.denied = denied
	reg.mu.Unlock()
	err := r.publish()
	reg.mu.Lock()
	defer reg.mu.Unlock()
	reg.denied = ""
	return reg.writes, err
}

func (reg *testRegistry) pack(t *testing.T, change func(*release)) *release {
	r := compiled(t)
	r.registry = reg.path
	change(r)
	if err := r.pack([]string{"image", "chart"}); err != nil {
		t.Fatal(err)
	}
	return r
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestPublishedChartNamesThePublishedImages(t *testing.T) {
	reg := startRegistry(t)
	r := reg.pack(t, func(*release) {})
	must(reg.publish(r, ""))

	digests := string(must(os.ReadFile(filepath.Join(r.out, "binnacle_1.2.3-rc.1_digests.txt"))))
	manifests := string(must(os.ReadFile(filepath.Join(r.out, "binnacle_1.2.3-rc.1_kubernetes-group.yaml"))))
	for _, program := range []string{manager.name, gateway.name} {
		tag := must(r.tagOf(program))
		index := must(remote.Index(tag))
		var archs []string
		for _, entry := range must(index.IndexManifest()).Manifests {
			archs = append(archs, must(must(index.Image(entry.Digest)).ConfigFile()).Architecture)
		}
		if !slices.Equal(archs, architectures) {
			t.Errorf("%s: got the architectures %v; want %v", tag, archs, architectures)
		}
		if want := must(index.Digest()).Hex + "  " + reg.path + "/" + program + "\n"; !strings.Contains(digests, want) {
			t.Errorf("got the digests\n%swant the line %s", digests, want)
		}
		if !strings.Contains(manifests, `image: "`+tag.String()+`"`) {
			t.Errorf("the plain manifests do not name %s", tag)
		}
	}

	stored := must(remote.Image(must(r.tagOf(r.chartRepository))))
	entries := must(stored.Manifest())
	if entries.Config.MediaType != helmConfig || entries.Layers[0].MediaType != helmContent {
		t.Errorf("got the manifest %+v; want Helm's media types", entries)
	}
	archive := must(io.ReadAll(must(must(stored.Layers())[0].Compressed())))
	chart := must(loader.LoadArchive(bytes.NewReader(archive)))
	if got := chart.Values["image"].(map[string]any)["registry"]; got != reg.path || chart.AppVersion() != r.version {
		t.Errorf("got a chart for the images %s of %s; want %s of %s", chart.AppVersion(), got, r.version, reg.path)
	}
}

func TestPublishingChangesNothingThatIsPublished(t *testing.T) {
	reg := startRegistry(t)
	r := reg.pack(t, func(*release) {})
	isOfManager := func(write string) bool { return strings.Contains(write, manager.name) }
	isOfChart := func(write string) bool { return strings.Contains(write, r.chartRepository) }

	writes, err := reg.publish(r, "GET /v2/team/platform/"+r.chartRepository)
	if err == nil || len(writes) > 0 {
		t.Errorf("without an answer on one tag: got %v and the writes %q; want an error and none", err, writes)
	}
	writes, err = reg.publish(r, "PUT /v2/team/platform/"+manager.name)
	if err == nil || slices.ContainsFunc(writes, isOfChart) {
		t.Errorf("with a refused image: got %v and the writes %q; want an error and no chart", err, writes)
	}

	// The registry now has only the gateway's image.
	other := reg.pack(t, func(r *release) { r.commit = "def" })
	writes, err = reg.publish(other, "")
	if err == nil || !strings.Contains(err.Error(), "choose a new version") || len(writes) > 0 {
		t.Errorf("another build of the version: got %v and the writes %q; want advice and none", err, writes)
	}

	again := reg.pack(t, func(*release) {})
	writes = must(reg.publish(again, ""))
	if rest := slices.DeleteFunc(slices.DeleteFunc(slices.Clone(writes), isOfManager), isOfChart); len(writes) == 0 || len(rest) > 0 {
		t.Errorf("the same build: got the writes %q; want only those of the manager and the chart", writes)
	}
	if writes = must(reg.publish(again, "")); len(writes) > 0 {
		t.Errorf("a complete release: got the writes %q; want none", writes)
	}
}

func TestImagesWithKrakenDsNameArePublishedOnlyOnRequest(t *testing.T) {
	reg := startRegistry(t)
	for asked, want := range map[bool]int{false: 0, true: 2} {
		r := reg.pack(t, func(r *release) { r.publishesStandIns = asked })
		must(reg.publish(r, ""))
		published := slices.DeleteFunc(slices.Clone(r.uploads), func(u upload) bool { return !strings.Contains(u.tag.String(), "krakend") })
		// A workflow attaches the files, so they must not have these images either.
		files := must(filepath.Glob(filepath.Join(r.out, "*krakend*")))
		if len(published) != want || len(files) != want*(1+len(architectures)) {
			t.Errorf("asked %v: got %d such images, and the files %q; want %d images", asked, len(published), files, want)
		}
	}
}

func TestAPublishedVersionIsCheckedBeforeTheBuild(t *testing.T) {
	reg := startRegistry(t)
	r := reg.pack(t, func(*release) {})
	must(reg.publish(r, ""))

	reg.denied = http.MethodPost
	if err := r.checkPublishing(allFormats); err != nil {
		t.Errorf("the same commit: got %v; want no attempt to upload", err)
	}
	published := r.commit
	r.commit = "def"
	err := r.checkPublishing(allFormats)
	if err == nil || !strings.Contains(err.Error(), `from commit "`+published+`"`) {
		t.Errorf("another commit: got %v; want an error that names the commit %s", err, published)
	}
}

func TestCheckPublishing(t *testing.T) {
	reg := startRegistry(t)
	reg.denied = "/closed/"
	f := func(registry, commit string, formats []string, want string) {
		t.Helper()
		r := release{registry: registry, commit: commit, version: "1.2.3", chartRepository: defaultChartRepository}
		err := r.checkPublishing(formats)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("checkPublishing(%q, %q, %v): got %v; want %q", registry, commit, formats, err, want)
		}
	}
	f(reg.path, "abc", allFormats, "")
	f(reg.path, "abc-dirty", allFormats, "git status")
	f(reg.path, "abc", []string{"chart"}, "needs the formats")
	f(reg.path+"/closed", "abc", allFormats, "docker login")
	f(reg.path+"/Capital", "abc", allFormats, "lower case")
	f("https://"+reg.path, "abc", allFormats, "without a scheme")
	f("platform", "abc", allFormats, "want a host")
}
