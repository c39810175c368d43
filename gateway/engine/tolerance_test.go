package engine

import (
	"fmt"
	"strings"
	"testing"
)

// TestVerdictsOnCommonSlips holds the line between slips that KrakenD serves
// without harm, which get a warning, and those that would drop a check.
func TestVerdictsOnCommonSlips(t *testing.T) {
	const host = `"host": ["http://127.0.0.1:10"], "url_pattern": "/"`
	for _, c := range []struct{ service, endpoint, fault, warning string }{
		{endpoint: `"backend": [{` + host + `, "encoding": "noop"}]`, warning: "read as json"},
		{endpoint: `"backend": [{` + host + `, "sd": "consul"}]`, fault: "consul"},
		{endpoint: `"method": "OPTIONS", "backend": [{` + host + `}]`, warning: "is not served"},
		{endpoint: `"method": "GTE", "backend": [{` + host + `}]`, fault: "GTE"},
		{endpoint: `"backend": [{"url_pattern": "/"}], "extra_config": {"proxy": {"static": {"data": {"ok": true}}}}`, warning: "static data"},
		{endpoint: `"backend": [{"url_pattern": "/"}]`, fault: "no host"},
		{endpoint: `"backend": [{` + host + `, "extra_config": {"backend/http/client": {"no_redirect": false}}}]`, warning: "no_redirect"},
		{endpoint: `"backend": [{` + host + `, "extra_config": {"backend/http/client": {"no_redirect": true}}}]`, fault: "no_redirect"},
		{endpoint: `"backend": {` + host + `, "extra_config": {"security/policies": {}}}`, fault: "security/policies"},
		{endpoint: `"Backend": [{` + host + `, "extra_config": {"security/policies": {}}}]`, fault: "security/policies"},
		{endpoint: `"backend": [{` + host + `}], "Extra_Config": {"auth/api-keys": {}}`, fault: "auth/api-keys"},
		{service: `"auth/validator": {"alg": "RS256"}`, endpoint: `"backend": [{` + host + `}]`, warning: "checks no tokens"},
	} {
		raw := fmt.Appendf(nil, `{"version": 3, "extra_config": {%s}, "endpoints": [{"endpoint": "/a", %s}]}`, c.service, c.endpoint)
		faults, warnings := check(t.Context(), raw)
		if (len(faults) == 0) != (c.fault == "") || !strings.Contains(fmt.Sprint(faults), c.fault) || !strings.Contains(fmt.Sprint(warnings), c.warning) {
			t.Errorf("%s: got faults %v and warnings %v; want %q and %q", raw, faults, warnings, c.fault, c.warning)
		}
	}
}
