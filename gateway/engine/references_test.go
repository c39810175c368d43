package engine

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// TestReferencesInBackends: what nodes fill in is no fault, and what stands in the
// file is.
func TestReferencesInBackends(t *testing.T) {
	config := func(host, topic, condition string) []byte {
		return []byte(strings.NewReplacer("HOST", host, "TOPIC", topic, "CONDITION", condition).Replace(`{"version": 3, "endpoints": [
			{"endpoint": "/a", "backend": [{"host": ["HOST"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {"backend/amqp/producer": {"exchange": "e"}}}]},
			{"endpoint": "/b", "backend": [{"host": ["TOPIC"], "disable_host_sanitize": true, "url_pattern": "/", "extra_config": {"backend/pubsub/publisher": {"topic_url": "orders"}}}]},
			{"endpoint": "/c", "extra_config": {"validation/cel": [{"check_expr": "CONDITION"}]}, "backend": [{"host": ["http://127.0.0.1:81"], "url_pattern": "/"}]}],
			"async_agent": [{"consumer": {"topic": "x"}, "backend": [{"host": ["http://127.0.0.1:81"], "url_pattern": "/"}], "extra_config": {"async/amqp": {"host": "HOST", "exchange": "e"}}}]}`))
	}
	if faults := Check(t.Context(), config("${env:BROKER}", "${env:SERVICE}", "${env:CONDITION}")); len(faults) > 0 {
		t.Errorf("references: got %v", faults)
	}
	if faults := Check(t.Context(), config("amqp//guest:s3cret@broker", "nothing://", "req_")); len(faults) != 4 || strings.Contains(faults[0].String(), "s3cret") {
		t.Errorf("faults: got %v; want four, without the password", faults)
	}
}

// newEngineResolving starts an engine on a configuration whose references name the given variables.
func newEngineResolving(t *testing.T, written []byte, variables map[string]string) *Engine {
	t.Helper()
	values := map[string]string{}
	raw, err := krakendfile.ResolveBy(written, func(_, name string) (string, error) {
		values["${env:"+name+"}"] = variables[name]
		return variables[name], nil
	})
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	parsed.Substitutions = redact.Substitutions(written, values)
	e := newEngine(t, conf())
	if err := e.ApplyConfig(t.Context(), parsed, ref(2), nil); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestErrorsLoseOnlySecrets(t *testing.T) {
	host := mockURL(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no sesame7788", http.StatusForbidden) })
	f := func(endpoint, pattern, backend, want string) {
		t.Helper()
		written := withService(host, `"router": {"return_error_msg": true}, "@comment": "${env:K}"`,
			`{"endpoint": "/a", "method": "POST", "extra_config": {`+endpoint+`}, "backend": [{"url_pattern": "`+pattern+`", "extra_config": {`+backend+`}}]}`)
		w := httptest.NewRecorder()
		newEngineResolving(t, written, map[string]string{"K": "sesame7788"}).Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/a", strings.NewReader(`"a"`)))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s %s %s: got %s; want %s", endpoint, pattern, backend, w.Body, want)
		}
	}
	const passing = `"backend/http": {"return_error_code": true}`
	f("", "/", passing, "no sesame7788")
	f("", "/", passing+`, "modifier/martian": {"header.Modifier": {"name": "X-A", "value": "${env:K}"}}`, "no ${env:K}")
	f(`"modifier/lua-proxy": {"pre": "request.load():headers('X-A', '${env:K}')"}`, "/", passing, "no ${env:K}")
	f(`"modifier/lua-proxy": {"pre": "custom_error('/login?client=${env:K}', 401)"}`, "/", "", "client=sesame7788")
	f(`"validation/json-schema": {"const": "${env:K}"}`, "/", "", "'${env:K}'")
	f("", "/v1/3f2b8c1e-7a4d-4e9b-b1c2-5d6e7f8a9b0c/a", "", "[POST /v1/REDACTED/a]: "+host+"/v1/REDACTED/a")
}
