//go:build slow && !race

package deploycheck_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file makes up configurations, and ordinary edits to them.

// sideBackend names the second backend of a merge.
const sideBackend = "stock"

type level int

const (
	atService level = iota
	atEndpoint
	atBackend
)

// A section is a block, or the keys outside extra_config if it has no name.
type section struct {
	level level
	name  string
	// usual has working settings, of which a file gets one.
	usual []string
	// keys has the values of each key, as a JSON object of lists.
	keys string
	// otherNames are those in KrakenD 1 and in KrakenD Enterprise.
	otherNames []string
}

const (
	validKeys   = `"alg": "HS256", "jwk_url": "` + upstream + `/keys/a", "disable_jwk_security": true`
	headerLists = `[["Content-Type"], ["*"], ["X-User"], ["Authorization", "Content-Type"], ["x-tenant", "X-Trace"], ["X-User", "X-Org", "Content-Type"], []]`
	queryLists  = `[["page"], ["page", "sort"], ["*"], []]`
	notPrivate  = `{"check_expr": "!req_params.Id.startsWith('private')"}`
	notInternal = `{"check_expr": "!req_params.Id.startsWith('internal')"}`
)

var sections = []section{
	{level: atService, keys: `{"timeout": ["1s", "2s", "10s", "20s"], "response_header_timeout": ["1s", "10s"], "write_timeout": ["1s", "30s"],
		"cache_ttl": ["60s"], "name": ["shop"], "output_encoding": ["json", "negotiate"], "max_idle_connections": [50]}`},
	{
		level: atService, name: "security/cors", otherNames: []string{"github_com/devopsfaith/krakend-cors"},
		usual: []string{
			`{"allow_origins": ["https://app.shop.test", "https://admin.shop.test"], "allow_methods": ["GET", "POST", "PUT"], "allow_credentials": true}`,
			`{"allow_origins": ["https://*.shop.test"], "allow_headers": ["Authorization", "Content-Type", "Origin"], "expose_headers": ["X-Total", "Content-Length"], "allow_credentials": true}`,
			`{"allow_origins": ["*"], "allow_methods": ["GET", "POST", "PUT", "DELETE"], "allow_headers": ["*"], "expose_headers": ["Location"], "max_age": "12h"}`,
		},
		keys: `{"allow_origins": [["*"], ["https://app.shop.test"], ["https://*.shop.test", "https://partner.test"], []],
			"allow_methods": [["GET"], ["GET", "POST", "PUT", "PATCH"], ["get", "post", "put"], ["*"]],
			"allow_headers": [["*"], ["Content-Type"], ["authorization", "Content-Type", "X-Tenant", "Accept"], []],
			"expose_headers": [["X-Total", "Location"], ["*"], ["Content-Length"]], "allow_credentials": [true, false], "max_age": ["1h"],
			"allow_private_network": [true, false], "options_passthrough": [true, false], "options_success_status": [200, 204], "debug": [true]}`,
	},
	{
		level: atService, name: "router", otherNames: []string{"github_com/luraproject/lura/router/gin"},
		usual: []string{`{"trusted_proxies": ["10.0.0.0/8"]}`, `{"forwarded_by_client_ip": false, "auto_options": true}`, `{"return_error_msg": true}`},
		keys: `{"trusted_proxies": [["10.0.0.0/8", "192.168.0.0/16"], ["0.0.0.0/0"], []], "forwarded_by_client_ip": [true, false],
			"remote_ip_headers": [["X-Real-Ip"], ["X-Forwarded-For"]], "auto_options": [true, false], "return_error_msg": [true, false],
			"hide_version_header": [true], "disable_access_log": [true], "disable_health": [true], "health_path": ["/health"],
			"disable_redirect_trailing_slash": [true], "disable_redirect_fixed_path": [true], "disable_handle_method_not_allowed": [true],
			"disable_path_decoding": [true], "remove_extra_slash": [true], "logger_skip_paths": [["/health"]], "max_multipart_memory": [1024]}`,
	},
	{
		level: atService, name: "telemetry/opentelemetry", usual: []string{`{"service_name": "shop"}`},
		keys: `{"service_version": ["2"], "trace_sample_rate": [0.5], "metric_reporting_period": [10], "skip_paths": [["/health"]]}`,
	},
	{level: atEndpoint, keys: `{"input_headers": ` + headerLists + `, "input_query_strings": ` + queryLists + `,
		"timeout": ["1s", "2s", "10s"], "concurrent_calls": [1, 2], "cache_ttl": ["30s"], "output_encoding": ["json", "no-op"], "@comment": ["later"]}`},
	{
		level: atEndpoint, name: "auth/validator", otherNames: []string{"github.com/devopsfaith/krakend-jose/validator"},
		usual: []string{
			`{` + validKeys + `, "roles": ["admin", "staff"], "issuer": "https://a.test", "propagate_claims": [["sub", "X-User"]]}`,
			`{` + validKeys + `, "scopes": ["read", "write"], "scopes_key": "scope", "scopes_matcher": "all", "audience": ["shop"]}`,
			`{` + validKeys + `, "roles": ["admin"], "roles_key": "realm.roles", "roles_key_is_nested": true, "cookie_key": "session", "cache": true}`,
			`{` + validKeys + `, "scopes": ["read"], "scopes_key": "scp", "propagate_claims": [["sub", "x-user"], ["org", "X-Org"]]}`,
		},
		keys: `{"alg": ["HS256", "HS384"], "jwk_url": ["` + upstream + `/keys/b"], "disable_jwk_security": [true, false], "cache": [true, false],
			"cache_duration": [60], "issuer": ["https://a.test", "https://b.test", ""], "audience": [["shop"], ["shop", "billing"], []],
			"roles": [["admin"], ["staff", "guest"], []], "roles_key": ["roles", "groups"], "roles_key_is_nested": [true, false],
			"scopes": [["read"], ["read", "write"], ["erase"], []], "scopes_key": ["scope", "scp"], "scopes_matcher": ["any", "all", "ALL"],
			"propagate_claims": [[["sub", "X-User"]], [["email", "X-User"], ["org", "X-Org"]], []], "propagate_claims_preserve_array": [true],
			"cookie_key": ["session"], "auth_header_name": ["X-Token", "authorization"], "leeway": ["1s", "5m"], "operation_debug": [true],
			"key_identify_strategy": ["kid"], "failed_jwk_key_cooldown": ["10s"]}`,
	},
	{
		level: atEndpoint, name: "qos/ratelimit/router",
		otherNames: []string{"qos/ratelimit/service", "qos/ratelimit/router/redis", "github.com/devopsfaith/krakend-ratelimit/juju/router"},
		usual: []string{
			`{"max_rate": 2, "capacity": 2, "every": "1m"}`,
			`{"client_max_rate": 2, "client_capacity": 2, "strategy": "ip", "every": "1m"}`,
			`{"max_rate": 3, "client_max_rate": 1, "strategy": "header", "key": "X-Tenant", "every": "1h"}`,
		},
		keys: `{"max_rate": [0, 1, 3, "2"], "capacity": [1, 4], "client_max_rate": [0, 1, 3], "client_capacity": [1, 4], "every": ["1m", "1h"],
			"strategy": ["ip", "IP", "header", "param", "user"], "key": ["X-Tenant", "X-Forwarded-For", "id"], "num_shards": [16], "cleanup_period": ["5m"]}`,
	},
	{
		level: atEndpoint, name: "proxy", otherNames: []string{"github.com/devopsfaith/krakend/proxy"}, usual: []string{`{"sequential": true}`},
		keys: `{"sequential": [true, false], "static": [{"strategy": "always", "data": {"v": 1}}], "flatmap_filter": [[{"type": "del", "args": ["title"]}]]}`,
	},
	{level: atBackend, keys: `{"input_headers": ` + headerLists + `, "input_query_strings": ` + queryLists + `,
		"deny": [["cost"], ["title"]], "mapping": [{"title": "name"}], "encoding": ["json", "safejson"], "method": ["POST"]}`},
	{
		level: atBackend, name: "qos/ratelimit/proxy", otherNames: []string{"github.com/devopsfaith/krakend-ratelimit/juju/proxy"},
		usual: []string{`{"max_rate": 2, "capacity": 2, "every": "1m"}`}, keys: `{"max_rate": [0, 1, 3], "capacity": [1, 4], "every": ["1m", "1h"]}`,
	},
	{
		level: atBackend, name: "qos/circuit-breaker", otherNames: []string{"github.com/devopsfaith/krakend-circuitbreaker/gobreaker"},
		usual: []string{`{"interval": 60, "timeout": 10, "max_errors": 5}`}, keys: `{"interval": [30], "timeout": [5], "max_errors": [10], "log_status_change": [true]}`,
	},
	{
		level: atBackend, name: "backend/http", otherNames: []string{"github.com/devopsfaith/krakend/http"},
		usual: []string{`{"return_error_code": true}`}, keys: `{"return_error_code": [true, false], "return_error_details": ["orders"]}`,
	},
	{level: atBackend, name: "proxy", usual: []string{`{"flatmap_filter": [{"type": "del", "args": ["cost"]}]}`}, keys: `{"flatmap_filter": [[{"type": "del", "args": ["title"]}]]}`},
	{level: atBackend, name: "validation/cel", usual: []string{`[` + notPrivate + `]`, `[` + notPrivate + `, ` + notInternal + `]`}},
}

