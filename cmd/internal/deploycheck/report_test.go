package deploycheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func mustRead(t *testing.T, text string) *File {
	t.Helper()
	f, err := Read("krakend.json", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// many returns endpoints that differ only in their paths.
func many(n int, settings string) (all []string) {
	for i := range n {
		all = append(all, endpoint(fmt.Sprintf("/e%d/{id}", i), `"method": "POST",`+settings))
	}
	return all
}

func acceptances(t *testing.T, texts []string) (all []Acceptance) {
	t.Helper()
	for _, text := range texts {
		a, err := ParseAcceptance(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, a)
	}
	return all
}

func TestOneLineForOneChange(t *testing.T) {
	for n, wantFlags := range map[int]int{2: 2, 30: 1} {
		other := func(list string) string { return endpoint("/other", `"input_headers": [`+list+`],`) }
		in := Input{
			Old: file(t, append(many(n, `"input_headers": ["A", "B"],`), other(`"B", "C"`))...),
			New: file(t, append(many(n, `"input_headers": ["B"],`), other(`"B"`))...),
		}
		r := Check(in)
		lines := r.Lines()
		if len(r.Findings) != n+1 || len(lines) != 2 || len(lines[0].Accept) != wantFlags {
			t.Fatalf("%d endpoints: got %+v; want two lines, the first with %d flags", n, lines, wantFlags)
		}
		in.Accept = acceptances(t, lines[0].Accept)
		r = Check(in)
		if lines := r.Lines(); len(lines) != 2 || lines[0].Level != Harm || lines[1].Level != Accepted {
			t.Errorf("%d endpoints: got %+v; want the flags to accept their change, and not the other", n, lines)
		}
	}
}

func TestOneLineForAllTakeovers(t *testing.T) {
	const put = `"method": "PUT",`
	wide := []string{endpoint("/{kind}", ""), endpoint("/{kind}", put)}
	narrow := []string{endpoint("/a", ""), endpoint("/b", ""), endpoint("/a", put), endpoint("/b", put)}
	r := Check(Input{Old: file(t, wide...), New: file(t, slices.Concat(wide, narrow)...)})
	lines := slices.DeleteFunc(r.Lines(), func(l Line) bool { return l.Kind != api.ImpactPathTaken })
	const want = "lets the new GET /a, GET /b, PUT /a and 1 more endpoint take over requests from GET /{kind} and PUT /{kind}"
	if len(lines) != 1 || lines[0].Text != want {
		t.Errorf("got %+v; want the one line %q", lines, want)
	}
}

func TestStricterChecksNameTheFlagsOfWait(t *testing.T) {
	const token = `"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test"}},`
	r := Check(Input{Old: file(t, many(8, "")...), New: file(t, many(8, token)...)})
	lines := r.Lines()
	if r.Result != api.VerdictPass || len(lines) != 1 {
		t.Fatalf("got %s and %+v; want a pass with one note", r.Result, lines)
	}
	for endpoint, want := range map[string]bool{"POST /e0/{id}": true, "POST /e7/{id}": true, "POST /e8/{id}": false} {
		covers := func(a Acceptance) bool { return a.Covers(api.ImpactEndpointRestricted, endpoint) }
		if got := slices.ContainsFunc(acceptances(t, lines[0].Accept), covers); got != want {
			t.Errorf("%q cover %s: got %t; want %t", lines[0].Accept, endpoint, got, want)
		}
	}
}

func TestEditionFollowsTheRunningFile(t *testing.T) {
	withBlock := func(block string, endpoints ...string) *File {
		return mustRead(t, strings.Replace(text(endpoints...), "{", `{"extra_config": {`+block+`},`, 1))
	}
	const (
		shared = `"qos/ratelimit/service": {"max_rate": 5}`
		keys   = `"auth/api-keys": {"keys": [{"key": "k1", "@name": "acme"}]}`
	)
	open := endpoint("/a", "")
	limited := endpoint("/a", `"extra_config": {"qos/ratelimit/router": {"max_rate": 5}},`)
	f := func(in Input, want api.VerdictResult, kind string) {
		t.Helper()
		r := Check(in)
		if r.Result != want || !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == kind }) {
			t.Errorf("got %s with %+v; want %s with %s", r.Result, r.Findings, want, kind)
		}
	}
	f(Input{Old: file(t, limited), New: withBlock(shared, open)}, api.VerdictFail, api.ImpactLimitLost)
	f(Input{Old: file(t, limited), New: withBlock(shared, open), Gateway: effective.Enterprise}, api.VerdictPass, changes.BlockIgnored)
	f(Input{Old: withBlock(shared, open), New: file(t, open)}, api.VerdictFail, api.ImpactLimitLost)
	f(Input{Old: withBlock(keys, limited), New: withBlock(shared, open)}, api.VerdictPass, api.ImpactKeyRemoved)

	flow := mustRead(t, withBackend("", `"extra_config": {"workflow": {"endpoint": "/w"}},`))
	f(Input{Old: file(t, open), New: flow}, api.VerdictPass, changes.BlockIgnored)
	if r := Check(Input{Old: flow, New: flow}); !strings.Contains(r.Evidence, "KrakenD Enterprise") {
		t.Errorf("with a workflow: got %q; want Enterprise", r.Evidence)
	}

	wild := file(t, endpoint("/a/*", ""))
	f(Input{Old: wild, New: wild}, api.VerdictPass, kindAssumed)
	if r := Check(Input{Old: wild, New: wild, Gateway: effective.Enterprise}); len(r.Findings) > 0 {
		t.Errorf("with a named gateway: got %+v; want no note", r.Findings)
	}
}

