package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// versionCheck sends no request to a manager that is too old for this command. Such a manager would ignore the
// parameters that it does not know, and so answer another question or make another change.
type versionCheck struct {
	next http.RoundTripper
	// base is the URL of the manager, and token that of the caller or empty.
	base, token string

	hasPassed atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (v *versionCheck) RoundTrip(req *http.Request) (*http.Response, error) {
	isHealthCheck := strings.HasSuffix(req.URL.Path, "/healthz") || strings.HasSuffix(req.URL.Path, "/readyz")
	if isHealthCheck || v.hasPassed.Load() {
		return v.next.RoundTrip(req)
	}
	if err := v.check(req.Context()); err != nil {
		if req.Body != nil {
			req.Body.Close()
		}
		return nil, err
	}
	return v.next.RoundTrip(req)
}

// check passes a manager that does not tell its version, because the caller's own request gets the better error.
func (v *versionCheck) check(ctx context.Context) error {
	// The first route is cheap, and open to every token. Managers up to 0.9.0 state their version only at the second.
	for _, path := range []string{"/healthz", "/v1/cluster"} {
		version, status, err := v.askVersion(ctx, path)
		switch {
		case err != nil:
			return err
		case buildinfo.IsTooOld(version):
			return fmt.Errorf("%w: it reports version %s, and this command needs %s or later. Upgrade the manager, or use the command of its release",
				api.ErrOlderManager, version, buildinfo.OldestPeer)
		case version != "":
			v.hasPassed.Store(true)
			return nil
		case status >= http.StatusInternalServerError: // It may tell at the next request.
			return nil
		}
	}
	v.hasPassed.Store(true)
	return nil
}

func (v *versionCheck) askVersion(ctx context.Context, path string) (version string, status int, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, v.base+path, nil)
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
