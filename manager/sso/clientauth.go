package sso

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// maxResponse bounds the body of a response from the provider.
const maxResponse = 1 << 20

// clientAuth is a transport that authenticates the client in each POST: with HTTP Basic,
// or in the form if the provider rejects that (RFC 6749, section 2.3.1).
//
// Package oauth2 does not authenticate requests for a device code. It also tries the
// second method after any error, which can turn a 429 into invalid_client.
type clientAuth struct{ id, secret string }

func (c clientAuth) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPost || c.secret == "" || r.Response != nil { // a redirect may lead to another host
		resp, _, err := send(r)
		return resp, err
	}
	body, err := io.ReadAll(r.Body)
	form, formErr := url.ParseQuery(string(body))
	if err := errors.Join(err, formErr, r.Body.Close()); err != nil {
		return nil, err
	}
	basic := withForm(r, form)
	basic.SetBasicAuth(url.QueryEscape(c.id), url.QueryEscape(c.secret))
	resp, body, err := send(basic)
	if err != nil || !mayRejectClient(resp.StatusCode, body) {
		return resp, err
	}
	form.Set("client_id", c.id)
	form.Set("client_secret", c.secret)
	resp, _, err = send(withForm(r, form))
	return resp, err
}

// withForm returns a copy of r with another body and without an Authorization header.
func withForm(r *http.Request, form url.Values) *http.Request {
	body := form.Encode()
	r = r.Clone(r.Context())
	r.Header.Del("Authorization")
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(body)), nil }
	r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
	return r
}

// send returns the response to r and its body, which the caller can also read again.
func send(r *http.Request) (*http.Response, []byte, error) {
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxResponse))
	if err != nil {
		return nil, nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, body, nil
}

// mayRejectClient reports whether a response could be due to the authentication method.
// Providers use various codes for that, so it excludes only those about the grant.
func mayRejectClient(status int, body []byte) bool {
	if status < http.StatusBadRequest || temporary(status) {
		return false
	}
	var e struct{ Error string }
	return json.Unmarshal(body, &e) != nil || !slices.Contains([]string{"invalid_grant", "authorization_pending", "slow_down", "expired_token"}, e.Error)
}

// temporary reports whether a request that failed with status may succeed later. A proxy
// in front of the provider may respond with 404 during a deployment.
func temporary(status int) bool {
	return status == http.StatusNotFound || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}