// An editor draws files and edits from one seed.
type editor struct{ *rand.Rand }

func pick[T any](ed editor, list []T) T { return list[ed.IntN(len(list))] }

func (ed editor) oneIn(n int) bool { return ed.IntN(n) == 0 }

func (ed editor) usual(s section) any { return decode[any]([]byte(pick(ed, s.usual))) }

func owners(file object, l level) []object {
	all := []object{file}
	for _, key := range []string{"endpoints", "backend"}[:l] {
		var below []object
		for _, o := range all {
			below = append(below, children(o, key)...)
		}
		all = below
	}
	return all
}

func newBackend(name string) any { return object{"url_pattern": "/" + name + "/{id}", "group": name} }

func newEndpoint(method, name string) object {
	return object{"endpoint": "/" + name + "/{id}", "method": method, "backend": []any{newBackend(name)}}
}

// file returns a working configuration with two endpoints.
func (ed editor) file() object {
	reading := newEndpoint("GET", "orders")
	if ed.oneIn(2) {
		reading["backend"] = append(reading["backend"].([]any), newBackend(sideBackend))
	}
	writing := newEndpoint(pick(ed, []string{"POST", "PUT"}), "carts")
	file := object{"version": 3, "timeout": "10s", "host": []any{upstream}, "endpoints": []any{reading, writing}}
	for _, e := range owners(file, atEndpoint) {
		if !ed.oneIn(3) {
			e["input_headers"] = pick(ed, [][]any{{"Content-Type", "X-User"}, {"Content-Type", "Authorization", "X-Tenant"}, {"*"}})
			e["input_query_strings"] = pick(ed, [][]any{{"page", "sort"}, {"*"}})
		}
	}
	for _, s := range sections {
		for _, owner := range owners(file, s.level) {
			isCommon := s.level != atBackend && s.name != "proxy"
			if s.name != "" && ((isCommon && !ed.oneIn(3)) || ed.oneIn(6)) {
				blocksOf(owner)[s.name] = ed.usual(s)
			}
		}
	}
	return clone(file)
}

