package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

func TestNoCommandReachesTooOldAManager(t *testing.T) {
	for _, command := range []string{
		"status", "nodes", "nodes --service shop", "traffic --not-status 404", "availability", "events --follow",
		"rollback", "rollback --dry-run", "config require-preview --live-calls", "receivers", "deploys wait --since now",
		"support-bundle " + filepath.Join(t.TempDir(), "bundle"),
	} {
		var reached atomic.Int32
		out, code := runAt(t, responses{
			"GET /healthz": map[string]string{"status": "ok"},
			"GET /readyz":  map[string]string{"status": "ok"},
			"/":            func(http.ResponseWriter, *http.Request) { reached.Add(1) },
		}, strings.Fields(command)...)
		isExplained := strings.Contains(out, api.ErrOlderManager.Error()) && strings.Contains(out, buildinfo.OldestPeer)
		if code != exitFailed || !isExplained || reached.Load() > 0 {
			t.Errorf("%s: got the exit code %d, %d calls and %q; want %d, none and the version", command, code, reached.Load(), out, exitFailed)
		}
	}
}

func TestVersionCheckPassesOtherManagers(t *testing.T) {
	refuse := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }
	for name, manager := range map[string]responses{
		"this version":     {"GET /healthz": map[string]string{"status": "ok", "version": binnacle.Version}},
		"the last release": {"GET /healthz": map[string]string{"status": "ok", "version": buildinfo.OldestPeer}},
		"a proxy's guard":  {"GET /healthz": refuse},
	} {
		manager["GET /v1/nodes"] = api.List[api.Node]{Items: []api.Node{{Name: "gw-1"}}}
		if out, code := runAt(t, manager, "nodes"); code != 0 || !strings.Contains(out, "gw-1") {
			t.Errorf("%s: got the exit code %d and %q; want the node", name, code, out)
		}
	}
}

func TestTooOldAManagerIsPassedOver(t *testing.T) {
	var reached []string
	serve := func(version string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				reached = append(reached, version)
			}
			fmt.Fprintf(w, `{"version": %q}`, version)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	old, current := serve("0.7.0"), serve(binnacle.Version)
	post := func(managers ...string) error {
		client, err := new(connection).connect(target{Manager: strings.Join(managers, ",")}, "")
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = client.Do(t.Context(), http.MethodPost, "/v1/silences", []byte("{}"))
		return err
	}
	if err := post(old); !errors.Is(err, api.ErrOlderManager) || !strings.Contains(err.Error(), old) {
		t.Errorf("only an old manager: got %v; want ErrOlderManager with its address", err)
	}
	if err := post(old, current); err != nil || !slices.Equal(reached, []string{binnacle.Version}) {
		t.Errorf("an old and a current manager: reached %v with the error %v; want only the current one", reached, err)
	}
}
