// Package apikeys is the module of auth/api-keys. A key is valid if it is in the configuration or
// was issued, and has not been revoked.
package apikeys

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "auth/api-keys", Levels: module.AtService | module.AtEndpoint, Shape: apiKeysBlock{}, Exact: true, Enterprise: true,
		Note:    "as in KrakenD Enterprise, and keys can be [issued and revoked at run time](credentials.md#api-keys). A key in the query string is never passed to backends",
		Preview: module.Contained,
		Secrets: []string{"key", "salt"}, Untried: takeKeyLimit,
		Own: []module.Key{
			{Name: "@name", Help: "Names an API key, and with it its consumer.", Levels: module.AtService, In: []string{"keys"}},
			{Name: "@description", Help: "Names an API key that has no @name.", Levels: module.AtService, In: []string{"keys"}},
		},
		Auth: &module.Auth{
			Credential: "API key", Reasons: []reason.Reason{reason.APIKeyMissing, reason.APIKeyInvalid, reason.Role}, Demands: [][]string{{"roles"}},
			Personal: personal, Sets: roleHeaders, Hide: hide, Revoked: isRevoked, Holders: holders,
		},
	}},
	Setup: func(env *module.Env) { module.Once(env, readAPIKeys) },
	Steps: []module.Step{{Phase: module.Authenticate, Handler: requireAPIKey}},
}

// apiKeysBlock is auth/api-keys at both levels.
type apiKeysBlock struct {
	Place
	// Of the service. credentials.ReadKeys checks Keys, and never quotes them in a fault.
	Keys          any    `json:"keys"`
	Hash          string `json:"hash"`
	Salt          string `json:"salt"`
	PropagateRole string `json:"propagate_role"`
	// Of an endpoint.
	Roles         []string `json:"roles"`
	ClientMaxRate float64  `json:"client_max_rate"`
}

var apiKeysKeys = []string{"strategy", "identifier", "keys", "hash", "salt", "propagate_role", "roles", "client_max_rate"}

// apiKeys is what the endpoints of one build share of auth/api-keys.
type apiKeys struct {
	service apiKeysBlock
	file    credentials.FileKeys
	// headers and params name all places of keys, which spans must not show.
	headers, params []string
	// plain holds the keys that the file does not hash.
	plain []string
}

// isHashedKey returns a function that recognizes the keys of which the node has only a hash: those
// that the file hashes, and those on the list. It returns nil if the file does not use API keys.
func (k apiKeys) isHashedKey(list *credentials.List) func(string) bool {
	if k.file.ByDigest == nil && len(k.headers)+len(k.params) == 0 {
		return nil
	}
	return func(word string) bool {
		listed, _, revoked := list.FindKey(word, time.Now())
		return listed != nil || revoked || k.file.Scheme != "" && k.file.ByDigest[k.file.Scheme.Digest(word)] != nil
	}
}

// readAPIKeys reads the service's block, and notes where each endpoint expects its key.
func readAPIKeys(env *module.Env) (k apiKeys) {
	if block, path, ok := env.Block(nil, credentials.Namespace); ok {
		k.service = readAPIKeysBlock(env, path, block, "roles", "client_max_rate")
		if name := k.service.PropagateRole; name != "" && !httpguts.ValidHeaderFieldName(name) {
			env.Fault(path+"/propagate_role", "want the name of a header, found %q", name)
		}
		object, _ := block.(map[string]any)
		var faults []credentials.Fault
		k.file, faults = credentials.ReadKeys(object, env.Unresolved)
		list, _ := object["keys"].([]any)
		if k.file.Scheme == "" {
			for _, item := range list {
				entry, _ := item.(map[string]any)
				if key, _ := entry["key"].(string); key != "" {
					k.plain = append(k.plain, key)
				}
			}
		}
		adviseOnNames(env, path, object)
		for _, f := range faults {
			env.Fault(path+f.Path, "%s", krakendfile.Known(f.Text))
		}
	}
	for _, e := range env.Config.Endpoints {
		var own Place
		if block, ok := e.ExtraConfig[credentials.Namespace]; !ok || module.Decode(block, &own) != nil {
			continue
		}
		place, names := own.Or(k.service.Place), &k.headers
		if place.Strategy == QueryString {
			names = &k.params
		}
		if !slices.Contains(*names, place.Identifier) {
			*names = append(*names, place.Identifier)
		}
	}
	return k
}

