package engine

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestVerdictsOnCommonSlips holds the line between slips that KrakenD serves
// without harm, which get a warning, and those that would drop a check.
func TestVerdictsOnCommonSlips(t *testing.T) {
	const host = `"host": ["http://127.0.0.1:10"], "url_pattern": "/"`
	const plain = `"backend": [{` + host + `}]`
	onEndpoint := func(blocks string) string { return plain + `, "extra_config": {` + blocks + `}` }
	onBackend := func(blocks string) string { return `"backend": [{` + host + `, "extra_config": {` + blocks + `}}]` }
	for _, c := range []struct{ service, endpoint, fault, warning string }{
		{endpoint: `"backend": [{` + host + `, "encoding": "noop"}]`, warning: "read as json"},
		{endpoint: `"backend": [{` + host + `, "sd": "consul"}]`, fault: "consul"},
		{endpoint: `"method": "OPTIONS", "backend": [{` + host + `}]`, warning: "is not served"},
		{endpoint: `"method": "GTE", "backend": [{` + host + `}]`, fault: "GTE"},
		{endpoint: `"backend": [{"url_pattern": "/"}], "extra_config": {"proxy": {"static": {"data": {"ok": true}}}}`, warning: "static data"},
		{endpoint: `"backend": [{"url_pattern": "/"}]`, fault: "no host"},
		{endpoint: `"backend": [{` + host + `, "extra_config": {"backend/http/client": {"no_redirect": false}}}]`},
		{endpoint: `"backend": [{` + host + `, "extra_config": {"backend/http/client": {"no_redirect": true}}}]`, warning: "no-op"},
		{endpoint: `"backend": {` + host + `, "extra_config": {"security/policies": {}}}`, fault: "security/policies"},
		{endpoint: `"Backend": [{` + host + `, "extra_config": {"security/policies": {}}}]`, fault: "security/policies"},
		{endpoint: `"backend": [{` + host + `}], "Extra_Config": {"security/policies": {}}`, fault: "security/policies"},
		{endpoint: `"backend": [{` + host + `, "encoding": "urlencoded"}]`, warning: "read as json"},
		{endpoint: `"backend": [{` + host + `, "encoding": "grpc"}]`, fault: "supervise"},
		{endpoint: `"backend": [{` + host + `, "blacklist": ["pin"]}]`, warning: `did you mean "deny"?`},
		{endpoint: `"backend": [{"host": "a", "url_pattern": "/{input_headers.Tenant}"}]`, fault: "needs KrakenD Enterprise"},
		{endpoint: `"output_encoding": "no-op", "backend": [{` + host + `}, {` + host + `}]`, fault: "only one backend"},
		{endpoint: plain + `, "output_encoding": "noop"`, warning: "output_encoding is ignored"},
		{endpoint: plain + `}, {"endpoint": "/files/*", ` + plain},
		{endpoint: plain + `, "endpoint": "/files*"`, fault: "whole last segment"},
		{endpoint: plain + `, "endpoint": "/*"`, fault: "/__catchall"},
		{endpoint: plain + `}, {"endpoint": "/*/a", ` + plain, fault: "* before its end"},
		{endpoint: plain + `, "endpoint": "/a/*"}, {"endpoint": "/a/b", ` + plain, fault: "matches all paths below it"},
		{endpoint: plain + `, "endpoint": "/a/b"}, {"endpoint": "/a/*", ` + plain, fault: "matches all paths below it"},
		{endpoint: `"endpoint": "/__catchall", "backend": [{` + host + `}, {` + host + `}]`, warning: "exactly one backend"},
		{endpoint: onEndpoint(`"auth/api-keys": {"role": ["admin"]}`), fault: "want roles"},
		{endpoint: `"backend": [{"host": ["ws://chat:80"], "disable_host_sanitize": true}]`, warning: "websocket block"},
		{endpoint: `"endpoint": "/__catchall", "backend": [{` + host + `, "deny": ["pin"]}]`, warning: "have no effect"},
		{endpoint: `"endpoint": "/a/*", "backend": [{"host": "a", "url_pattern": "/b/*"}]`, warning: "appended anyway"},
		{endpoint: onEndpoint(`"websocket": {}`), fault: "multiplexed"},
		{endpoint: onEndpoint(`"websocket": {"enable_direct_communication": true}`)},
		{endpoint: onEndpoint(`"websocket": {"enable_direct_communication": true, "pong_wait": "0s"}`), fault: "positive duration"},
		{endpoint: onEndpoint(`"websocket": {"enable_direct_communication": true, "max_message_size": -1}`), fault: "max_message_size"},
		{endpoint: onEndpoint(`"websocket": {"enable_direct_communication": true}`) + `, "method": "POST"`, fault: "method GET"},
		{endpoint: `"backend": [{"host": ["ws://chat:80"]}]`, fault: "disable_host_sanitize"},
		{endpoint: plain + `, "auth/validator": {}`, warning: "inside extra_config"},
		{endpoint: plain + `, "$ref": "auth.json"`, fault: "$ref needs"},
		{endpoint: onEndpoint(`"$ref": "auth.json"`), fault: "$ref needs"},
		{endpoint: onEndpoint(`"qos/ratelimit/router": {"$ref": "limit.json"}`), fault: "$ref needs"},
		{endpoint: onEndpoint(`"validation/json-schema": {"$ref": "#/$defs/a", "$defs": {"a": {}}}`)},
		{endpoint: onEndpoint(`"qos/ratelimit/router": {"maxRate": 5}`), warning: `did you mean "max_rate"?`},
		{endpoint: onEndpoint(`"qos/ratelimit/router": {"client_max_rate": 5}`), warning: "no effect without a strategy"},
		{endpoint: onEndpoint(`"qos/ratelimit/router": {"client_max_rate": 5, "strategy": "pi"}`), fault: "use ip"},
		{endpoint: onEndpoint(`"qos/ratelimit/router": {"client_max_rate": 5, "strategy": "header"}`), warning: "without a key"},
		{endpoint: onEndpoint(`"auth/validator": {"alg": "RS256", "jwk_url": "https://127.0.0.1:10", "scopes": ["a"]}`), warning: "scopes_key"},
		{endpoint: onEndpoint(`"auth/validator": {"alg": "RS256", "disable_jwk_security": true}`), warning: "neither an HTTP address"},
		{endpoint: onEndpoint(`"auth/validator": {"alg": "RS256", "jwk_url": "login:8080/keys", "disable_jwk_security": true}`), warning: "neither an HTTP address"},
		{endpoint: onBackend(`"@side_effects": "yes"`), warning: "true or false"},
		{endpoint: plain, service: `"security/http": {"allowed_hosts": ["https://api.example"]}`, warning: "has no scheme"},
		{endpoint: plain + `, "method": "PUT"`, service: `"security/cors": {}`, warning: "lacks PUT"},
		{endpoint: `"method": "PUT", "backend": [{` + host + `, "method": "GET"}], ` + extra("security/cors", `{"allow_methods": ["put"]}`), service: `"security/cors": {}`, warning: "lacks PUT"},
		{endpoint: `"method": "PUT", "backend": [{` + host + `, "method": "GET"}], ` + extra("security/cors", `{"allow_methods": ["PUT"]}`), service: `"security/cors": {}`},
		{endpoint: onBackend(`"proxy": {"flatmap_filter": [{"type": "delete", "args": ["pin"]}]}`), warning: "move, append or del"},
		{endpoint: onBackend(`"proxy": {"flatmap_filter": [{"type": "move", "args": ["a"]}]}`), fault: "two args"},
		{endpoint: onBackend(`"backend/graphql": {"query": "{a}"}`), warning: "query or mutation"},
		{endpoint: onBackend(`"modifier/martian": {}`)},
		{endpoint: onBackend(`"plugin/http-client": {}`), fault: "binnacle-gateway supervise"},
		{endpoint: plain, service: `"security/http": null`},
		{endpoint: plain, service: `"github.com/devopsfaith/krakend-cors": {}`, warning: `should be "security/cors"`},
		{endpoint: plain, service: `"telemetry/logging": {"level": "WARN"}`, warning: "logs at INFO"},
		{endpoint: plain, service: `"telemetry/opentelemetry": {"trace_sample_rate": 100}`, warning: "every request"},
		{endpoint: plain, service: `"telemetry/opentelemetry": {"@note": "x", "exporters": {"otlp": [{"name": "local"}]}}`},
		{endpoint: plain, service: `"telemetry/opentelemetry": {"exporters": {"otlp": [{"host": "127.0.0.1:10"}]}}`, fault: "port separately"},
		{service: `"auth/validator": {"alg": "RS256"}`, endpoint: `"backend": [{` + host + `}]`, warning: "validates no tokens"},
	} {
		raw := fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [{"endpoint": "/a", %s}]}`, c.service, c.endpoint)
		faults, warnings := check(t.Context(), raw)
		if (len(faults) == 0) != (c.fault == "") || !strings.Contains(fmt.Sprint(faults), c.fault) || !strings.Contains(fmt.Sprint(warnings), c.warning) {
			t.Errorf("%s: got faults %v and warnings %v; want %q and %q", raw, faults, warnings, c.fault, c.warning)
		}
		if c.fault == "" && c.warning == "" && len(warnings) > 0 {
			t.Errorf("%s: got warnings %v; want none", raw, warnings)
		}
	}
}

// Logs and events leave out the values of a file. What remains must still be a reason.
func TestFaultsHaveAReasonWithoutTheirValues(t *testing.T) {
	for name, raw := range badConfigs {
		for _, f := range Check(t.Context(), []byte(raw)) {
			if f.Message == "this value is invalid" || strings.HasSuffix(strings.TrimRight(f.Message, " {…}"), "found") {
				t.Errorf("%s: the log would say only %q", name, f.Message)
			}
		}
	}
}

// A check on the machine itself finds what would stop the start. A check for other
// machines leaves that to them.
func TestCheckLooksAtThisMachine(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_PROFILE": "", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_EC2_METADATA_DISABLED": "true"} {
		t.Setenv(name, value)
	}
	for want, raw := range map[string][]byte{
		"want a port":          []byte(`{"version": 3, "port": 70000}`),
		"region is missing":    placed("backend/lambda", map[string]any{"function_name": "f"}, module.AtBackend),
		"query cannot be read": placed("backend/graphql", map[string]any{"type": "query", "query_path": none}, module.AtBackend),
	} {
		s, err := krakendfile.NewSource("", raw)
		if err != nil {
			t.Fatal(err)
		}
		if faults, _ := Inspect(t.Context(), s, true); len(faults) != 1 || !strings.Contains(faults[0].Message, want) {
			t.Errorf("%s, here: got %v; want %q", raw, faults, want)
		}
		if faults, _ := Inspect(t.Context(), s, false); len(faults) > 0 {
			t.Errorf("%s, for other machines: got %v; want no fault", raw, faults)
		}
	}
}

// Earlier versions ran these revisions, so a node must still start with them.
func TestStoredRevisionsKeepRunning(t *testing.T) {
	for name, block := range map[string]any{
		"$ref":   "limits.json",
		"ai/llm": map[string]any{},
		"proxy":  map[string]any{"flatmap_filter": []any{map[string]any{"type": "move"}}},
	} {
		raw := placed(name, block, module.AtBackend)
		if len(Check(t.Context(), raw)) == 0 {
			t.Errorf("%s: a new push is accepted", name)
		}
		newEngine(t, raw)
	}
}

// A check and a push refuse these. An earlier release served them, so they start with a warning,
// as a revision and as a standalone gateway's file.
func TestTightenedRules(t *testing.T) {
	const host = `"host": ["http://127.0.0.1:10"], "url_pattern": "/"`
	const plain, stream = `"backend": [{` + host + `}]`, `"output_encoding": "ndjson", `
	onEndpoint := func(blocks string) string { return plain + `, "extra_config": {` + blocks + `}` }
	backendHas := func(keys string) string { return `"backend": [{` + host + `, ` + keys + `}]` }
	for _, c := range []struct{ endpoint, at string }{
		{onEndpoint(`"proxy": {"strategy": "race"}`), "/strategy"},
		{onEndpoint(`"proxy": {"strategy": 1}`), "/strategy"},
		{backendHas(`"extra_config": {"proxy": {"strategy": "sequential"}}`), "/strategy"},
		{backendHas(`"encoding": "ndjson"`), "/encoding"},
		{backendHas(`"encoding": "EventStream"`), "/encoding"},
		{stream + backendHas(`"encoding": "json"`), "/output_encoding"},
		{stream + backendHas(`"encoding": "eventstream"`), "/output_encoding"},
		{stream + backendHas(`"encoding": "ndjson", "deny": ["pin"]`), "/output_encoding"},
		{stream + backendHas(`"extra_config": {"proxy": {"flatmap_filter": [{"type": "del", "args": ["pin"]}]}}`), "/output_encoding"},
		{stream + backendHas(`"extra_config": {"modifier/lua-backend": {"post": "local r = response.load()"}}`), "/output_encoding"},
		{stream + onEndpoint(`"validation/cel": [{"check_expr": "resp_data.public == true"}]`), "/output_encoding"},
		{stream + `"concurrent_calls": 2, ` + plain, "/output_encoding"},
		{stream + `"backend": [{` + host + `}, {` + host + `}]`, "/output_encoding"},
		{onEndpoint(`"security/http": {"allowed_hosts": "a.example"}`), "/allowed_hosts"},
		{onEndpoint(`"security/http": {"allowed_hosts": ["("], "allowed_hosts_are_regex": true}`), "/security~1http"},
		{onEndpoint(`"security/cors": {"max_age": 12}`), "/max_age"},
		{onEndpoint(`"security/cors": {"$ref": "cors.json"}`), "/$ref"},
		{onEndpoint(`"security/cors": true`), "/security~1cors"},
		{onEndpoint(`"async/kafka": {}`), "/async~1kafka"},
		{onEndpoint(`"auth/validator": {"alg": "RS256", "jwk_url": "https://127.0.0.1:10", "www_authenticate": {"auth_scheme": "Bearer"}}`), "/www_authenticate"},
	} {
		raw := conf(`{"endpoint": "/a", ` + c.endpoint + `}`)
		if faults := Check(t.Context(), raw); !slices.ContainsFunc(faults, func(f api.Fault) bool { return strings.HasSuffix(f.Path, c.at) && f.Line > 0 }) {
			t.Errorf("%s: got the faults %v; want one at %s", c.endpoint, faults, c.at)
		}
		for _, ref := range []api.RevisionRef{{}, ref(1)} {
			var log testkit.Buffer
			e := New(Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
			if err := errors.Join(e.Apply(t.Context(), raw, ref), e.Close(t.Context())); err != nil || !strings.Contains(log.String(), " fault=") {
				t.Errorf("%s as revision %d: got %v and the log %q; want a start with a warning", c.endpoint, ref.Number, err, &log)
			}
		}
	}
}
