// Package jwt is the module of auth/validator and auth/signer, which check the tokens of clients and
// sign those of backends.
package jwt

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	josejson "github.com/go-jose/go-jose/v3/json"
	"github.com/go-jose/go-jose/v3/jwt"
	revokerconfig "github.com/krakend/bloomfilter/v2/krakend"
	"github.com/krakend/go-auth0/v2"
	jose "github.com/krakend/krakend-jose/v2"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/conditions"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt/jwks"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/revoker"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/tokencache"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/paths/urlpattern"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "auth/validator", Library: jose.ValidatorNamespace, Levels: module.AtService | module.AtEndpoint, Shape: validatorShape{},
		Unread:  []module.Unread{module.Refuse("clients would get 401 without a challenge", "www_authenticate")},
		Note:    "an unknown algorithm or an insecure `jwk_url` is refused, because no token could pass. Unlike in KrakenD, [keys are cached by their source](outside-services.md#key-sets), briefly also without `cache`, and stay valid while the provider is down. Keys of unknown types are skipped. `leeway` is at least 1 s",
		Preview: module.Contained, Traits: module.Fast | module.HasClaims,
		Check: validatorPitfalls, Destination: keyService, Secrets: []string{"cypher_key", "secret_url"}, Files: []string{"jwk_local_path"},
		Auth: &module.Auth{
			Credential: "token",
			Reasons:    []reason.Reason{reason.TokenMissing, reason.TokenExpired, reason.TokenInvalid, reason.TokenRevoked, reason.Role},
			Demands:    [][]string{{"roles"}, {"scopes", "scopes_key"}, {"audience"}, {"issuer"}},
			Neutral:    []string{"cache", "cache_duration", "shared_cache_duration", "operation_debug", "propagate_claims"},
			Fills:      claimHeaders, Personal: tokenHeaders, Revoked: revokedToken, Detail: tokenDetail, Hide: Hiding(jose.ValidatorNamespace),
			Sets: Setting(jose.ValidatorNamespace), Doubt: Doubt,
		},
		Help: map[string]string{
			"alg":                  "The algorithm that tokens are signed with, such as RS256.",
			"jwk_url":              "The URL of the key set that verifies tokens.",
			"jwk_local_path":       "The path of a key set file on each node.",
			"cache":                "Caches the keys, so that they are not fetched for each request.",
			"issuer":               "The required value of the iss claim.",
			"audience":             "The required values of the aud claim.",
			"roles":                "A token needs one of these roles.",
			"roles_key":            "The claim that lists the roles of a token.",
			"scopes":               "A token needs one of these scopes, or all if scopes_matcher is all.",
			"scopes_key":           "The claim that lists the scopes of a token.",
			"propagate_claims":     "Pairs of a claim and the header that carries it. List the header in input_headers, too.",
			"disable_jwk_security": "Allows a jwk_url without HTTPS.",
		},
	}, {
		Name: "auth/signer", Library: jose.SignerNamespace, Levels: module.AtEndpoint, Shape: jose.SignerConfig{},
		Unread:  []module.Unread{module.Ignore("a signer checks no expiry", "leeway")},
		Note:    "the endpoint's rate limit and Lua scripts also run, unlike in KrakenD. While the key cannot be fetched, the endpoint returns 503 and retries",
		Preview: module.Contained, Traits: module.NoWebSocket, Check: signerPitfalls,
		Destination: keyService, Secrets: []string{"cypher_key", "secret_url"}, Files: []string{"jwk_local_path"}, StreamObstacle: func(any) string { return "auth/signer" },
	}, {
		Name: "auth/jwk-client", Levels: module.AtService, Shape: sharedCache{}, Preview: module.Contained,
		Note: "`shared_cache_duration` works as in the service's `auth/validator`",
	}},
	Steps: []module.Step{
		{Phase: module.Authenticate, Handler: validator},
		{Phase: module.Respond, Render: signed},
	},
}

const (
	// defaultKeySeconds is KrakenD's default of cache_duration and shared_cache_duration.
	defaultKeySeconds = 900
	// uncachedKeyAge bounds the age of keys while an endpoint without cache is idle.
	uncachedKeyAge = time.Minute
)

var errRevoked = errors.New("the token is revoked")

