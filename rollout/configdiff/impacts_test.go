package configdiff

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

func TestImpacts(t *testing.T) {
	file := func(service, endpoint string) string {
		return fmt.Sprintf(`{"extra_config": {%s}, "endpoints": [{"endpoint": "/a", "extra_config": {%s}}]}`, service, endpoint)
	}
	roles := func(list string) string { return file("", `"auth/validator": {"alg": "RS256", "roles": [`+list+`]}`) }
	keys := func(list string) string { return file(`"auth/api-keys": {"keys": [`+list+`]}`, `"auth/api-keys": {}`) }
	users := func(list string) string { return file(`"auth/basic": {"users": {`+list+`}}`, `"auth/basic": {}`) }
	const acme, second = `{"key": "k1", "@name": "acme", "roles": ["a"]}`, `{"key": "k2", "@name": "acme", "roles": ["a"]}`
	for name, c := range map[string]struct{ before, after, want string }{
		"removed endpoint":     {roles(""), `{}`, "endpoint_removed GET /a"},
		"new authenticator":    {file("", ""), roles(""), "endpoint_restricted GET /a"},
		"new condition":        {file("", ""), file("", `"validation/cel": [{"check_expr": "false"}]`), "endpoint_restricted GET /a"},
		"fewer roles":          {roles(`"a", "b"`), roles(`"a"`), "endpoint_restricted GET /a"},
		"more roles":           {roles(`"a"`), roles(`"b", "a"`), ""},
		"no authenticator":     {roles(`"a"`), file("", ""), ""},
		"cached keys":          {roles(""), strings.Replace(roles(""), `"alg"`, `"cache": true, "alg"`, 1), ""},
		"another key header":   {keys(acme), strings.Replace(keys(acme), `"keys"`, `"identifier": "X-Key", "keys"`, 1), "endpoint_restricted GET /a"},
		"removed user":         {users(`"a": "1", "b": "2"`), users(`"a": "1"`), "endpoint_restricted GET /a"},
		"added user":           {users(`"a": "1"`), users(`"a": "1", "b": "2"`), ""},
		"added key":            {keys(acme), keys(acme + "," + second), ""},
		"removed key":          {keys(acme), keys(""), "key_removed acme"},
		"one of two keys":      {keys(acme + "," + second), keys(second), "key_replaced acme"},
		"another value":        {keys(acme), keys(second), "key_replaced acme"},
		"renamed key":          {keys(acme), keys(strings.Replace(acme, "acme", "ACME", 1)), ""},
		"value as a reference": {keys(acme), keys(strings.Replace(acme, "k1", "${env:K}", 1)), ""},
		"key without its role": {keys(acme), keys(strings.Replace(acme, `"a"]`, `"b"]`, 1)), "key_restricted acme"},
		"renamed parameter":    {`{"endpoints": [{"endpoint": "/u/{id}"}]}`, `{"endpoints": [{"endpoint": "/u/{uid}"}]}`, ""},
		"catch-all's method":   {`{"endpoints": [{"endpoint": "/__catchall"}]}`, `{"endpoints": [{"endpoint": "/__catchall", "method": "POST"}]}`, ""},
		"hashed key without a name": {
			file(`"auth/api-keys": {"keys": [{"key": "k1"}]}`, ""),
			file(fmt.Sprintf(`"auth/api-keys": {"hash": "sha256", "salt": "s", "keys": [{"key": "%x"}]}`, sha256.Sum256([]byte("sk1"))), ""), "",
		},
		"not JSON": {keys(acme), "listen 80;", ""},
	} {
		var got []string
		for _, i := range Of([]byte(c.before), []byte(c.after)).Impacts() {
			got = append(got, i.Kind+" "+i.Subject)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q; want %q", name, got, c.want)
		}
	}
}
