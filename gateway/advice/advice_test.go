package advice

import (
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// TestRules has each rule apply to one configuration and not to another.
func TestRules(t *testing.T) {
	const backend = `"backend": [{"host": ["http://a"], "url_pattern": "/"}]`
	sound := `{"version": 3, "tls": {"keys": []}, "timeout": "2s", "extra_config": {
		"@cluster": {}, "router": {"hide_version_header": true}, "security/http": {}, "security/cors": {}, "security/bot-detector": {}, "qos/ratelimit/router": {}},
		"endpoints": [{"endpoint": "/a", "output_encoding": "json", "extra_config": {"auth/validator": {}}, "backend": [
			{"host": ["http://a"], "url_pattern": "/", "extra_config": {"qos/circuit-breaker": {}, "qos/http-cache": {"max_size": 1, "max_items": 1}}},
			{"host": ["http://b"], "url_pattern": "/"}]}]}`
	of := func(raw string) []string {
		t.Helper()
		s, err := krakendfile.NewSource("", []byte(raw))
		if err != nil {
			t.Fatal(err)
		}
		file := krakendfile.Read(s, krakendfile.ToRun)
		if len(file.Faults) > 0 {
			t.Fatalf("%s: %v", raw, file.Faults)
		}
		var ids []string
		for _, r := range Of(file.Config) {
			ids = append(ids, r.Rule)
		}
		return ids
	}
	if got := of(sound); len(got) > 0 {
		t.Errorf("a sound configuration: got %v", got)
	}
	seen := map[string]bool{}
	f := func(raw string, want ...string) {
		t.Helper()
		got := of(raw)
		for _, id := range want {
			seen[id] = true
			if !slices.Contains(got, id) {
				t.Errorf("%s: got %v; want %s", raw, got, id)
			}
		}
	}
	f(`{"version": 3, "endpoints": [{"endpoint": "/a", "output_encoding": "no-op", `+backend+`}]}`,
		"1.2.1", "2.1.2", "2.1.7", "2.2.1", "2.2.2", "3.1.1", "3.1.2", "3.1.3", "4.1.1", "5.2.2", "5.2.3")
	f(strings.NewReplacer(`"keys": []`, `"disabled": true`, `"timeout": "2s"`,
		`"timeout": "2m", "use_h2c": true, "disable_rest": true, "debug_endpoint": true, "echo_endpoint": true, "client_tls": {"allow_insecure_connections": true}`,
		`"max_size": 1, `, ``, `"auth/validator": {}`, `"proxy": {"sequential": true}`, `"endpoint": "/a"`, `"endpoint": "/a", "input_headers": ["*"], "input_query_strings": ["*"]`).Replace(sound),
		"2.1.1", "2.1.3", "2.1.8", "2.2.3", "2.2.4", "2.3.1", "3.3.1", "3.3.2", "3.3.3", "3.3.4", "5.1.1", "5.1.2", "5.1.3", "5.1.7")
	for _, r := range rules {
		if !seen[r.Rule] {
			t.Errorf("rule %s is not tested", r.Rule)
		}
	}
}