// adviseOnNames finds keys that are one consumer by accident. An equal @name is meant so.
func adviseOnNames(env *module.Env, path string, block map[string]any) {
	for at, key := range module.Objects(path, block, "keys") {
		if text, _ := key["@description"].(string); text != "" && key["@name"] == nil && !env.First("the key "+text[:min(len(text), credentials.MaxName)]) {
			env.Advise(at, "an earlier key has the same @description, so both are one consumer, and share its limits and quotas; give each a @name")
		}
	}
}

// readAPIKeysBlock decodes a block. misplaced are the keys of the other level. They are faults,
// because ignoring them would let through requests that the author meant to keep out.
func readAPIKeysBlock(env *module.Env, path string, block any, misplaced ...string) (c apiKeysBlock) {
	if module.Decode(block, &c) != nil { // noted with its shape
		return apiKeysBlock{}
	}
	object, _ := block.(map[string]any)
	for _, key := range misplaced {
		if object[key] != nil {
			env.Fault(path+"/"+key, "%s has no effect here: keys, hash, salt and propagate_role belong to the service, roles and client_max_rate to an endpoint", krakendfile.Known(key))
		}
	}
	if c.Strategy != "" && c.Strategy != Header && c.Strategy != QueryString {
		env.Fault(path+"/strategy", "want header or query_string, found %q", c.Strategy)
	}
	if c.ClientMaxRate < 0 {
		env.Fault(path+"/client_max_rate", "want requests per second, or 0 for no limit: found %v", c.ClientMaxRate)
	}
	return c
}

// requireAPIKey wraps handler in the check of an endpoint's auth/api-keys block.
func requireAPIKey(env *module.Env, e *config.EndpointConfig, handler gin.HandlerFunc) gin.HandlerFunc {
	k := module.Once(env, readAPIKeys)
	roleHeader := k.service.PropagateRole
	guard := &Guard{File: k.file, List: env.Credentials.List}
	if params, inner := k.params, handler; len(params) > 0 {
		handler = func(c *gin.Context) {
			c.Request = guard.Hide(c.Request, params)
			inner(c)
		}
	}
	block, path, ok := env.Block(e, credentials.Namespace)
	switch {
	case !ok && roleHeader == "":
		return handler
	case !ok:
		return func(c *gin.Context) {
			spelling.RemoveHeaders(c.Request.Header, roleHeader) // backends trust it
			handler(c)
		}
	}
	own := readAPIKeysBlock(env, path, block, "keys", "hash", "salt", "propagate_role")
	object, _ := block.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(object)) { // a mistyped roles would leave the endpoint open to every key
		if !krakendfile.IsComment(key) && !slices.Contains(apiKeysKeys, strings.ToLower(key)) {
			env.Fault(path+"/"+krakendfile.EscapePointer(key), "want roles, client_max_rate, strategy or identifier: found %q", key)
		}
	}
	place := own.Or(k.service.Place)
	if place.Strategy == Header && !httpguts.ValidHeaderFieldName(place.Identifier) {
		env.Fault(path, "identifier: want the name of a header, found %q", place.Identifier)
	}
	if place.Strategy == QueryString && slices.Contains(e.QueryString, place.Identifier) {
		env.Warn(env.Path(e)+"/input_query_strings", "the parameter with the API key is never passed to backends: found %q", place.Identifier)
	}
	guard.Roles = own.Roles
	if own.ClientMaxRate > 0 {
		guard.Rates = module.Keep(env, func() (*Rates, func()) { return NewRates(own.ClientMaxRate), nil }, module.EndpointPlace(e), own.ClientMaxRate)
	}
	known := module.Share(env, func() (*knownKeys, func()) { return new(knownKeys), nil })
	return guarded(place, guard, known, consumer.Of(env), roleHeader, handler)
}

