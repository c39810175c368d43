package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestOlderManagerIsFiltered(t *testing.T) {
	t.Setenv("BINNACLE_CONTEXTS", filepath.Join(t.TempDir(), "contexts.yaml"))
	// Like a released manager, this one ignores the names.
	answers := map[string]any{
		"/v1/services": api.ServiceList{Items: []api.ServiceMember{
			{Service: "shop", Environment: "production"},
			{Service: "shop", Environment: "staging", Group: "shop-staging"},
			{Service: "billing", Group: "billing"},
		}},
		"/v1/nodes": api.List[api.Node]{Items: []api.Node{
			{Name: "gw-first"}, {Name: "gw-staging", Group: "shop-staging"}, {Name: "gw-billing", Group: "billing"},
		}},
	}
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	defer manager.Close()

	f := func(flags, want, wantNotice string) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), strings.Fields("nodes --manager "+manager.URL+" "+flags), &stdout, &stderr)
		var got []string
		for _, name := range []string{"gw-first", "gw-staging", "gw-billing"} {
			if strings.Contains(stdout.String(), name) {
				got = append(got, name)
			}
		}
		if code != 0 || strings.Join(got, " ") != want || !strings.Contains(stderr.String(), wantNotice) {
			t.Errorf("%s: got %d, %v and %q; want 0, %s and %q", flags, code, got, &stderr, want, wantNotice)
		}
	}
	f("--environment production --environment staging", "gw-first gw-staging", "")
	f("--group - --group billing", "gw-first gw-billing", "")
	f("--environment -", "gw-billing", "")
	f("--service shpo", "", "billing and shop")
}
