package effective

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// A Policy says what pages of other origins may do at an endpoint.
type Policy struct {
	// Origins can have wildcards, and is never empty.
	Origins []string
	// AllowsMethod is set if the policy allows the method of the endpoint.
	AllowsMethod bool
	// Sendable has the headers that a preflight allows, and Readable those that the response exposes.
	Sendable, Readable Names
	// AllowsCredentials is set if browsers accept the responses to requests with cookies.
	AllowsCredentials    bool
	AllowsPrivateNetwork bool
	// AnswersPreflights is set if a preflight gets a status that browsers accept.
	AnswersPreflights bool
}

// AllowsAllOrigins reports whether responses have the origin *.
func (p *Policy) AllowsAllOrigins() bool { return slices.Contains(p.Origins, "*") }

// readPolicy follows krakend-cors, which skips a value of the wrong type.
func (e *Endpoint) readPolicy() *Policy {
	block, hasOwn := e.Blocks[CORSBlock].(map[string]any)
	if !hasOwn {
		block, _ = e.file.Blocks[CORSBlock].(map[string]any)
	}
	if block == nil {
		return nil
	}
	list := func(key string, canonical func(string) string, defaults ...string) (names []string) {
		items, _ := block[key].([]any)
		for _, item := range items {
			if name, isText := item.(string); isText {
				names = append(names, canonical(name))
			}
		}
		if names == nil {
			return defaults
		}
		return names
	}
	// The library compares methods exactly, so neither "put" nor "*" allows PUT.
	methods := list("allow_methods", strings.Clone, http.MethodGet, http.MethodPost, http.MethodHead)
	status, _ := block["options_success_status"].(float64)
	p := &Policy{
		Origins:              list("allow_origins", strings.Clone, "*"),
		AllowsMethod:         slices.Contains(methods, e.Method()),
		Sendable:             namesOf(list("allow_headers", http.CanonicalHeaderKey, Unlisted)...),
		Readable:             namesOf(list("expose_headers", http.CanonicalHeaderKey)...),
		AllowsPrivateNetwork: isOn(block["allow_private_network"]),
		AnswersPreflights:    status == 0 || (status >= http.StatusOK && status < http.StatusMultipleChoices),
	}
	p.AllowsCredentials = isOn(block["allow_credentials"]) && !p.AllowsAllOrigins()
	if isOn(block["options_passthrough"]) {
		p.AnswersPreflights = e.file.router.AutoOptions
	}
	maps.DeleteFunc(p.Readable, func(name string, _ bool) bool { return alwaysReadable[name] })
	return p
}

func isOn(value any) bool { return value == true || (value != nil && HasReference(value)) }

// These headers need no permission. Browsers set those in neverAsked themselves, or may always send them.
//
// Source: the Fetch standard, "CORS-safelisted" and "forbidden request-header".
var (
	alwaysReadable = namesOf("Cache-Control", "Content-Language", "Content-Length", ContentType, "Expires", "Last-Modified", "Pragma")
	neverAsked     = namesOf("Accept", "Accept-Charset", "Accept-Encoding", "Accept-Language", "Access-Control-Request-Headers",
		"Access-Control-Request-Method", "Connection", "Content-Language", "Content-Length", "Cookie", "Date", "Host", "Origin",
		"Referer", "User-Agent", ForwardedFor, "X-Forwarded-Host")
)

// PageHeaders returns the headers that pages have a reason to send, and that need a preflight: the token, the
// type of a body, and those that the endpoint forwards or its policy lists.
func (e *Endpoint) PageHeaders() Names {
	names := Names{}
	for _, c := range e.Calls {
		maps.Copy(names, e.Headers(c))
	}
	for header := range e.ClaimHeaders() {
		delete(names, header)
	}
	if !e.ExpectsBody() {
		delete(names, ContentType)
	}
	if e.isWrite() {
		names[ContentType] = true
	}
	if e.Validator != nil {
		names[e.Validator.Header] = true
	}
	if e.CORS != nil {
		for _, name := range e.CORS.Sendable.Without(nil) {
			names[name] = names[name] || name != Unlisted
		}
	}
	maps.DeleteFunc(names, func(name string, isSent bool) bool { return !isSent || neverAsked[name] })
	return names
}

// NeedsPreflight reports whether browsers ask before each request, whatever its headers are.
func (e *Endpoint) NeedsPreflight() bool {
	return !slices.Contains([]string{http.MethodGet, http.MethodPost, http.MethodHead}, e.Method())
}
