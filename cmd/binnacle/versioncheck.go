package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// versionCheck sends no request to a manager that is too old for this command. Such a manager would ignore the
// parameters that it does not know, and so answer another question or make another change.
type versionCheck struct {
	next http.RoundTripper
	// managers are the base URLs.
	managers []*url.URL

	// passed has those of the managers that need no further check.
	passed sync.Map
}

// RoundTrip implements http.RoundTripper.
func (v *versionCheck) RoundTrip(req *http.Request) (*http.Response, error) {
	manager := v.toCheck(req.URL)
	if manager == nil {
		return v.next.RoundTrip(req)
	}
	if err := v.check(req.Context(), manager); err != nil {
		if req.Body != nil {
			req.Body.Close()
		}
		return nil, err
	}
	return v.next.RoundTrip(req)
}

// toCheck returns the manager whose version must be known before a request, or nil.
func (v *versionCheck) toCheck(to *url.URL) *url.URL {
	if strings.HasSuffix(to.Path, "/healthz") || strings.HasSuffix(to.Path, "/readyz") {
		return nil
	}
	for _, manager := range v.managers {
		_, hasPassed := v.passed.Load(manager)
		if !hasPassed && to.Host == manager.Host && strings.HasPrefix(to.Path, manager.Path+"/") {
			return manager
		}
	}
	return nil
}

// check asks a route that is cheap, and open to all. It passes an answer that is not a manager's, because the
// caller's own request then gets the better error.
func (v *versionCheck) check(ctx context.Context, manager *url.URL) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, manager.String()+"/healthz", nil)
	if err != nil {
		return err
	}
	resp, err := v.next.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusInternalServerError { // It may tell at the next request.
		return nil
	}
	var health struct{ Status, Version string }
	_ = json.NewDecoder(resp.Body).Decode(&health) // An error page has neither field.
	statesNoVersion := health.Status == "ok" && health.Version == ""
	if statesNoVersion || buildinfo.IsTooOld(health.Version) {
		return fmt.Errorf("%w: the one at %s is of a version before %s. Upgrade it, or use the command of its release",
			api.ErrOlderManager, manager.Redacted(), buildinfo.OldestPeer)
	}
	v.passed.Store(manager, true)
	return nil
}
