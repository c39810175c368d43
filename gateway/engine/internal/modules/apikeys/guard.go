package apikeys

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// The strategies.
const (
	Header      = "header"
	QueryString = "query_string"
)

// anyRole is propagated by endpoints that require no role.
const anyRole = "ANY"

// Place says where requests carry their key.
type Place struct {
	Strategy   string `json:"strategy"`
	Identifier string `json:"identifier"`
}

// Or fills in what p leaves open from the service's place, and then from the defaults. An
// identifier is inherited only together with its strategy.
func (p Place) Or(service Place) Place {
	service.Strategy = cmp.Or(service.Strategy, Header)
	if p.Strategy = cmp.Or(p.Strategy, service.Strategy); p.Strategy == service.Strategy {
		p.Identifier = cmp.Or(p.Identifier, service.Identifier)
	}
	if p.Strategy == QueryString {
		return Place{QueryString, cmp.Or(p.Identifier, "key")}
	}
	return Place{p.Strategy, http.CanonicalHeaderKey(cmp.Or(p.Identifier, "Authorization"))}
}

// Take returns the key of a request, or "". A key in the query is removed from the returned
// copy of the request, because the URLs of backend calls appear in errors and logs.
func (p Place) Take(r *http.Request) (key string, rest *http.Request) {
	if p.Strategy == Header {
		return fromHeader(r.Header.Get(p.Identifier)), r
	}
	var kept []string
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if name, _ = url.QueryUnescape(name); name != p.Identifier {
			kept = append(kept, pair)
		} else if key == "" {
			key, _ = url.QueryUnescape(value) // a malformed key counts as missing
		}
	}
	rest = new(*r)
	rest.URL = new(*r.URL)
	rest.URL.RawQuery = strings.Join(kept, "&")
	rest.RequestURI = rest.URL.RequestURI()
	return key, rest
}

// fromHeader accepts "Bearer KEY", "Basic" with the key as the user's name, and the bare key.
func fromHeader(value string) string {
	scheme, rest, _ := strings.Cut(value, " ")
	switch rest = strings.TrimSpace(rest); {
	case strings.EqualFold(scheme, "Bearer"):
		return rest
	case strings.EqualFold(scheme, "Basic"):
		decoded, err := base64.StdEncoding.DecodeString(rest)
		if i := strings.LastIndexByte(string(decoded), ':'); err == nil && i >= 0 {
			return string(decoded[:i])
		}
		return ""
	}
	return value
}

// Guard checks the keys of one endpoint. It is safe for concurrent use.
type Guard struct {
	File credentials.FileKeys
	List *credentials.List
	// Roles are those of which a key needs one. Without any, every valid key passes.
	Roles []string
	// Rates is nil if keys are not limited.
	Rates *Rates
}

// Client is the holder of a key.
type Client struct {
	// Name is empty if the key is unknown.
	Name string
	// Digest is the hash of the key.
	Digest string
	// Role is the key's first role that the endpoint accepts.
	Role string

	// sent is the hash of the key by the file's scheme, also if it is unknown.
	sent string
}

var (
	missing = &failure.Failure{Reason: reason.APIKeyMissing, Err: errors.New("the request has no API key")}
	unknown = &failure.Failure{Reason: reason.APIKeyInvalid, Err: errors.New("the API key is unknown or has expired")}
	revoked = &failure.Failure{Reason: reason.APIKeyInvalid, Err: errors.New("the API key is revoked")}
	noRole  = &failure.Failure{Reason: reason.Role, Err: errors.New("the API key has none of the required roles")}
	tooFast = &failure.Failure{Reason: reason.RateLimit, Err: errors.New("the API key is over its client_max_rate")}
)

// Hide returns r without those of the query parameters that hold a known key. Clients send
// their key also to endpoints that do not ask for it.
func (g *Guard) Hide(r *http.Request, params []string) *http.Request {
	for _, name := range params {
		if r.URL.RawQuery == "" {
			break
		}
		key, rest := Place{QueryString, name}.Take(r)
		if listed, _, _ := g.List.FindKey(key, time.Now()); listed != nil || g.File.ByDigest[g.File.Scheme.Digest(key)] != nil {
			r = rest
		}
	}
	return r
}

// Check returns the client of a key, and why its request is rejected, or nil. Keys are looked up
// by their hashes, so timing reveals nothing about them.
func (g *Guard) Check(key string, now time.Time) (Client, *failure.Failure) {
	if key == "" {
		return Client{}, missing
	}
	digest := g.File.Scheme.Digest(key)
	listed, issued, isRevoked := g.List.FindKey(key, now)
	details := cmp.Or(g.File.ByDigest[digest], listed)
	if details == nil {
		return Client{sent: digest}, unknown
	}
	client := Client{Name: details.Name, Digest: cmp.Or(issued, digest), Role: anyRole, sent: digest}
	if isRevoked {
		return client, revoked
	}
	if len(g.Roles) > 0 {
		i := slices.IndexFunc(details.Roles, func(role string) bool { return slices.Contains(g.Roles, role) })
		if i < 0 {
			return client, noRole
		}
		client.Role = details.Roles[i]
	}
	if g.Rates != nil && !g.Rates.allow(digest, now) {
		return client, tooFast
	}
	return client, nil
}