// guarded calls next for the requests that guard accepts.
func guarded(place Place, guard *Guard, known *knownKeys, namer *consumer.Namer, roleHeader string, next gin.HandlerFunc) gin.HandlerFunc {
	unlimited := &Guard{File: guard.File, List: guard.List, Roles: guard.Roles}
	return func(c *gin.Context) {
		guard, h := guard, request.Of(c).Handshake
		if h.IsRecheck() {
			guard = unlimited
		}
		var key string
		key, c.Request = place.Take(c.Request)
		client, rejected := guard.Check(key, h.Time())
		client.Name = known.holder(client)
		name := namer.Name(client.Name)
		request.Of(c).Identify(name)
		telemetry.SetAPIKey(c.Writer, name)
		if client.Name != "" {
			telemetry.HideAPIKey(c.Writer, key)
		}
		if rejected != nil {
			request.Fail(c, rejected.Reason, rejected.Err)
			status := http.StatusUnauthorized
			if rejected.Reason == reason.RateLimit {
				status = http.StatusTooManyRequests
			}
			c.AbortWithStatus(status)
			return
		}
		checked := request.Credential{ID: client.Digest}
		if place.Strategy == Header {
			checked.Header = c.GetHeader(place.Identifier)
		}
		request.Authenticated(c, checked, credential(key))
		if roleHeader != "" {
			spelling.RemoveHeaders(c.Request.Header, roleHeader)
			c.Request.Header.Set(roleHeader, client.Role)
		}
		next(c)
	}
}

// takeKeyLimit removes the limit of a block, because a preview tries no limit.
func takeKeyLimit(block map[string]any) (name, settings string) {
	for _, key := range slices.Sorted(maps.Keys(block)) {
		if strings.EqualFold(key, "client_max_rate") {
			settings += module.JSONText(block[key])
			delete(block, key)
		}
	}
	return "client_max_rate in " + credentials.Namespace, settings
}

// credential is a key that a request has passed with.
type credential string

func isRevoked(env *module.Env) func(any, time.Time) bool {
	guard := &Guard{File: module.Once(env, readAPIKeys).file, List: env.Credentials.List}
	return func(c any, opened time.Time) bool {
		key, ok := c.(credential)
		if !ok {
			return false
		}
		_, rejected := guard.Check(string(key), opened)
		return rejected != nil
	}
}

func holders(env *module.Env) func() []module.Holder {
	file, list := module.Once(env, readAPIKeys).file, env.Credentials.List
	return func() (all []module.Holder) {
		keys := map[string]*api.KeyDetails{}
		for _, e := range list.Entries() {
			if e.Key != nil {
				keys[e.Value] = e.Key
			}
		}
		maps.Copy(keys, file.ByDigest)
		for _, digest := range slices.Sorted(maps.Keys(keys)) {
			all = append(all, module.Holder{Name: keys[digest].Name, ID: digest, Label: credentials.DefaultName(digest)})
		}
		return all
	}
}

func personal(env *module.Env, e *config.EndpointConfig) []string {
	k := module.Once(env, readAPIKeys)
	if e.ExtraConfig[credentials.Namespace] == nil {
		return []string{k.service.PropagateRole}
	}
	return append([]string{k.service.PropagateRole}, k.headers...)
}

func roleHeaders(env *module.Env, _ *config.EndpointConfig) []string {
	return []string{module.Once(env, readAPIKeys).service.PropagateRole}
}

func hide(env *module.Env, o *telemetry.ScopeOptions) {
	k := module.Once(env, readAPIKeys)
	o.SecretHeaders, o.SecretParams = append(o.SecretHeaders, k.headers...), append(o.SecretParams, k.params...)
	o.Secrets.Keys, o.Secrets.IsKey = append(o.Secrets.Keys, k.plain...), k.isHashedKey(env.Credentials.List)
}
