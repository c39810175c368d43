package deploycheck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

func endpoint(path, more string) string {
	return fmt.Sprintf(`{"endpoint": %q, %s "backend": [{"url_pattern": "/a%s"}]}`, path, more, strings.TrimSuffix(path, "/*"))
}

func text(endpoints ...string) string {
	return `{"version": 3, "timeout": "20s", "host": ["http://shop"], "endpoints": [` + strings.Join(endpoints, ",") + `]}`
}

func file(t *testing.T, endpoints ...string) *File {
	t.Helper()
	f, err := Read("krakend.json", []byte(text(endpoints...)))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestCheck(t *testing.T) {
	const (
		token  = `"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}},`
		plugin = `"extra_config": {"plugin/req-resp-modifier": {"name": ["acl"]}},`
	)
	users, report, idle := endpoint("/users/{id}", ""), endpoint("/report", ""), endpoint("/idle", "")
	within := func(timeout string) string { return endpoint("/report", `"timeout": "`+timeout+`",`) }
	month := api.UseHistory{Days: 30, Endpoints: []api.EndpointUse{
		{Endpoint: "GET /users/{name}", Requests: 900},
		{Endpoint: "GET /report", Requests: 2000, Durations: []api.DurationBucket{{UpTo: 1, Requests: 1979}, {Over: 2, UpTo: 3.5, Requests: 20}, {Over: 10, Requests: 1}}},
	}}
	search := api.UseHistory{Days: 30, Endpoints: []api.EndpointUse{{Endpoint: "GET /items:search", Requests: 60}}}
	young, merged := month, month
	young.Days = 2
	merged.Unnamed = 1

	for _, tt := range []struct {
		name     string
		old, new []string
		history  api.UseHistory
		accept   string
		want     string
	}{
		{"unchanged", nil, []string{users, report}, month, "", "pass"},
		{"lacking", nil, []string{report}, month, "", "fail; harm endpoint_removed GET /users/{name}"},
		{"other method", nil, []string{users, endpoint("/report", `"method": "POST",`)}, month, "", "fail; harm endpoint_removed GET /report; note endpoint_unused POST /report"},
		{"wildcard", nil, []string{endpoint("/users/*", ""), report}, month, "", "pass; note edition_assumed GET /users/*"},
		{"gone already", []string{report}, []string{report}, month, "", "pass"},
		{"added", []string{report}, []string{report, idle}, month, "", "pass; note endpoint_added GET /idle"},
		{"accepted", nil, []string{report}, month, "get /users/:id", "pass; accepted endpoint_removed GET /users/{name}"},
		{"idle removed", []string{report, idle}, []string{report}, month, "", "pass; note endpoint_removed GET /idle"},
		{"colon", nil, []string{endpoint("/items:search", "")}, search, "", "pass"},
		{"colon removed", []string{endpoint("/items:search", "")}, nil, search, "", "fail; harm endpoint_removed GET /items:search"},
		{"colon accepted", nil, nil, search, "GET /items:search", "pass; accepted endpoint_removed GET /items:search"},
		{"wider path", []string{report}, []string{endpoint("/{kind}", "")}, month, "", "pass; note endpoint_replaced GET /{kind}; note not_judged GET /{kind}"},
		{"wider path existed", []string{report, endpoint("/{kind}", "")}, []string{endpoint("/{kind}", "")}, month, "", "fail; harm endpoint_removed GET /report; note endpoint_unused GET /{kind}"},

		{"young", nil, []string{users, report}, young, "", "inconclusive"},
		{"young and harmful", nil, []string{users}, young, "", "fail; harm endpoint_removed GET /report"},
		{"young with nothing removed", []string{report}, []string{report, idle}, young, "", "pass; note endpoint_added GET /idle"},
		{"young with a removal", []string{report, idle}, []string{report}, young, "", "inconclusive; unknown endpoint_removed GET /idle"},
		{"merged endpoints", []string{report, idle}, []string{report}, merged, "", "inconclusive; unknown endpoint_removed GET /idle"},

		{"timeout", nil, []string{users, within("2s")}, month, "", "fail; harm timeout_exceeded GET /report"},
		{"timeout of concurrent calls", []string{within("4s")}, []string{endpoint("/report", `"timeout": "2.5s", "concurrent_calls": 2,`)}, month, "", "fail; harm timeout_exceeded GET /report; note not_judged GET /report"},
		{"timeout unchanged", []string{within("2s")}, []string{within("2s")}, month, "", "pass; note timeout_exceeded GET /report"},
		{"timeout within a bucket", []string{report}, []string{within("3s")}, month, "", "inconclusive; unknown timeout_exceeded GET /report"},
		{"timeout without requests", []string{idle}, []string{endpoint("/idle", `"timeout": "2s",`)}, month, "", "pass; note timeout_exceeded GET /idle; note endpoint_unused GET /idle"},
		{"timeout of an outlier", []string{report}, []string{within("5s")}, month, "", "pass; note timeout_exceeded GET /report"},

		{"token lost", []string{endpoint("/report", token)}, []string{report}, young, "GET /report", "fail; harm protection_lost GET /report"},
		{"loss accepted", []string{endpoint("/report", token)}, []string{report}, month, "protection_lost:GET /report", "pass; accepted protection_lost GET /report"},
		{"token added", []string{report}, []string{endpoint("/report", token)}, month, "", "pass; note endpoint_restricted GET /report"},
		{"plugin lost", []string{endpoint("/report", plugin)}, []string{report}, month, "", "pass; note block_removed plugin/req-resp-modifier"},
		{"dynamic routing", nil, []string{users, `{"endpoint": "/report", "backend": [{"url_pattern": "/{input_headers.tenant}"}]}`}, month, "", "pass; note edition_assumed GET /report"},
	} {
		in := Input{New: file(t, tt.new...), History: tt.history, MinDays: 7}
		if tt.old != nil {
			in.Old = file(t, tt.old...)
		}
		if tt.accept != "" {
			a, err := ParseAcceptance(tt.accept)
			if err != nil {
				t.Fatal(err)
			}
			in.Accept = []Acceptance{a}
		}
		r := Check(in)
		got := string(r.Result)
		for _, f := range r.Findings {
			got += fmt.Sprintf("; %s %s %s", f.Level, f.Kind, f.Subject)
		}
		if got != tt.want {
			t.Errorf("%s: got %q; want %q", tt.name, got, tt.want)
		}
	}
}

// FuzzCheck also checks that each finding can be accepted as the output says.
func FuzzCheck(f *testing.F) {
	guarded := endpoint("/a/{id}", `"input_headers": ["A"], "extra_config": {"auth/validator": {"roles": ["a"]}, "qos/ratelimit/router": {"max_rate": 1}},`)
	f.Add(text(guarded, endpoint("/b", "")), text(endpoint("/a/{n}", "")), "limit_lost")
	f.Add("version: 3\nextra_config: {security/cors: {allow_methods: [PUT]}}", `{"version": 3, "endpoints": [null]}`, "GET /a")
	f.Add(text(guarded), text(endpoint("/a/{id}", `"extra_config": {"auth/validator": {"scopes": 1, "propagate_claims": [[]]}, "security/cors": []},`)), "")
	f.Fuzz(func(t *testing.T, before, after, accept string) {
		_, _ = ParseAcceptance(accept)
		old, errOld := Read("", []byte(before))
		now, errNow := Read("", []byte(after))
		if errOld != nil || errNow != nil {
			return
		}
		in := Input{Old: old, New: now, MinDays: 1}
		for _, finding := range Check(in).Findings {
			a, err := ParseAcceptance(finding.Accept)
			if err == nil {
				in.Accept = append(in.Accept, a)
			}
			isPlain := strings.Trim(finding.Subject, "ABCDEFGHIJKLMNOPQRSTUVWXYZ abcdefghijklmnopqrstuvwxyz/{}") == "" && endpointName.MatchString(finding.Subject)
			if finding.Accept != "" && isPlain && (err != nil || !a.covers(finding)) {
				t.Errorf("--accept %q does not accept %+v: %v", finding.Accept, finding, err)
			}
		}
		for _, in.Gateway = range effective.Gateways {
			Check(in)
		}
	})
}
