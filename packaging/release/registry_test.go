package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"
)

// A tokenRegistry is a registry in memory that hands out tokens, and hides its repositories as hosted
// ones do: it answers 401 instead of 404 to a token for pulling, and for a name of more than two levels.
type tokenRegistry struct {
	path string
	// refusesLookups makes it answer 401 to each request for a manifest.
	refusesLookups atomic.Bool
	manifestsPut   atomic.Int32
}

var repositoryOfPath = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs)/`)

func startTokenRegistry(t *testing.T) *tokenRegistry {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	reg := new(tokenRegistry)
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == "/token": // A token is the list of its scopes.
			_ = json.NewEncoder(w).Encode(map[string]string{"token": strings.Join(req.URL.Query()["scope"], ";")})
		case reg.admits(req):
			store.ServeHTTP(w, req)
		default:
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, req.Host))
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(server.Close)
	reg.path = server.Listener.Addr().String() + "/team"
	return reg
}

func (reg *tokenRegistry) admits(req *http.Request) bool {
	match := repositoryOfPath.FindStringSubmatch(req.URL.Path)
	if match == nil {
		return false
	}
	repository, isManifest := match[1], match[2] == "manifests"
	mayPush := strings.Contains(req.Header.Get("Authorization"), "repository:"+repository+":push")
	if !mayPush || strings.Count(repository, "/") > 1 {
		return false
	}
	if isManifest && req.Method == http.MethodPut {
		reg.manifestsPut.Add(1)
		return true
	}
	return !isManifest || !reg.refusesLookups.Load()
}

// release returns a compiled release whose chart the registry takes.
func (reg *tokenRegistry) release(t *testing.T) *release {
	r := compiled(t)
	r.registry = reg.path
	r.chartRepository = chartName
	return r
}

func TestFirstReleaseReachesARegistryThatHidesNewRepositories(t *testing.T) {
	reg := startTokenRegistry(t)
	r := reg.release(t)
	if err := r.checkPublishing(allFormats); err != nil {
		t.Fatalf("before the first push: %v", err)
	}
	if err := r.pack([]string{"image", "chart"}); err != nil {
		t.Fatal(err)
	}
	if err := r.publish(); err != nil {
		t.Fatal(err)
	}
	for _, u := range r.uploads {
		if isPublished, err := u.isPublished(); !isPublished {
			t.Errorf("%s is not published: %v", u.tag, err)
		}
	}
	if err := r.checkPublishing(allFormats); err != nil {
		t.Errorf("after the first push: %v", err)
	}

	// A 401 now hides a release, which a push would replace.
	reg.refusesLookups.Store(true)
	reg.manifestsPut.Store(0)
	if err := r.checkPublishing(allFormats); err == nil || !strings.Contains(err.Error(), "docker login") {
		t.Errorf("a refused look-up before the build: got %v; want advice", err)
	}
	err := r.publish()
	if err == nil || !strings.Contains(err.Error(), "nothing was pushed") || reg.manifestsPut.Load() > 0 {
		t.Errorf("a refused look-up: got %v and %d manifests; want an error and none", err, reg.manifestsPut.Load())
	}
}

func TestNamesAreCheckedBeforeTheBuild(t *testing.T) {
	reg := startTokenRegistry(t)
	f := func(below, chart, want string) {
		t.Helper()
		r := release{registry: reg.path + below, commit: "abc", version: "1.2.3", chartRepository: chart}
		if err := r.checkPublishing(allFormats); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s with the chart %s: got %v; want %q", r.registry, chart, err, want)
		}
	}
	f("", defaultChartRepository, "add CHART=binnacle")
	f("", "binnacle-chart", "ends in binnacle")
	f("/platform", chartName, "takes this name")
}

func TestShellsAreFetchedBeforeTheBuild(t *testing.T) {
	r := startTokenRegistry(t).release(t)
	if err := os.RemoveAll(r.shellDir("arm64")); err != nil {
		t.Fatal(err)
	}
	// This apt has no packages of another architecture.
	programs := t.TempDir()
	if err := os.WriteFile(filepath.Join(programs, "apt-get"), []byte("#!/bin/sh\nexit 100\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))

	if err := r.checkPublishing(allFormats); err != nil {
		t.Errorf("without the images for KrakenD: %v", err)
	}
	r.publishesStandIns = true
	if err := r.checkPublishing(allFormats); err == nil || !strings.Contains(err.Error(), "busybox-static for arm64") {
		t.Errorf("with the images for KrakenD: got %v; want an error that names the package", err)
	}
}