// validator wraps handler in the token validation of an endpoint. A block under which no
// token could pass is a fault.
func validator(env *module.Env, e *config.EndpointConfig, handler gin.HandlerFunc) gin.HandlerFunc {
	block, path, ok := env.Block(e, jose.ValidatorNamespace)
	if !ok {
		return handler
	}
	keys, keysErr := keysOf(env, e, path, block)
	c, err := jose.GetSignatureConfig(e)
	if err = cmp.Or(keysErr, err); err != nil {
		env.Fault(path, "invalid JWT validation settings: %v", err)
	}
	if err != nil || keys == nil {
		return func(c *gin.Context) { c.AbortWithStatus(http.StatusUnauthorized) }
	}
	if keys.provider != nil {
		keepFresh(env, keys.provider, keyAge(env, c))
	}
	return newTokenValidator(env, e, c, keys, handler).serve
}

// keyAge returns the age at which a validator's keys are fetched again.
func keyAge(env *module.Env, c *jose.SignatureConfig) time.Duration {
	if !c.CacheEnabled {
		return uncachedKeyAge
	}
	seconds := cmp.Or(c.CacheDuration, defaultKeySeconds)
	for _, name := range []string{jose.ValidatorNamespace, "auth/jwk-client"} {
		var service sharedCache
		if _, ok := env.Read(nil, name, &service); ok {
			seconds = max(seconds, cmp.Or(service.Seconds, defaultKeySeconds))
		}
	}
	return time.Duration(seconds) * time.Second
}

// tokenValidator checks the tokens of one endpoint by the rules of krakend-jose. That
// module's own handler cannot be given another source of keys.
type tokenValidator struct {
	*Rules
	keys     *keySource
	signed   *tokencache.Validator[*signedToken] // nil if the fast path is off
	keyID    jose.TokenIDGetter
	cooldown time.Duration
}

func newTokenValidator(env *module.Env, e *config.EndpointConfig, c *jose.SignatureConfig, keys *keySource, next gin.HandlerFunc) *tokenValidator {
	v := &tokenValidator{Rules: NewRules(env, e, c, next), keys: keys, keyID: jose.TokenIDGetterFactory(c.KeyIdentifyStrategy)}
	if on, _ := routerblock.FastPath(env.Config.ExtraConfig); on {
		v.signed = module.Once(env, newTokenCache).NewValidator()
	}
	// As in KrakenD, a duration that does not parse counts as unset.
	leeway, _ := time.ParseDuration(c.Leeway)
	v.leeway = max(leeway, time.Second)
	v.cooldown, _ = time.ParseDuration(c.UnknownKeysTTL)
	return v
}

func (v *tokenValidator) serve(c *gin.Context) {
	text, err := v.TokenText(c.Request)
	if err != nil {
		v.Refuse(c, tokenReason(err), err)
		return
	}
	if v.signed != nil {
		if known, ok := v.signed.Get(text); ok {
			// A new key set has new keys, so a removed or replaced key ends what it has signed.
			v.revalidateKeys(c)
			if v.keys.find(known.keyID) == known.key {
				v.admit(c, known)
				return
			}
		}
	}
	token, err := v.parse(text)
	if err != nil {
		v.Refuse(c, tokenReason(err), err)
		return
	}
	v.revalidateKeys(c)
	id := jwks.ID{Strategy: v.conf.KeyIdentifyStrategy, Value: v.keyID.Get(token)}
	key := v.keys.find(id)
	if key == nil {
		// The fetch and the backends share the endpoint's timeout.
		outer := c.Request.Context()
		ctx, cancel := context.WithTimeout(outer, v.endpoint.Timeout)
		defer cancel()
		if key, err = v.keys.get(ctx, id, v.cooldown); err != nil {
			v.Refuse(c, keyReason(err), fmt.Errorf("get the key %.64q: %w", id.Value, err))
			return
		}
		c.Request = c.Request.WithContext(ctx)
		defer func() { c.Request = c.Request.WithContext(outer) }()
	}
	signed, err := v.checkSignature(token, id, key)
	if err != nil {
		v.Refuse(c, tokenReason(err), err)
		return
	}
	if v.signed != nil {
		v.signed.Add(text, signed, signed.size())
	}
	v.admit(c, signed)
}

func (v *tokenValidator) revalidateKeys(c *gin.Context) {
	if !v.conf.CacheEnabled && v.keys.provider != nil {
		v.keys.provider.Revalidate(c.Request.Context())
	}
}

