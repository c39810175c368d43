package mistakes_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/mistakes"
)

const working = `{"version": 3, "host": ["http://shop"], "dialer_timeout": "2s", "idle_timeout": "1m",
	"extra_config": {
		"router": {"trusted_proxies": ["10.0.0.0/8"]},
		"security/cors": {"allow_origins": ["https://app.test"], "allow_methods": ["GET"]},
		"telemetry/opentelemetry": {"metric_reporting_period": 10, "exporters": {"otlp": [{"name": "a", "host": "manager"}]}}},
	"endpoints": [
		{"endpoint": "/me/{id}", "extra_config": {
			"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test", "issuer": "https://a.test", "roles": ["a"], "roles_key": "realm.roles", "roles_key_is_nested": true},
			"qos/ratelimit/router": {"client_max_rate": 5, "every": "1m", "strategy": "param", "key": "id"}},
			"backend": [{"url_pattern": "/users/{JWT.sub}/{id}?filter={\"a\":1}", "method": "GET"}]},
		{"endpoint": "/loans/{id}", "extra_config": {"proxy": {"sequential": true}}, "backend": [
			{"url_pattern": "/loans?id={id}"},
			{"url_pattern": "/books/{resp0_book}", "group": "book", "extra_config": {"proxy": {"flatmap_filter": [{"type": "move", "args": ["a", "b"]}]}}}]}]}`

func read(text string, g effective.Gateway) *effective.File {
	source, err := krakendfile.NewSource("", []byte(text))
	if err != nil {
		return nil
	}
	return effective.Read(krakendfile.Read(source, krakendfile.ToCheck), g)
}

func find(now, running *effective.File) []mistakes.Mistake {
	return mistakes.Find(mistakes.Subject{File: now, Running: running, Compile: func(string) error { return nil }})
}

