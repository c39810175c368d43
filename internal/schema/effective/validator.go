package effective

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// A Validator is what an endpoint asks of a token.
type Validator struct {
	// Fault says why no token can pass, if none can. StopsStart is set if the gateway does not even start with it.
	Fault      string
	StopsStart bool
	// Demands has the roles, the scopes, the audience and the issuer, in that order.
	Demands []Demand
	// Header and Cookie carry the token.
	Header, Cookie string
	Algorithm      string
	// KeySource can hold a secret.
	KeySource string
}

// Roles returns the demand for those.
func (v *Validator) Roles() Demand { return v.Demands[0] }

// Scopes returns the demand for those.
func (v *Validator) Scopes() Demand { return v.Demands[1] }

// Issuer returns the demand for that.
func (v *Validator) Issuer() Demand { return v.Demands[3] }

// A Demand is what one claim of a token must hold.
type Demand struct {
	// Key is the setting with the values.
	Key   string
	Claim string
	// IsNested says that the dots in Claim separate the names of nested claims.
	IsNested bool
	// Values is empty if every token passes.
	Values []string
	// NeedsAll is set if one of the values is not enough.
	NeedsAll bool
	// Obstacle says why the values that the file lists have no effect.
	Obstacle string
}

// Accepts reports whether a token that holds these values passes.
func (d Demand) Accepts(held ...string) bool {
	holds := func(value string) bool { return slices.Contains(held, value) }
	if d.NeedsAll || len(d.Values) == 0 {
		return !slices.ContainsFunc(d.Values, func(value string) bool { return !holds(value) })
	}
	return slices.ContainsFunc(d.Values, holds)
}

// Least returns the smallest sets of values with which a token passes.
func (d Demand) Least() (sets [][]string) {
	if d.NeedsAll || len(d.Values) == 0 {
		return [][]string{d.Values}
	}
	return slices.Collect(slices.Chunk(d.Values, 1))
}

// validatorSettings has the types that krakend-jose decodes.
type validatorSettings struct {
	Algorithm     string     `json:"alg"`
	URL           string     `json:"jwk_url"`
	LocalPath     string     `json:"jwk_local_path"`
	AllowsHTTP    bool       `json:"disable_jwk_security"`
	Cache         bool       `json:"cache"`
	CacheSeconds  uint32     `json:"cache_duration"`
	Leeway        string     `json:"leeway"`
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
	Propagated    [][]string `json:"propagate_claims"`
	Fingerprints  []string   `json:"jwk_fingerprints"`

	// Only the types of these matter.
	KeepsArrays  bool     `json:"propagate_claims_preserve_array"`
	CipherSuites []uint16 `json:"cipher_suites"`
	LocalCA      string   `json:"jwk_local_ca"`
	SecretURL    string   `json:"secret_url"`
	CipherKey    []byte   `json:"cypher_key"`
	KeyStrategy  string   `json:"key_identify_strategy"`
	Debug        bool     `json:"operation_debug"`
	Cooldown     string   `json:"failed_jwk_key_cooldown"`
}

func readValidator(block any, g Gateway) *Validator {
	if block == nil {
		return nil
	}
	var s validatorSettings
	decodeBlock(block, &s)
	v := &Validator{
		Header:    http.CanonicalHeaderKey(cmp.Or(s.Header, "Authorization")),
		Cookie:    cmp.Or(s.Cookie, "access_token"),
		Algorithm: s.Algorithm,
		KeySource: cmp.Or(s.LocalPath, s.URL),
		Demands:   s.demands(),
	}
	v.Fault, v.StopsStart = s.fault(block, g)
	return v
}

func (s validatorSettings) demands() []Demand {
	sorted := func(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }
	roles := Demand{Key: "roles", Claim: cmp.Or(s.RolesKey, "roles"), Values: sorted(s.Roles)}
	roles.IsNested = s.RolesNested && strings.Contains(roles.Claim, ".") && !strings.HasPrefix(roles.Claim, "http")
	scopes := Demand{Key: "scopes", Claim: s.ScopesKey, Values: sorted(s.Scopes), NeedsAll: s.ScopesMatcher == "all"}
	if s.ScopesKey == "" && len(s.Scopes) > 0 {
		scopes = Demand{Key: "scopes", Obstacle: "they have no scopes_key"}
	}
	issuer := Demand{Key: "issuer", Claim: "iss"}
	if s.Issuer != "" {
		issuer.Values = []string{s.Issuer}
	}
	return []Demand{roles, scopes, {Key: "audience", Claim: "aud", Values: sorted(s.Audience), NeedsAll: true}, issuer}
}

// HasClaims reports whether the endpoint validates a token with claims.
func (e *Endpoint) HasClaims() bool {
	return e.Validator != nil || (e.Blocks[introspectionBlock] != nil && e.file.Gateway != Community)
}

// ClaimHeaders returns the claims that the endpoint puts into headers, by the names of these. A client cannot forge them.
func (e *Endpoint) ClaimHeaders() map[string]string {
	claims := map[string]string{}
	for _, name := range []string{ValidatorBlock, introspectionBlock} {
		block, _ := e.Blocks[name].(map[string]any)
		var pairs [][]string
		decodeBlock(block["propagate_claims"], &pairs)
		for _, pair := range pairs {
			if len(pair) == 2 {
				claims[http.CanonicalHeaderKey(pair[1])] = pair[0]
			}
		}
	}
	return claims
}

// RefusesAll reports whether the endpoint's validator lets no request in.
// binnacle-gateway has no such state, because it refuses nearly all of these files.
func (e *Endpoint) RefusesAll() bool {
	return e.file.Gateway != Binnacle && e.Validator != nil && e.Validator.Fault != "" && !e.Validator.StopsStart
}

// Conditions returns the expressions that a call has to pass, at its endpoint or at its backend.
func (e *Endpoint) Conditions(c *Call) Names {
	all := Names{}
	for _, owner := range []Settings{e.Settings, c.Settings} {
		list, _ := owner.Blocks[ConditionsBlock].([]any)
		for _, item := range list {
			condition, _ := item.(map[string]any)
			if expression, isText := condition["check_expr"].(string); isText {
				all[expression] = true
			}
		}
	}
	return all
}
