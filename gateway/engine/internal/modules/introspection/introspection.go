// Package introspection is the module of auth/introspection, which asks an OAuth provider for the
// claims of a token (RFC 7662). Package authorizer makes the calls, and package jwt judges the claims.
package introspection

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/krakend/krakend-jose/v2"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/authorizer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	name = "auth/introspection"
	// maxToken keeps a client from causing errors at the provider, which would look like an outage.
	maxToken = 16 << 10
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: name, Levels: module.AtService | module.AtEndpoint, Shape: shape{}, Exact: true,
		Note:    "only in Binnacle: checks opaque tokens by [OAuth introspection](authorizers.md#token-introspection)",
		Preview: module.Contained, Traits: module.Fast | module.Exclusive | module.HasClaims, Secrets: []string{"client_secret"},
		Auth: &module.Auth{
			Credential: "token",
			Reasons:    []reason.Reason{reason.TokenMissing, reason.TokenExpired, reason.TokenInvalid, reason.TokenRevoked, reason.Role},
			Demands:    [][]string{{"roles"}, {"scopes"}, {"audience"}, {"issuer"}},
			Neutral:    []string{"timeout", "cache_ttl", "client_secret", "propagate_claims"},
			Fills:      filled, Personal: personal, Hide: jwt.Hiding(name), Sets: jwt.Setting(name), Doubt: jwt.Doubt,
		},
		Help: map[string]string{
			"url":                "The provider's introspection endpoint.",
			"client_id":          "The gateway's name at the provider. It is sent with client_secret by Basic authentication.",
			"timeout":            "How long to wait for the provider. The default is the endpoint's timeout.",
			"cache_ttl":          "How long an active token is not asked about again. The default is 10s.",
			"allow_bound_tokens": "Accepts tokens with the claim cnf without their proof, which a proxy or the backend must then check.",
			"roles":              "A token needs one of these roles, in the claim of roles_key.",
			"scopes":             "A token needs one of these scopes, or all if scopes_matcher is all.",
			"propagate_claims":   "Pairs of a claim and the header in which backends get it. Clients cannot set these headers.",
		},
	}},
	Setup: setUp,
	Steps: []module.Step{authorizer.Reserve(filled), {Phase: module.Authenticate, Handler: protect}},
}

type shape struct {
	authorizer.Settings
	ClientID     string `json:"client_id"`
	ClientSecret string `json:"client_secret"`
	AllowBound   bool   `json:"allow_bound_tokens"`

	// These are keys of auth/validator.
	Header        string     `json:"auth_header_name"`
	Cookie        string     `json:"cookie_key"`
	Issuer        string     `json:"issuer"`
	Audience      []string   `json:"audience"`
	Roles         []string   `json:"roles"`
	RolesKey      string     `json:"roles_key"`
	RolesNested   bool       `json:"roles_key_is_nested"`
	Scopes        []string   `json:"scopes"`
	ScopesKey     string     `json:"scopes_key"`
	ScopesMatcher string     `json:"scopes_matcher"`
	Propagate     [][]string `json:"propagate_claims"`
	KeepArrays    bool       `json:"propagate_claims_preserve_array"`
}

func setUp(env *module.Env) {
	for _, e := range authorizer.Inherit(env, name) {
		authorizer.PassOn(e, filled(e))
	}
}

func filled(e *config.EndpointConfig) []string { return jwt.ClaimHeaders(e.ExtraConfig[name]) }

func personal(_ *module.Env, e *config.EndpointConfig) []string {
	return jwt.PersonalHeaders(e.ExtraConfig[name])
}

// guard checks the requests of one endpoint.
type guard struct {
	client     *authorizer.Client
	header     http.Header // of each call
	rules      *jwt.Rules
	allowBound bool
}