func TestFind(t *testing.T) {
	all := effective.Gateways
	krakend := []effective.Gateway{effective.Community, effective.Enterprise}
	for _, c := range []struct {
		old, new string
		holdsFor []effective.Gateway
		grade    mistakes.Grade
		want     string
	}{
		{`"sequential": true`, `"sequential": false`, all, mistakes.Broken, "does not say sequential"},
		{`resp0_book`, `resp1_book`, all, mistakes.Broken, "no earlier backend"},
		{`"/loans?id={id}"`, `"/loans?id={id}", "deny": ["book"]`, all, mistakes.Broken, "deny list"},
		{`/loans?id={id}`, `/loans/{JWT.sub}`, all, mistakes.Broken, "neither auth/validator"},
		{`/loans?id={id}`, `/loans/{,id}`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}`, `/loans/{{id}}`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}`, `/loans?id={ id }`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}`, `/loans?id={id`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}"`, `/loans/{JWT.sub}", "extra_config": {"modifier/lua-backend": {"sources": ["a.lua"]}}`, all, mistakes.Advice, "no value"},
		{`{JWT.sub}`, `{JWT.user.id}`, all, mistakes.Advice, "nested"},
		{`["GET"]`, `["GET", "put"]`, nil, 0, ""},
		{`"/loans/{id}",`, `"/loans/{id}", "method": "DELETE",`, all, mistakes.Advice, "lacks DELETE"},
		{`"key": "id"`, `"key": "Id"`, all, mistakes.Broken, "names no parameter"},
		{`"param", "key": "id"`, `"header"`, all, mistakes.Broken, "without a key"},
		{`"key": "id"`, `"key": "${env:KEY}"`, nil, 0, ""},
		{`, "roles_key_is_nested": true`, ``, all, mistakes.Broken, "roles can no longer be found"},
		{`"roles_key": "realm.roles",`, ``, all, mistakes.Broken, "roles can no longer be found"},
		{`"realm.roles", "roles_key_is_nested": true`, `"https://shop.test/roles"`, nil, 0, ""},
		{`"realm.roles"`, `"realm"`, all, mistakes.Broken, "the object around them"},
		{`"roles": ["a"]`, `"roles": ["A"]`, all, mistakes.Broken, "only in case"},
		{`"roles": ["a"]`, `"roles": ["b"]`, nil, 0, ""},
		{`"https://a.test"`, `"https://a.test/"`, all, mistakes.Broken, "the issuer has changed"},
		{`"alg": "RS256"`, `"alg": "RS256", "cookie_name": "session"`, krakend, mistakes.Advice, `no setting "cookie_name"`},
		{`"router": {`, `"auth/api-keys": {"keys": []}, "router": {`, []effective.Gateway{effective.Enterprise, effective.Binnacle}, mistakes.Suspect, "protects nothing"},
		{`"RS256"`, `"ES256"`, all, mistakes.Broken, "alg has changed"},
		{`"RS256", "jwk_url": "https://id.test", "issuer": "https://a.test"`, `"ES256", "jwk_url": "https://b.test", "issuer": "https://b.test"`, nil, 0, ""},
		{`/loans?id={id}`, `/loans/:id`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}`, `/loans/${id}`, all, mistakes.Broken, "malformed"},
		{`/loans?id={id}`, `/loans/{id}/:search`, nil, 0, ""},
		{`"dialer_timeout": "2s"`, `"dialer_timeout": 5`, all, mistakes.Broken, "each call to a backend fails"},
		{`"idle_timeout": "1m"`, `"idle_timeout": ""`, krakend, mistakes.Broken, "does not start"},
		{`"idle_timeout": "1m"`, `"idle_timeout": 60`, all, mistakes.Suspect, "needs a unit"},
		{`"every": "1m"`, `"every": "60"`, krakend, mistakes.Suspect, "needs a unit"},
		{`"allow_methods"`, `"max_age": "3600", "allow_methods"`, all, mistakes.Suspect, "needs a unit"},
		{`["10.0.0.0/8"]`, `"10.0.0.0/8"`, krakend, mistakes.Suspect, "trusted_proxies of router has the wrong type"},
		{`["a", "b"]`, `["a"]`, all, mistakes.Broken, "two args"},
		{`period": 10`, `period": "10s"`, krakend, mistakes.Broken, "stops exporting"},
		{`"host": "manager"`, `"host": "manager", "port": "4317"`, krakend, mistakes.Broken, "port has the wrong type"},
		{`"host": "manager"}`, `"host": "manager"}, {"name": "a"}`, krakend, mistakes.Broken, "the same name"},
		{`"exporters"`, `"exporter"`, krakend, mistakes.Broken, "no exporters left"},
		{`"host": "manager"`, `"host": "manager", "disable_metrics": true`, krakend, mistakes.Suspect, "stops exporting"},
		{`"method": "GET"`, `"method": "GTE"`, all, mistakes.Broken, "HTTP does not know"},
		{`"group"`, `"grop"`, all, mistakes.Broken, "group of a backend is misspelt"},
		{`"group": "book",`, ``, nil, 0, ""},
		{`{"url_pattern": "/loans?id={id}"}`, `{}`, all, mistakes.Broken, "lost its url_pattern"},
	} {
		if strings.Count(working, c.old) != 1 {
			t.Fatalf("the working file does not have %s once", c.old)
		}
		for _, g := range all {
			found := find(read(strings.Replace(working, c.old, c.new, 1), g), read(working, g))
			found = slices.DeleteFunc(found, func(m mistakes.Mistake) bool { return m.IsHabit })
			isRight := len(found) == 0
			if slices.Contains(c.holdsFor, g) {
				isRight = len(found) == 1 && found[0].Grade == c.grade && strings.Contains(found[0].Sentence, c.want)
			}
			if !isRight {
				t.Errorf("%s for %s: got %+v; want %q of the grade %d for %v", c.new, g, found, c.want, c.grade, c.holdsFor)
			}
		}
	}
}

func FuzzFind(f *testing.F) {
	f.Add(working)
	f.Fuzz(func(t *testing.T, text string) {
		for _, g := range effective.Gateways {
			now := read(text, g)
			if now == nil {
				return
			}
			for _, m := range find(now, read(working, g)) {
				if m.Sentence == "" || m.Identity() == "" {
					t.Errorf("got %+v; want a sentence and an identity", m)
				}
			}
		}
	})
}
