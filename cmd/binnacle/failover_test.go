package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestFailover(t *testing.T) {
	// f sends one request to managers of these kinds, and checks which of them receive it.
	f := func(method string, wantErr bool, want []string, kinds ...string) {
		t.Helper()
		var mu sync.Mutex
		var got, addrs []string
		for _, kind := range kinds {
			s := httptest.NewServer(http.StripPrefix("/"+kind, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/healthz" {
					fmt.Fprintf(w, `{"version": %q}`, binnacle.Version)
					return
				}
				if r.URL.Path != "/readyz" {
					if body, _ := io.ReadAll(r.Body); string(body) != "{}" || r.URL.EscapedPath() != "/v1/a%2Fb" {
						t.Errorf("%s got %s with the body %q", kind, r.URL, body)
					}
					mu.Lock()
					got = append(got, kind)
					mu.Unlock()
				}
				switch {
				case kind == "stale":
					w.Header().Set(api.HeaderStale, "2026-01-01T00:00:00Z")
				case kind == "starting":
					w.WriteHeader(http.StatusServiceUnavailable)
				case kind == "crashing" && r.URL.Path != "/readyz":
					panic(http.ErrAbortHandler)
				}
			})))
			s.Config.SetKeepAlivesEnabled(false)
			defer s.Close()
			if kind == "down" {
				s.Close()
			}
			addrs = append(addrs, s.URL+"/"+kind)
		}
		client, err := new(connection).connect(target{Manager: strings.Join(addrs, ", ")}, "")
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = client.Do(t.Context(), method, "/v1/a%2Fb", []byte("{}"))
		mu.Lock()
		defer mu.Unlock()
		if (err != nil) != wantErr || !slices.Equal(got, want) {
			t.Errorf("%s to %v: reached %v with error %v; want %v", method, kinds, got, err, want)
		}
	}
	f("POST", false, []string{"good"}, "down", "starting", "stale", "good")
	f("GET", false, []string{"stale"}, "starting", "stale", "down")
	f("GET", false, []string{"crashing", "good"}, "crashing", "good")
	f("POST", true, []string{"crashing"}, "crashing", "good")
	f("GET", true, nil, "down", "down")

	if _, err := newFailover("127.0.0.1:9897,", nil); err == nil {
		t.Error("an empty address was accepted")
	}
}

func TestPlainRequestToHTTPSManagerNamesTheScheme(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	var stderr strings.Builder
	code := run(t.Context(), []string{"nodes", "--manager", s.Listener.Addr().String()}, io.Discard, &stderr)
	if code != exitRefused || !strings.Contains(stderr.String(), "https://") {
		t.Errorf("got exit code %d and %q; want %d and the scheme", code, &stderr, exitRefused)
	}
}