// Rules judge the claims of an endpoint's tokens, whether a signature or a provider vouches for them.
type Rules struct {
	// Challenges adds WWW-Authenticate to refusals, which KrakenD's validator does not.
	Challenges bool

	conf        *jose.SignatureConfig
	endpoint    *config.EndpointConfig
	revoked     *revokerconfig.Rejecter // nil without auth/revoker
	conditions  *condition.Set
	credentials module.Credentials
	namer       *consumer.Namer
	leeway      time.Duration
	params      []*urlpattern.Placeholder // the claims that backends use
	headers     []string                  // those of propagate_claims
	log         *luralog.Log
	next        gin.HandlerFunc
}

// NewRules returns rules without leeway, which pass the requests that they admit to next.
func NewRules(env *module.Env, e *config.EndpointConfig, c *jose.SignatureConfig, next gin.HandlerFunc) *Rules {
	v := &Rules{
		conf: c, endpoint: e, log: env.Lura, next: next, credentials: env.Credentials, namer: consumer.Of(env),
		revoked: revoker.Of(env), conditions: conditions.Of(env, e), headers: ClaimHeaders(c),
	}
	for _, remote := range e.Backend {
		for _, p := range env.Pattern(remote).Placeholders {
			if p.Source == urlpattern.Claim {
				v.params = append(v.params, p)
			}
		}
	}
	return v
}

// AdmitClaims serves or refuses a request by the claims that a provider has given for its token.
// If they are malformed, it does neither and returns an error.
func (v *Rules) AdmitClaims(c *gin.Context, token string, claims []byte) error {
	sum := sha256.Sum256([]byte(token))
	t := &signedToken{payload: claims, id: string(sum[:])}
	if err := cmp.Or(josejson.Unmarshal(claims, &t.claims), t.readVouched()); err != nil {
		return fmt.Errorf("read the claims: %w", err)
	}
	t.exact = exactClaims(t.claims, claims)
	t.consumer = v.namer.OfToken(t.claims, claims)
	v.admit(c, t)
	return nil
}

// providerSkew is how far the clock of a provider that calls a token active may be ahead.
const providerSkew = 5 * time.Minute

// readVouched reads the registered claims that still count once a provider has called a token active.
func (t *signedToken) readVouched() error {
	var c struct {
		Issuer    string           `json:"iss"`
		Audience  *jwt.Audience    `json:"aud"`
		Expiry    *jwt.NumericDate `json:"exp"`
		NotBefore *jwt.NumericDate `json:"nbf"`
	}
	err := josejson.Unmarshal(t.payload, &c)
	t.registered = (jwt.Claims{Issuer: c.Issuer, Expiry: c.Expiry})
	if c.Audience != nil {
		t.registered.Audience = *c.Audience
	}
	if c.NotBefore != nil {
		t.registered.NotBefore = jwt.NewNumericDate(c.NotBefore.Time().Add(-providerSkew))
	}
	return err
}

// admit serves a request if its token is valid now and has the required rights.
func (v *Rules) admit(c *gin.Context, t *signedToken) {
	err := v.verify(t, request.Of(c).Handshake.Time())
	// A provider's keys also sign the tokens of other tenants and services, who choose their own claims.
	if !errors.Is(err, jwt.ErrInvalidIssuer) && !errors.Is(err, jwt.ErrInvalidAudience) {
		v.namer.IdentifyByToken(request.Of(c), t.consumer)
	}
	if err != nil {
		v.Refuse(c, tokenReason(err), err)
		return
	}
	if err := v.authorize(t.claims); err != nil {
		v.Refuse(c, reason.Role, err)
		return
	}
	request.Authenticated(c, request.Credential{ID: t.id, Header: v.tokenHeader(c.Request)}, t)
	v.propagate(c, t.exact)
	v.next(c)
}

// verify checks that a token is meant for the endpoint, and neither expired nor revoked.
func (v *Rules) verify(t *signedToken, now time.Time) error {
	expected := jwt.Expected{Issuer: v.conf.Issuer, Audience: v.conf.Audience, Time: now}
	if err := t.registered.ValidateWithLeeway(expected, v.leeway); err != nil {
		return err
	}
	if claim := v.credentials.RevokedClaim(t.claims, func() []byte { return t.payload }, now); claim != "" {
		return fmt.Errorf("%w by its claim %s", errRevoked, claim)
	}
	if v.revoked != nil && v.revoked.RejectToken(t.claims) || v.conditions.Reject(t.exact) {
		return errors.New("the token is revoked, or fails a condition")
	}
	return nil
}