// edit makes one change, and describes it.
func (ed editor) edit(file object) string {
	before := encode(file)
	for {
		what := ed.tryEdit(file)
		if what != "" && !bytes.Equal(before, encode(file)) {
			return what
		}
	}
}

func (ed editor) tryEdit(file object) string {
	if ed.oneIn(25) {
		return ed.editEndpoints(file)
	}
	s := pick(ed, sections)
	if ed.oneIn(2) { // People edit what decides access more often than the rest.
		s = pick(ed, slices.DeleteFunc(slices.Clone(sections), func(s section) bool {
			return !slices.Contains([]string{"", "auth/validator", "security/cors", "qos/ratelimit/router"}, s.name)
		}))
	}
	owner := pick(ed, owners(file, s.level))
	if s.name == "" {
		return ed.editKey(s, owner)
	}
	blocks, _ := owner["extra_config"].(object)
	block := blocks[s.name]
	settings, hasKeys := block.(object)
	switch {
	case block == nil && ed.oneIn(3):
		blocksOf(owner)[s.name] = ed.usual(s)
		return "add " + s.name
	case block == nil:
		return ""
	case ed.oneIn(10):
		delete(blocks, s.name)
		return "remove " + s.name
	case !hasKeys:
		// The stock gateway runs conditions only at backends, while KrakenD also does at endpoints. So they never move.
		blocks[s.name] = ed.usual(s)
		return "replace " + s.name
	case ed.oneIn(8):
		name := s.name
		if len(s.otherNames) > 0 && ed.oneIn(2) {
			name = pick(ed, s.otherNames)
		}
		to := pick(ed, []level{s.level, atService, atEndpoint, atBackend})
		delete(blocks, s.name)
		blocksOf(pick(ed, owners(file, to)))[name] = block
		return fmt.Sprintf("move %s to %s at level %d", s.name, name, to)
	}
	return ed.editKey(s, settings)
}