func TestEvidenceWarnsOfBlindSpots(t *testing.T) {
	withTelemetry := func(settings string, endpoints ...string) *File {
		return mustRead(t, strings.Replace(text(endpoints...), "{", `{"extra_config": {"telemetry/opentelemetry": {`+settings+`}},`, 1))
	}
	used, hidden := endpoint("/used", ""), endpoint("/hidden/{id}", "")
	f := func(in Input, want api.VerdictResult, warning string) {
		t.Helper()
		in.Source = Source{Services: []string{"shop"}, Environments: []string{"production"}}
		in.History.Days = 30
		if in.History.Endpoints == nil {
			in.History.Endpoints = []api.EndpointUse{{Endpoint: "GET /used", Requests: 9}}
		}
		r := Check(in)
		_, warnings, _ := strings.Cut(r.Evidence, "Warning:")
		if r.Result != want || !strings.Contains(r.Evidence, "shop in production") || !strings.Contains(warnings, warning) || (warning == "") != (warnings == "") {
			t.Errorf("got %s and %q; want %s and the warning %q", r.Result, r.Evidence, want, warning)
		}
	}
	f(Input{New: withTelemetry(`"service_name": "shop", "deploy_env": "production"`, used), Variables: []string{"KRAKEND_PORT"}}, api.VerdictPass, "")
	f(Input{New: withTelemetry(`"service_name": "admin"`, used)}, api.VerdictPass, `"admin"`)
	f(Input{New: withTelemetry(`"deploy_env": "staging"`, used)}, api.VerdictPass, `"staging"`)
	f(Input{New: file(t, used), Variables: []string{"KRAKEND_TIMEOUT"}}, api.VerdictPass, "KRAKEND_TIMEOUT")
	f(Input{New: withTelemetry(`"service_version": "{{ .commit }}"`, used)}, api.VerdictPass, "template")
	f(Input{Old: file(t), New: file(t, hidden)}, api.VerdictFail, "--old")
	f(Input{Old: withTelemetry(`"skip_paths": ["/hidden/:id"]`, used, hidden), New: file(t, used)}, api.VerdictInconclusive, "skip_paths")

	slow := api.UseHistory{Endpoints: []api.EndpointUse{{Endpoint: "GET /used", Requests: 9, Durations: []api.DurationBucket{{Over: 30, Requests: 9}}}}}
	f(Input{New: file(t, used), History: slow}, api.VerdictFail, "KRAKEND_TIMEOUT")
}

func TestTemplatesAreToldToBeRendered(t *testing.T) {
	for text, isTemplate := range map[string]bool{
		`{"version": 3, "port": {{ .port }}}`:                           true,
		`{"version": 3, "host": ["{{ env \"SHOP\" }}"]}`:                true,
		"version: 3\nendpoints:\n{{ range .all }}\n  - a\n{{ end }}":    true,
		`{"version": 3, "port": "x", "@comment": "from {{ .source }}"}`: false,
	} {
		if _, err := Read("", []byte(text)); err == nil || errors.Is(err, errTemplate) != isTemplate {
			t.Errorf("%s: got %v; want an error, which names a template: %t", text, err, isTemplate)
		}
	}
}

func TestLargeFilesAreQuick(t *testing.T) {
	const settings = `"input_headers": ["X-User", "A"], "extra_config": {"qos/ratelimit/router": {"max_rate": 5},
		"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test", "propagate_claims": [["sub", "X-User"]]}},`
	before := text(many(500, settings)...)
	for name, after := range map[string]string{
		"stripped": text(many(500, "")...),
		"renamed":  strings.ReplaceAll(before, "/e", "/v2/e"),
	} {
		start := time.Now()
		r := Check(Input{Old: mustRead(t, before), New: mustRead(t, after), MinDays: 7})
		testkit.Target(t, "the check of 500 "+name+" endpoints", time.Since(start), 5*time.Second)
		if lines := r.Lines(); r.Result == api.VerdictPass || len(lines) > 10 {
			t.Errorf("%s: got %s in %d lines; want no pass, in a few lines", name, r.Result, len(lines))
		}
	}
}
