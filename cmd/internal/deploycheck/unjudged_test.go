package deploycheck

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

const twoEndpoints = `{"version": 3, "host": ["http://shop"], "endpoints": [
	{"endpoint": "/a", "backend": [{"url_pattern": "/x"}]},
	{"endpoint": "/b", "backend": [{"url_pattern": "/y"}]}]}`

func checkEdit(t *testing.T, g effective.Gateway, old, edited string) Report {
	history := api.UseHistory{Days: 30, Endpoints: []api.EndpointUse{{Endpoint: "GET /a", Requests: 1000}, {Endpoint: "GET /b", Requests: 20}}}
	now := strings.Replace(twoEndpoints, old, edited, 1)
	return Check(Input{Old: mustRead(t, twoEndpoints), New: mustRead(t, now), Gateway: g, History: history, MinDays: 7})
}

func TestTheLastLineClaimsOnlyWhatWasJudged(t *testing.T) {
	const unjudged = "what could be judged is harmless; 1 change was not judged, and reaches "
	for _, c := range []struct{ old, edited, want string }{
		{`"/a",`, `"/a", "timeout": "1m",`, "no harm was found"},
		{`"/b",`, `"/b", "extra_config": {"qos/ratelimit/router": {"max_rate": 1}},`, unjudged + "1 endpoint with 20 requests in the stored traffic"},
		{`"/y"`, `"/z"`, unjudged + "1 endpoint with 20 requests in the stored traffic"},
		{`http://shop`, `http://store`, unjudged + "2 endpoints with 1,020 requests in the stored traffic"},
		{`"/a",`, `"/a", "extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}},`, unjudged + "1 endpoint with 1,000 requests in the stored traffic"},
	} {
		if r := checkEdit(t, effective.Community, c.old, c.edited); r.Result != api.VerdictPass || r.Reason != c.want {
			t.Errorf("%s: got %s: %s; want pass: %s", c.edited, r.Result, r.Reason, c.want)
		}
	}
}

func TestNotesGiveTheEffect(t *testing.T) {
	limit := func(keys string) string {
		return `"/a", "extra_config": {"qos/ratelimit/router": {"strategy": "ip", "client_max_rate": 50` + keys + `}},`
	}
	for _, c := range []struct {
		gateway      effective.Gateway
		edited, want string
	}{
		{effective.Community, limit(""), "beyond 50 a second; it allows only 1 request at once"},
		{effective.Community, limit(`, "client_capacity": 8`), "beyond 50 a second; it allows 8 requests at once"},
		{effective.Community, limit(`, "max_rate": 100`), "beyond 50 a second; it allows 50 requests at once"},
		{effective.Binnacle, limit(""), "beyond 50 a second; it allows 50 requests at once"},
		{effective.Community, `"/a", "output_encoding": "xml",`, "so clients get XML"},
	} {
		r := checkEdit(t, c.gateway, `"/a",`, c.edited)
		var texts []string
		for _, l := range r.Lines() {
			texts = append(texts, l.Text)
		}
		if !strings.Contains(strings.Join(texts, "\n"), c.want) {
			t.Errorf("%s for %s: got %q; want %q", c.edited, c.gateway, texts, c.want)
		}
	}
}