// editKey removes, sets, narrows or widens one key.
func (ed editor) editKey(s section, settings object) string {
	choices := decode[map[string][]any]([]byte(s.keys))
	keys := slices.Sorted(maps.Keys(choices))
	present := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return settings[key] == nil })
	if len(present) > 0 && !ed.oneIn(3) {
		keys = present
	}
	key := pick(ed, keys)
	value := pick(ed, choices[key])
	list, _ := settings[key].([]any)
	more, _ := value.([]any)
	// To leave these out is a slip.
	isRequired := key == "alg" || key == "jwk_url"
	switch {
	case settings[key] != nil && !isRequired && ed.oneIn(3):
		delete(settings, key)
		return fmt.Sprintf("remove %s of %q", key, s.name)
	case len(list) > 1 && ed.oneIn(3):
		i := ed.IntN(len(list))
		value = slices.Delete(slices.Clone(list), i, i+1)
	case len(list) > 0 && len(more) > 0 && ed.oneIn(2):
		value = append(slices.Clone(list), pick(ed, more))
	}
	settings[key] = value
	return fmt.Sprintf("set %s of %q at level %d to %s", key, s.name, s.level, encode(value))
}

func (ed editor) editEndpoints(file object) string {
	list := file["endpoints"].([]any)
	e := pick(ed, children(file, "endpoints"))
	switch n := ed.IntN(5); {
	case n == 0 && len(list) < 3:
		file["endpoints"] = append(list, newEndpoint("GET", fmt.Sprint("news", ed.IntN(1000))))
		return "add an endpoint"
	case n == 1 && len(list) > 1:
		file["endpoints"] = list[1:]
		return "remove an endpoint"
	case n == 2:
		slices.Reverse(list)
		return "reorder the endpoints"
	case n == 3 && !bytes.Contains(encode(e), []byte("req_params")):
		maps.Copy(e, decode[object]([]byte(strings.ReplaceAll(string(encode(e)), "{id}", "{key}"))))
		return "rename a parameter"
	case n == 4 && len(children(e, "backend")) == 1 && strings.Contains(e["endpoint"].(string), "{id}"):
		e["backend"] = append(e["backend"].([]any), newBackend(sideBackend))
		return "add a backend"
	}
	return ""
}
