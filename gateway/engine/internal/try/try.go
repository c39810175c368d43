// Package try sends single requests to an isolated configuration, and explains what becomes of them.
// It also runs the @examples of endpoints, which are such requests with expectations.
//
// The configuration is built as for a preview, so nothing is counted or logged, and each backend
// call passes an exchange. That sends it, holds it back, or gives it an example's response.
package try

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Gateway is a configuration that was built with the steps of this package. It is safe for concurrent use.
type Gateway struct {
	Handler http.Handler
	Env     *module.Env
	File    *krakendfile.File
	// Lookup returns the value of a reference in a request.
	Lookup func(kind, name string) (string, error)
}

// Try serves one request. An error says what is wrong with the request.
func (g *Gateway) Try(ctx context.Context, written api.TryRequest) (api.TryResult, error) {
	x := g.newExchange()
	x.sendReads, x.sendWrites = true, written.SendWrites
	text, _ := json.Marshal(written) // cannot fail
	var r api.TryRequest
	err := x.resolve(text, &r, nil)
	if err == nil {
		r.Path, err = x.resolvePath(written.Path)
	}
	if err != nil {
		return api.TryResult{}, err
	}
	if err := x.serve(ctx, r); err != nil {
		return api.TryResult{}, err
	}
	return x.result(written), nil
}

func (g *Gateway) newExchange() *exchange {
	return &exchange{Gateway: g, url: new(url.URL), masks: map[string]string{}, response: message{header: http.Header{}}}
}

// resolve decodes text with the values of its references, and remembers those for masking. escape may be nil.
func (x *exchange) resolve(text []byte, into any, escape func(string) string) error {
	values := map[string]string{}
	var missing error
	resolved, err := krakendfile.ResolveBy(text, func(kind, name string) (string, error) {
		value, err := x.Lookup(kind, name)
		if escape != nil {
			value = escape(value)
		}
		ref := "${" + kind + ":" + name + "}"
		if err != nil {
			missing = fmt.Errorf("%s: %w", ref, err)
		} else {
			values[ref] = value
		}
		return value, err
	})
	if err != nil {
		return cmp.Or(missing, err) // the lines of text mean nothing to its author
	}
	maps.Copy(x.masks, redact.Substitutions(text, values))
	return json.Unmarshal(resolved, into)
}

// resolvePath fills in the references of a path and its query, each escaped for its place.
func (x *exchange) resolvePath(written string) (string, error) {
	parts := strings.SplitN(written, "?", 2)
	escapes := []func(string) string{func(s string) string { return (&url.URL{Path: s}).EscapedPath() }, url.QueryEscape}
	for i, part := range parts {
		r := api.TryRequest{Path: part}
		if err := x.resolve(encode(r), &r, escapes[i]); err != nil {
			return "", err
		}
		parts[i] = r.Path
	}
	return strings.Join(parts, "?"), nil
}

// serve passes r through the gateway, as a server would that got it from its own machine.
func (x *exchange) serve(ctx context.Context, r api.TryRequest) error {
	r.Path, _, _ = strings.Cut(r.Path, "#")
	if err := r.Validate(); err != nil {
		return err
	}
	x.method, x.header = strings.ToUpper(r.Method), headerOf(r.Headers, r.Body)
	x.url, _ = url.ParseRequestURI(r.Path) // it is valid
	req := &http.Request{
		Method: x.method, URL: new(*x.url), RequestURI: r.Path, Host: cmp.Or(x.header.Get("Host"), "localhost"), RemoteAddr: "127.0.0.1:1",
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, ContentLength: int64(len(r.Body)), Body: http.NoBody,
	}
	x.header.Del("Host")
	x.header.Del("Content-Length")
	req.Header = x.header.Clone()
	if r.Body != "" {
		req.Body = io.NopCloser(strings.NewReader(r.Body))
		req.Header.Set("Content-Length", strconv.Itoa(len(r.Body)))
	}
	if t := x.Env.Config.TLS; t != nil && !t.IsDisabled {
		req.TLS = &tls.ConnectionState{HandshakeComplete: true}
	}
	x.run(ctx, req)
	if x.endpoint == nil && x.failure.Reason != "" { // the service's checks come before the endpoint
		if e, exact := x.nearest(); exact {
			x.endpoint = e
		}
	}
	return nil
}

