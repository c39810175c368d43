package changes

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// office has two of each: endpoints with API keys, validators, and open endpoints.
const office = `{"version": 3, "host": ["http://office"], "timeout": "3s",
	"extra_config": {
		"auth/api-keys": {"keys": [{"key": "first", "roles": ["a"]}, {"key": "${env:KEY}", "roles": ["b"]}]},
		"security/cors": {"allow_origins": ["https://a.test", "https://b.test"]}},
	"endpoints": [
		{"endpoint": "/keys/1", "extra_config": {"auth/api-keys": {"roles": ["a"]}}, "backend": [{"url_pattern": "/k1"}]},
		{"endpoint": "/keys/2", "extra_config": {"auth/api-keys": {"roles": ["a", "b"]}}, "backend": [{"url_pattern": "/k2"}]},
		{"endpoint": "/reports/daily", "extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}}, "backend": [{"url_pattern": "/d"}]},
		{"endpoint": "/admin", "extra_config": {"auth/validator": {"alg": "ES256", "jwk_url": "${env:KEYS}", "roles": ["x"]}}, "backend": [{"url_pattern": "/a"}]},
		{"endpoint": "/reports/{kind}", "backend": [{"url_pattern": "/r/{kind}"}]},
		{"endpoint": "/news", "backend": [{"url_pattern": "/n"}]}]}`

func TestOtherCallers(t *testing.T) {
	const news = `{"endpoint": "/news", `
	without := func(path string) [2]string {
		for line := range strings.Lines(office) {
			if strings.Contains(line, `"endpoint": "`+path+`"`) {
				return [2]string{line, ""}
			}
		}
		t.Fatalf("there is no endpoint %s", path)
		return [2]string{}
	}
	for name, c := range map[string]struct {
		edit [2]string
		// want and wantBack are parts of the differences from office to its edit, and back.
		want, wantBack string
	}{
		"a timeout":                   {edit: [2]string{`"3s"`, `"9s"`}},
		"a backend's path":            {edit: [2]string{`"/n"`, `"/other"`}},
		"a rate limit":                {edit: [2]string{news, news + `"extra_config": {"qos/ratelimit/router": {"max_rate": 1}}, `}},
		"the order of roles":          {edit: [2]string{`["a", "b"]`, `["b", "a"]`}},
		"a cache and a comment":       {edit: [2]string{`"alg": "RS256"`, `"alg": "RS256", "cache": true, "@comment": "new"`}},
		"an endpoint":                 {without("/admin"), "", "adds GET /admin"},
		"one that shadows another":    {without("/reports/daily"), "auth/validator for GET /reports/daily", "adds GET /reports/daily"},
		"a validator":                 {[2]string{`"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}`, ""}, "GET /reports/daily", "auth/validator"},
		"a further role":              {[2]string{`["x"]`, `["x", "y"]`}, "GET /admin", "GET /admin"},
		"the reference of a provider": {[2]string{`${env:KEYS}`, `${env:OLD_KEYS}`}, "GET /admin", "GET /admin"},
		"an API key":                  {[2]string{`"first"`, `"retired"`}, "auth/api-keys", "auth/api-keys"},
		"the reference of an API key": {[2]string{`${env:KEY}`, `${env:OLD}`}, "auth/api-keys", "auth/api-keys"},
		"the role of an API key":      {[2]string{`"roles": ["b"]`, `"roles": ["a"]`}, "auth/api-keys", "auth/api-keys"},
		"an origin":                   {[2]string{`, "https://b.test"`, ""}, "", "security/cors"},
		"a script":                    {[2]string{news, news + `"extra_config": {"modifier/lua-endpoint": {"pre": "check()"}}, `}, "lua", "lua"},
		"a plugin":                    {[2]string{`"security/cors"`, `"plugin/http-server": {"name": ["guard"]}, "security/cors"`}, "plugin", "plugin"},
		"a backend's condition":       {[2]string{`"/n"`, `"/n", "extra_config": {"validation/cel": [{"check_expr": "false"}]}`}, "validation/cel", "validation/cel"},
		"the debug endpoint":          {[2]string{`"version": 3`, `"version": 3, "debug_endpoint": true`}, "debug_endpoint", ""},
	} {
		if !strings.Contains(office, c.edit[0]) {
			t.Fatalf("%s: the file lacks %s", name, c.edit[0])
		}
		for _, g := range []effective.Gateway{effective.Binnacle, effective.Enterprise} {
			old, now := read(t, office, g), read(t, strings.Replace(office, c.edit[0], c.edit[1], 1), g)
			f := func(direction, got, want string) {
				if (got == "") != (want == "") || !strings.Contains(got, want) {
					t.Errorf("%s, %s, on %s: got %q; want %q", name, direction, g, got, want)
				}
			}
			f("forward", OtherCallers(old, now), c.want)
			f("back", OtherCallers(now, old), c.wantBack)
		}
	}
}

func TestOtherCallersIgnoresUnusedKeys(t *testing.T) {
	const before = `{"version": 3, "host": ["http://office"], "endpoints": [{"endpoint": "/news", "backend": [{"url_pattern": "/n"}]}]}`
	withoutCORS := strings.Replace(office, `"security/cors"`, `"@comment"`, 1)
	if got := OtherCallers(read(t, withoutCORS, effective.Binnacle), read(t, before, effective.Binnacle)); got != "" {
		t.Errorf("a file that lacks only the endpoints with keys: got %q; want no difference", got)
	}
}