// authorize checks roles and scopes.
func (v *Rules) authorize(claims map[string]any) error {
	c := v.conf
	hasRole, hasScopes := jose.CanAccess, jose.ScopesAnyMatcher
	if c.RolesKeyIsNested && !strings.HasPrefix(c.RolesKey, "http") { // the dots of a URL do not nest
		hasRole = jose.CanAccessNested
	}
	if c.ScopesMatcher == "all" {
		hasScopes = jose.ScopesAllMatcher
	}
	if !hasRole(c.RolesKey, claims, c.Roles) {
		return errors.New("the token has none of the required roles" + rolesHint(c, claims))
	}
	if c.ScopesKey != "" && !hasScopes(c.ScopesKey, claims, c.Scopes) {
		return fmt.Errorf("the token lacks the required scopes in the claim %q, which scopes_key names", c.ScopesKey)
	}
	return nil
}

// rolesHint says where the roles of a refused token were sought.
func rolesHint(c *jose.SignatureConfig, claims map[string]any) string {
	outer, _, dotted := strings.Cut(c.RolesKey, ".")
	switch {
	case c.RolesKey == "":
		return ", because roles_key is not set"
	case dotted && !c.RolesKeyIsNested && claims[c.RolesKey] == nil && claims[outer] != nil:
		return fmt.Sprintf(", because it has no claim named %q; set roles_key_is_nested to follow the dots", c.RolesKey)
	}
	return fmt.Sprintf(" in the claim %q, which roles_key names", c.RolesKey)
}

// propagate passes claims on as parameters and headers. They replace the client's headers.
func (v *Rules) propagate(c *gin.Context, claims jose.Claims) {
	t := request.Of(c)
	for _, p := range v.params {
		if text, ok := claims.Get(p.Field); ok {
			c.Params = append(c.Params, gin.Param{Key: p.Key, Value: text})
			t.ParamTypes = t.ParamTypes.With(p.Key, text, claims[p.Field])
		}
	}
	spelling.RemoveHeaders(c.Request.Header, v.headers...)
	var err error
	switch pairs := v.conf.PropagateClaimsToHeader; {
	case len(pairs) == 0:
	case v.conf.PropagateClaimsPreserveArray:
		var headers map[string][]string
		headers, err = jose.CalculateArrayHeadersToPropagate(pairs, claims)
		for name, values := range headers {
			c.Request.Header[http.CanonicalHeaderKey(name)] = values
		}
	default:
		var headers map[string]string
		headers, err = jose.CalculateHeadersToPropagate(pairs, claims)
		for name, value := range headers {
			c.Request.Header.Set(name, value)
		}
	}
	if err != nil {
		v.log.Warning("[ENDPOINT: "+v.endpoint.Endpoint+"][PropagateHeaders]", err.Error())
	}
}

func tokenReason(err error) reason.Reason {
	switch {
	case errors.Is(err, auth0.ErrTokenNotFound):
		return reason.TokenMissing
	case errors.Is(err, errRevoked):
		return reason.TokenRevoked
	case errors.Is(err, jwt.ErrExpired):
		return reason.TokenExpired
	}
	return reason.TokenInvalid
}

func keyReason(err error) reason.Reason {
	switch {
	case errors.Is(err, jwks.ErrUnknownKey):
		return reason.UnknownKey
	case errors.Is(err, context.Canceled):
		return reason.ClientGaveUp
	}
	return reason.KeysUnavailable
}

// InvalidToken is the challenge of RFC 6750 for a token that is not accepted.
const InvalidToken = `Bearer error="invalid_token"`

// Refuse ends a request with 401, or with 403 if it lacks a role or a scope.
func (v *Rules) Refuse(c *gin.Context, why reason.Reason, err error) {
	request.Fail(c, why, err)
	status, challenge := http.StatusUnauthorized, InvalidToken
	switch why {
	case reason.Role:
		status, challenge = http.StatusForbidden, `Bearer error="insufficient_scope"`
	case reason.TokenMissing:
		challenge = "Bearer"
	}
	if v.Challenges {
		c.Header("WWW-Authenticate", challenge)
	}
	if v.conf.OperationDebug {
		v.log.Error("[ENDPOINT: "+v.endpoint.Endpoint+"][JWTValidator]", "The token is refused:", err.Error())
	}
	c.AbortWithStatus(status)
}

