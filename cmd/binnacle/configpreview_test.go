package main

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// goneManager is a transport whose calls all fail.
type goneManager struct{}

func (goneManager) RoundTrip(*http.Request) (*http.Response, error) { return nil, http.ErrServerClosed }

func TestPreviewSaysHowLongItWaitsForTheManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := api.NewClient("http://manager.invalid", "", &http.Client{Transport: goneManager{}})
		if err != nil {
			t.Fatal(err)
		}
		var progress strings.Builder
		began := time.Now()
		_, err = awaitPreview(t.Context(), &progress, client, api.Preview{ID: "p", Started: began, Deadline: began.Add(time.Second)})
		if waited := time.Since(began); err == nil || waited != 31*time.Second || !strings.Contains(progress.String(), "at most 31s more") {
			t.Errorf("got %v after %v, and %q; want an error after the announced 31s", err, waited, progress.String())
		}
	})
}

// busyManager runs another preview until the given time.
type busyManager time.Time

func (m busyManager) RoundTrip(*http.Request) (*http.Response, error) {
	w, body := httptest.NewRecorder(), `{"id": "p"}`
	w.Header().Set("Content-Type", "application/json")
	if time.Now().Before(time.Time(m)) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusConflict)
		body = `{"status": 409, "title": "Conflict"}`
	}
	_, err := w.WriteString(body)
	return w.Result(), err
}

func TestPreviewWaitsForAnother(t *testing.T) {
	for wait, starts := range map[time.Duration]bool{0: false, 30 * time.Second: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			client, err := api.NewClient("http://manager.invalid", "", &http.Client{Transport: busyManager(time.Now().Add(time.Minute))})
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if _, err := (&previewFlags{wait: wait}).start(t.Context(), io.Discard, client, "g", nil); (err == nil) != starts || time.Since(began) != wait {
				t.Errorf("--wait %v: got %v after %v; want a start: %v", wait, err, time.Since(began), starts)
			}
		})
	}
}

func TestFailOn(t *testing.T) {
	var p api.Preview
	p.Endpoints = []api.PreviewEndpoint{
		{Endpoint: "GET /broken", Compared: 1, Outcome: api.OutcomeBreaking},
		{Endpoint: "GET /other", Compared: 1, Differences: []api.PreviewDifference{{}}},
		{Endpoint: "GET /new", Change: api.PreviewAdded},
	}
	f := func(failOn string, accepted int, want error) {
		t.Helper()
		flags := previewFlags{failOn: strings.Fields(failOn), accept: []string{"GET /broken", "GET /other", "GET /new"}[:accepted]}
		if err := flags.check(p); !errors.Is(err, want) {
			t.Errorf("--fail-on %q with %v accepted: got %v; want %v", failOn, flags.accept, err, want)
		}
	}
	f("partial", 0, errBreaking)
	f("", 1, nil)
	f("partial", 1, errPartial)
	f("compatible", 1, errDifferent)
	f("compatible", 2, errPartial)
	f("compatible", 3, nil)
	p.Untested = []string{"port"}
	f("partial", 3, errPartial)
}

func TestMarkdownText(t *testing.T) {
	for text, want := range map[string]string{
		"GET /files/* loses `a_b[].*`": "GET /files/\\* loses `a_b[].*`",
		"a|b `c|d` <img> `open @all":   "a\\|b `c\\|d` \\<img\\> \\`open `@all`",
	} {
		if got := markdownText(text); got != want {
			t.Errorf("%s: got %s; want %s", text, got, want)
		}
	}
}