func protect(env *module.Env, e *config.EndpointConfig, next gin.HandlerFunc) gin.HandlerFunc {
	block, path, ok := env.Block(e, name)
	if !ok {
		return next
	}
	var s shape
	var rules jose.SignatureConfig
	err := module.Decode(block, &s)
	s.CacheTTL, s.RolesKey, s.ScopesKey = cmp.Or(s.CacheTTL, "10s"), cmp.Or(s.RolesKey, "roles"), cmp.Or(s.ScopesKey, "scope")
	switch err = cmp.Or(err, module.Decode(s, &rules)); {
	case err != nil:
		env.Fault(path, "%v", err)
	case !slices.Contains([]string{"", "any", "all"}, s.ScopesMatcher):
		env.Fault(path, "scopes_matcher must be any or all: found %q", s.ScopesMatcher)
	case slices.ContainsFunc(s.Propagate, func(pair []string) bool { return len(pair) != 2 }):
		env.Fault(path, `propagate_claims must have pairs of a claim and a header, as in [["sub", "X-User"]]`)
	case s.ClientID == "" && s.ClientSecret != "":
		env.Fault(path, "client_secret needs a client_id")
	}
	env.CheckHeaders(path, filled(e)...)
	call := http.Request{Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept": {"application/json"}}}
	if s.ClientID != "" {
		call.SetBasicAuth(url.QueryEscape(s.ClientID), url.QueryEscape(s.ClientSecret)) // RFC 6749, 2.3.1
	}
	client := authorizer.New(env, e, path, s.Settings, func(a *authorizer.Answer) bool { return verdict(a) == nil })
	g := &guard{client, call.Header, jwt.NewRules(env, e, &rules, next), s.AllowBound}
	g.rules.Challenges = true
	return g.serve
}

var errInactive = errors.New("the token is not an active access token")

// verdict returns nil for an active access token, errInactive for another, or what is wrong with the answer.
func verdict(a *authorizer.Answer) error {
	var claims map[string]any // a struct would also take "Active"
	err := json.Unmarshal(a.Body, &claims)
	if code := claims["error"]; a.Status == http.StatusBadRequest && (code == "unsupported_token_type" || code == "invalid_token") {
		return errInactive // as oidc-provider says of a JWT
	} else if a.Status != http.StatusOK {
		return fmt.Errorf("it responded with status %d; check url, client_id and client_secret", a.Status)
	}
	active, ok := claims["active"].(bool)
	if err != nil || !ok {
		return errors.New(`its response is not a JSON object of at most 64 KiB with the boolean "active"`)
	}
	for _, key := range []string{"token_type", "token_use", "typ"} { // providers differ
		if kind, _ := claims[key].(string); !active || strings.HasPrefix(strings.ToLower(kind), "refresh") {
			return errInactive
		}
	}
	return nil
}

func (g *guard) serve(c *gin.Context) {
	token, err := g.rules.TokenText(c.Request)
	if err != nil {
		g.rules.Refuse(c, reason.TokenMissing, err)
		return
	}
	switch err := g.admit(c, token); {
	case errors.Is(err, errInactive), errors.Is(err, errUnproven):
		g.rules.Refuse(c, reason.TokenInvalid, err)
	case err != nil:
		g.client.Fail(c, err)
	}
}

// admit hands the request to the rules, unless it returns an error.
func (g *guard) admit(c *gin.Context, token string) error {
	if strings.TrimSpace(token) == "" || len(token) > maxToken {
		return errInactive
	}
	q := authorizer.Question{Method: http.MethodPost, Header: g.header, Body: "token_type_hint=access_token&token=" + url.QueryEscape(token), For: c.Writer}
	a, err := g.client.Ask(c.Request.Context(), q, false) // the rules check exp and revocations for each request
	if err != nil {
		return err
	}
	if err := verdict(a); err != nil {
		return err
	}
	if !g.allowBound && !isProven(c.Request, a.Body) {
		return errUnproven
	}
	return g.rules.AdmitClaims(c, token, a.Body)
}

var errUnproven = errors.New("the token is bound by cnf to a key that the client has not shown; see allow_bound_tokens")

// isProven reports whether a token is bound to no key, or to the client's certificate (RFC 8705).
func isProven(r *http.Request, claims []byte) bool {
	var token struct {
		Confirmation map[string]any `json:"cnf"`
	}
	if !bytes.Contains(claims, []byte(`"cnf"`)) || json.Unmarshal(claims, &token) == nil && len(token.Confirmation) == 0 {
		return true
	}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return false
	}
	sum := sha256.Sum256(r.TLS.PeerCertificates[0].Raw)
	return token.Confirmation["x5t#S256"] == base64.RawURLEncoding.EncodeToString(sum[:])
}
