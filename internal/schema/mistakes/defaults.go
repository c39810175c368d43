package mistakes

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file names the defaults of KrakenD that change a call or its response.

// authentication returns the name of a block by which clients of an endpoint prove who they are, or "".
func authentication(e *effective.Endpoint) string {
	for _, name := range slices.Sorted(maps.Keys(e.Blocks)) {
		if blocks.Find(name).Credential != "" {
			return name
		}
	}
	return ""
}

func (f *finder) caching(e *effective.Endpoint) {
	if e.Config.CacheTTL <= 0 || e.Output() == encoding.NOOP { // Lura marks only decoded responses.
		return
	}
	if name := authentication(e); name != "" {
		f.sayOnce(e, "the cache_ttl of this endpoint or of the service marks its responses as public, so a shared cache can give them to users who have not passed "+name+"; set it only on open endpoints")
	}
}

// mentions reports whether a block that applies to a call has a text, as one does that sets such a header or parameter.
func (f *finder) mentions(e *effective.Endpoint, c *effective.Call, text string, matches func(block string) bool) bool {
	for _, owner := range []effective.Settings{f.File.Settings, e.Settings, c.Settings} {
		for name, block := range owner.Blocks {
			if !matches(name) {
				continue
			}
			if written, _ := json.Marshal(block); strings.Contains(string(written), text) { // It was decoded from JSON.
				return true
			}
		}
	}
	return false
}

func isModifier(block string) bool { return strings.HasPrefix(block, "modifier/") }

// speaksHTTP reports whether a backend is no queue, function or folder.
func speaksHTTP(c *effective.Call) bool {
	for name := range c.Blocks {
		if strings.HasPrefix(name, "backend/") && !strings.HasPrefix(name, "backend/http") && name != graphQLBlock {
			return false
		}
	}
	return true
}

const graphQLBlock = "backend/graphql"

func (f *finder) httpDefaults(e *effective.Endpoint) {
	for _, c := range e.Calls {
		if speaksHTTP(c) && e.Blocks["websocket"] == nil && !routing.IsShadow(c.Config) && !e.IsCatchAll() {
			f.httpDefaultsOf(e, c)
		}
	}
}

func (f *finder) httpDefaultsOf(e *effective.Endpoint, c *effective.Call) {
	advise := func(applies bool, sentence string) {
		if applies {
			f.sayOnce(e, sentence)
		}
	}
	gets := e.Headers(c).Has
	lacks := func(header string) bool { return !gets(header) && !f.mentions(e, c, header, isModifier) }
	reads := e.Method() == http.MethodGet
	writes := !reads && !strings.EqualFold(c.Config.Method, http.MethodGet) && c.Blocks[graphQLBlock] == nil
	uploads := writes && e.Method() != http.MethodDelete
	decoded := c.Config.Encoding != encoding.NOOP
	personal := gets("Authorization") || gets("Cookie")
	decidesRedirects := settingsOf(c.Settings, "backend/http/client")["no_redirect"] != nil

	advise(reads && decoded && personal && e.Config.CacheTTL > 0 && authentication(e) == "",
		"cache_ttl marks these responses as public although the backend gets Authorization or Cookie, so a shared cache can give them to other users; set it only on endpoints that are the same for all")
	advise(uploads && lacks("Content-Type"),
		"input_headers lacks Content-Type, so the backend gets a body without its type, and an upload without its boundary; add that header wherever a body is sent")
	advise(uploads && lacks("Content-Length"),
		"input_headers lacks Content-Length, so a body is sent in chunks, which some backends read as empty; add that header wherever a body is sent")
	// The Community Edition has no setting for it.
	advise(!decoded && writes && !decidesRedirects && f.File.Gateway != effective.Community,
		"the gateway follows redirects also with no-op, so a POST can become a GET, and a login loses its cookie; set no_redirect in the backend/http/client of such backends")
	advise(decoded && writes,
		"a backend's status other than 200 and 201 is an error, so a write that gets 204 can become 500; use the output_encoding no-op for such backends")
	advise(decoded && gets("Accept-Encoding"),
		"input_headers forwards Accept-Encoding, so a backend can choose a compression other than gzip, which the gateway cannot decode; list the other headers, or use no-op")
}