// headerOf returns canonical headers. A body without a Content-Type gets that of JSON, or else curl's default.
func headerOf(headers map[string][]string, body string) http.Header {
	h := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		for _, value := range headers[name] {
			h.Add(name, strings.TrimSpace(value))
		}
	}
	if _, has := h["Content-Type"]; !has && body != "" {
		h.Set("Content-Type", "application/json")
		if !json.Valid([]byte(body)) {
			h.Set("Content-Type", "application/x-www-form-urlencoded")
		}
	}
	return h
}

// nearest returns the endpoint that is most like the request, or nil if there is none. exact says
// that the request has its method and path.
func (x *exchange) nearest() (nearest *config.EndpointConfig, exact bool) {
	const longest = 200 // bounds the work
	path := x.url.Path[:min(len(x.url.Path), longest)]
	segments, least := strings.Split(path, "/"), 0
	for _, e := range x.Env.Config.Endpoints {
		pattern := strings.Split(e.Endpoint, "/")
		typos := func(shift int) int {
			return words.Typos(strings.ToLower(path), strings.ToLower(filled(pattern, segments, shift)))
		}
		cost := 2 * min(typos(0), typos(len(segments)-len(pattern))) // one of the two may have a prefix that the other lacks
		for _, s := range pattern {
			if slices.Contains(segments, s) { // a word in common says more than a parameter, which matches anything
				cost -= 2 * len(s)
			}
		}
		samePath, sameMethod := filled(pattern, segments, 0) == x.url.Path, strings.EqualFold(e.Method, x.method)
		if samePath {
			cost -= 4 * longest
		}
		if !sameMethod {
			cost++ // it counts for less than a typo
		}
		if nearest == nil || cost < least {
			nearest, exact, least = e, samePath && sameMethod, cost
		}
	}
	return nearest, exact
}

// filled returns a path whose parameters have the values of the segments that are shift places further.
func filled(pattern, segments []string, shift int) string {
	path := slices.Clone(pattern)
	for i, s := range pattern {
		switch j := i + shift; {
		case j < 0 || j >= len(segments):
		case strings.HasPrefix(s, ":") && segments[j] != "":
			path[i] = segments[j]
		case s == "*":
			path[i] = strings.Join(segments[j:], "/")
		}
	}
	return strings.Join(path, "/")
}

// block is a block of extra_config that the file has, whether it was built or not.
type block struct {
	*module.Namespace
	path string
}

// blocks returns the supported blocks that match. An owner is an endpoint, a backend, or nil for the service.
func (g *Gateway) blocks(matches func(*module.Namespace) bool, owners ...any) (found []block) {
	for _, owner := range owners {
		for _, n := range g.Env.Table.Namespaces {
			if n.Support != module.Supported || n.Levels&levelOf(owner) == 0 || !matches(n) {
				continue
			}
			for _, name := range n.Names() {
				if path := g.Env.Path(owner) + "/" + module.ExtraConfig + "/" + krakendfile.EscapePointer(name); g.File.Has(path) {
					found = append(found, block{n, path})
					break
				}
			}
		}
	}
	return found
}

func levelOf(owner any) module.Level {
	switch owner.(type) {
	case *config.EndpointConfig:
		return module.AtEndpoint
	case *config.Backend:
		return module.AtBackend
	}
	return module.AtService
}

// ownersOf returns the service, e and its backends.
func ownersOf(e *config.EndpointConfig) []any {
	owners := []any{nil, e}
	for _, remote := range e.Backend {
		owners = append(owners, remote)
	}
	return owners
}

// obstacle says why the backends of e cannot be tried, or returns nil.
func (g *Gateway) obstacle(e *config.EndpointConfig) error {
	if found := g.blocks(func(n *module.Namespace) bool { return n.Preview == module.ReachesOut }, ownersOf(e)...); len(found) > 0 {
		return errors.New(found[0].Name + " cannot be isolated, so only the checks before it are tried")
	}
	return nil
}
