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
	// managers are the base URLs, and token is that of the caller or empty.
	managers []*url.URL
	token    string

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

// check passes a manager that does not tell its version. Either the caller's own request gets the better error,
// or its token has only single rights. Package api still refuses an answer that has ignored a filter.
func (v *versionCheck) check(ctx context.Context, manager *url.URL) error {
	// The first route is cheap, and open to every token. Managers up to 0.9.0 state their version only at the second.
	for _, path := range []string{"/healthz", "/v1/cluster"} {
		version, status, err := v.askVersion(ctx, manager.String()+path)
		switch {
		case err != nil:
			return err
		case buildinfo.IsTooOld(version):
			return fmt.Errorf("%w: the one at %s reports version %s, and this command needs %s or later. Upgrade it, or use the command of its release",
				api.ErrOlderManager, manager.Redacted(), version, buildinfo.OldestPeer)
		case version != "":
			v.passed.Store(manager, true)
			return nil
		case status >= http.StatusInternalServerError: // It may tell at the next request.
			return nil
		}
	}
	v.passed.Store(manager, true)
	return nil
}

func (v *versionCheck) askVersion(ctx context.Context, address string) (version string, status int, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", 0, err
	}
	if v.token != "" {
		req.Header.Set("Authorization", "Bearer "+v.token)
	}
	resp, err := v.next.RoundTrip(req)
	if err != nil {
		return "", 0, err
	}
	defer resp.Body.Close()
	var answer struct{ Version string }
	_ = json.NewDecoder(resp.Body).Decode(&answer) // An error page has no version.
	return answer.Version, resp.StatusCode, nil
}
