package main

import (
	"net/http"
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