func claimHeaders(e *config.EndpointConfig) []string {
	return ClaimHeaders(e.ExtraConfig[jose.ValidatorNamespace])
}

func tokenHeaders(_ *module.Env, e *config.EndpointConfig) []string {
	return PersonalHeaders(e.ExtraConfig[jose.ValidatorNamespace])
}

// ClaimHeaders returns the headers that a block fills from a token.
func ClaimHeaders(block any) (names []string) {
	var c jose.SignatureConfig
	_ = module.Decode(block, &c) // the endpoint reports its own faults
	for _, pair := range c.PropagateClaimsToHeader {
		if len(pair) > 1 {
			names = append(names, pair[1])
		}
	}
	return names
}

// PersonalHeaders returns the headers that can hold the token of a block, or its claims.
func PersonalHeaders(block any) []string {
	var c jose.SignatureConfig
	if block == nil || module.Decode(block, &c) != nil {
		return nil
	}
	return append(ClaimHeaders(block), cmp.Or(c.AuthHeaderName, "Authorization"), "Cookie")
}

// Setting returns module.Auth.Sets for the blocks under a key.
func Setting(key string) func(*module.Env, *config.EndpointConfig) []string {
	return func(_ *module.Env, e *config.EndpointConfig) []string { return ClaimHeaders(e.ExtraConfig[key]) }
}

// Doubt is module.Auth.Doubt for the blocks that validate tokens.
func Doubt(env *module.Env, e *config.EndpointConfig, header string) krakendfile.Known {
	if header != "" || consumer.Of(env).ReadsClaim() || consumer.Of(env).ReadsHeader() {
		return ""
	}
	for n := range env.Table.Blocks(e.ExtraConfig, module.AtEndpoint) {
		if n.Auth != nil && !n.Is(module.HasClaims) {
			return "" // that one names the caller
		}
	}
	return `all users of one azp or client_id share it, and without these claims each new token is a new caller; set "@consumer": {"claim": "sub"}, or another claim, in the service's extra_config`
}

// Hiding returns module.Auth.Hide for the blocks under a key, which name the places of their tokens.
func Hiding(key string) func(*module.Env, *telemetry.ScopeOptions) {
	return func(env *module.Env, o *telemetry.ScopeOptions) {
		for _, block := range env.Everywhere(key) {
			var c jose.SignatureConfig
			_ = module.Decode(block, &c) // the endpoint reports its own faults
			o.SecretHeaders = append(o.SecretHeaders, cmp.Or(c.AuthHeaderName, "Authorization"), "Cookie")
		}
	}
}

func tokenDetail(err error) string {
	switch {
	case errors.Is(err, jwt.ErrInvalidAudience):
		return "audience"
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return "issuer"
	case errors.Is(err, auth0.ErrInvalidAlgorithm):
		return "algorithm"
	}
	return ""
}

// RevokedClaims returns a function that reports whether the group or the node has revoked a token.
func RevokedClaims(env *module.Env) func(claims map[string]any, payload []byte, at time.Time) bool {
	list, port := env.Credentials.List, revoker.Of(env)
	return func(claims map[string]any, payload []byte, at time.Time) bool {
		return list.RevokedClaim(claims, func() []byte { return payload }, at) != "" || port != nil && port.RejectToken(claims)
	}
}

func revokedToken(env *module.Env) func(any, time.Time) bool {
	revoked := RevokedClaims(env)
	return func(credential any, opened time.Time) bool {
		t, ok := credential.(*signedToken)
		return ok && revoked(t.claims, t.payload, opened)
	}
}

type sharedCache struct {
	Seconds uint32 `json:"shared_cache_duration"`
}

type validatorShape struct {
	jose.SignatureConfig
	SharedCacheDuration uint32 `json:"shared_cache_duration"`
}

func validatorPitfalls(s *module.Survey, path string, l module.Level, block any) {
	var c validatorShape
	if module.Decode(block, &c) != nil {
		return
	}
	if l == module.AtService {
		if c.Alg != "" {
			s.Warn(path, "at the service level, this block validates no tokens and only shared_cache_duration applies; add it to each endpoint that you want to protect")
		}
		return
	}
	if leeway, _ := time.ParseDuration(c.Leeway); leeway > credentials.Retention {
		s.Warn(path+"/leeway", "with a leeway over 15 minutes, a revoked token can be accepted after its exp; extend revocations by the leeway")
	}
}
