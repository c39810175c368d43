// Package secreturl calls URLs that are credentials, such as those of webhooks. Its errors and
// explanations can be logged and shown to viewers: they hold at most the host of a URL.
package secreturl

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
)

var errNotHTTP = errors.New("the response is not valid HTTP")

// Parse reads an absolute HTTP or HTTPS URL.
func Parse(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("want a URL that begins with http:// or https:// and a host")
	}
	return u, nil
}

// NewClient returns a client that follows no redirect. A redirect would hand the secret to another
// server, and turn a POST into a GET whose 200 passes for a delivery. transport may be nil.
func NewClient(transport http.RoundTripper, timeout time.Duration) *http.Client {
	return &http.Client{
		Transport:     transport,
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Do sends a request. Its error does not quote the URL.
func Do(client *http.Client, req *http.Request) (*http.Response, error) {
	resp, err := client.Do(req)
	if err == nil {
		return resp, nil
	}
	err = WithoutURL(err)
	// Package http quotes a malformed response, which may repeat the request.
	_, quoted, _ := strings.Cut(err.Error(), `"`)
	if hasAny(quoted, secretsOf(req, "")) {
		return nil, errNotHTTP
	}
	return nil, err
}

// WithoutURL returns the cause of an error that names a URL.
func WithoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}
