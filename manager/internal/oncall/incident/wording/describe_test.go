package wording

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestDescribe(t *testing.T) {
	failing := func(group binnacle.Group, route string, share float64, s harm.Symptom, backends []binnacle.BackendID, node binnacle.NodeID) harm.Finding {
		e := harm.Subject{Group: group, Method: "GET", Route: route}
		f := harm.Finding{Cause: harm.Cause{Place: e.And(harm.Subject{Node: node}), Symptom: s, Critical: share > 0.5}, EndpointShare: share, Status: s.Status}
		f.Endpoints = []harm.Hit{{Subject: e, Ratio: harm.Ratio{Requests: 100, Harmed: 100 * share}}}
		for _, b := range backends {
			f.Backends = append(f.Backends, harm.Hit{Subject: harm.Subject{Backend: b}})
		}
		return f
	}
	denied := harm.Symptom{Class: harm.Rejected, Reason: reason.Denied, Status: 403, Derived: true}
	billing := []binnacle.BackendID{"billing:80"}
	const since = "since=2030-01-01T10%3A20%3A00Z"
	for _, tt := range []struct {
		findings             []harm.Finding
		want, link, examples string
		severity             api.Severity
	}{
		{
			[]harm.Finding{failing("eu", "/a/{id}", 0.07, harm.Symptom{Class: harm.Failed, Reason: reason.BackendStatus, Status: 503}, billing, "gw-2")},
			"eu: about 7 % of requests to GET /a/{id} fail, only on gw-2 (since 10:20): status 503 from backend billing:80.",
			"/endpoint?group=eu&method=GET&route=%2Fa%2F%7Bid%7D", "/requests?group=eu&method=GET&reason=backend_status&route=%2Fa%2F%7Bid%7D&" + since, api.Warning,
		},
		{
			[]harm.Finding{
				failing("eu", "/a", 1, harm.Symptom{Class: harm.Failed, Reason: reason.BreakerOpen, Status: 500, Call: reason.TLS}, billing, ""),
				failing("eu", "/b", 0.95, harm.Symptom{Class: harm.Incomplete, Reason: reason.Incomplete, Status: 200}, billing, ""),
			},
			"eu: about 100 % of requests to GET /a fail (since 10:20): TLS handshake failed (backend billing:80), circuit breaker open. Requests to GET /b are incomplete.",
			"/backends/billing:80", "/requests?backend=billing%3A80&group=eu&reason=breaker_open&" + since, api.Critical,
		},
		{
			[]harm.Finding{failing("", "/a", 0.3, denied, nil, ""), failing("", "/b", 0.3, denied, nil, "")},
			"unmanaged gateways: about 30 % of requests to GET /a and GET /b are rejected (since 10:20): status 403; the gateway does not report the reason.",
			"/endpoints", "/requests?" + since + "&status=403", api.Warning,
		},
	} {
		in, w, _ := Describe(tt.findings, Names{SeveralGroups: true}, "")
		in.Since = time.Date(2030, 1, 1, 10, 20, 0, 0, time.UTC)
		SetLinks(&in, &tt.findings[0], false)
		in.Summary = brief.Summary(&in, w.Brief(&in, in.Since, time.Time{}))
		if got := in.Sentence(minuteOf); got != tt.want || in.Link != tt.link || in.Examples != tt.examples || in.Severity != tt.severity {
			t.Errorf("got:\n%s %s %s %s\nwant:\n%s %s %s %s", in.Severity, got, in.Link, in.Examples, tt.severity, tt.want, tt.link, tt.examples)
		}
	}
}

// Version 0.10 has stored the whole subject, with a verb in another tense.
func TestPartsOfTheLastReleaseHaveABrief(t *testing.T) {
	const stored = `{"subject":"11 of 47 requests to GET /a in service shop","present":"have had client errors","past":"had client errors"}`

	var w Parts
	if err := json.Unmarshal([]byte(stored), &w); err != nil {
		t.Fatal(err)
	}
	since := time.Date(2030, 1, 1, 10, 20, 5, 0, time.UTC)
	in := api.Incident{Kind: api.IncidentFailing, Since: since, Until: since.Add(30 * time.Second), Cause: "status 402"}
	title, _ := w.Title(in.Kind)
	got := title + ". " + brief.Text(brief.Sentence(w.Brief(&in, since, time.Time{})), minuteOf)
	want := "Refused requests to GET /a in service shop. 11 of 47 requests to GET /a in service shop had client errors (10:20): status 402."
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAShareIsOfWholeExports(t *testing.T) {
	f := func(course failures.Course, before harm.Ratio, want string) {
		t.Helper()
		course.Share, course.Before = course.Part.Share(), before
		m := failures.Result{Course: course, Endpoints: []api.IncidentEndpoint{{Method: "POST", Route: "/holds"}, {Method: "GET", Route: "/seats"}}}
		in := api.Incident{Kind: api.IncidentFailing, BackendNames: []string{"seats"}, Counts: api.HarmCounts{api.HarmFailed: uint64(course.Part.Harmed)}}
		w := Parts{Clause: verbs[api.HarmFailed], Usual: UsualShare(&m, api.HarmFailed)}
		Names{}.SetMeasured(&w, &in, &m, 0)
		b := w.Brief(&in, time.Time{}, time.Time{})
		want = strings.Replace(want, ";", " of requests to 2 endpoints fail at backend seats;", 1) + " · GET /seats, POST /holds"
		if got := b.Headline + "; " + brief.Text(brief.Line(b, api.BriefImpact), minuteOf); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	diluted := failures.Course{Part: harm.Ratio{Requests: 50, Harmed: 21}, IsLowerBound: true}
	f(diluted, harm.Ratio{Requests: 10}, "at least 40 %; 21 failed requests")
	f(diluted, harm.Ratio{Requests: 50}, "at least 40 %; 21 failed requests, none just before")
	diluted.Inner = harm.Ratio{Requests: 20, Harmed: 16}
	f(diluted, harm.Ratio{Requests: 50, Harmed: 5}, "about 80 %; 21 failed requests, usually about 10 %")
	f(failures.Course{Part: harm.Ratio{Requests: 30, Harmed: 15}}, harm.Ratio{Requests: 100}, "half; 15 of 30 failed, usually none")
}

func TestEndpointOfTwoGroupsIsNamedOnce(t *testing.T) {
	got := endpointNames([]harm.Subject{{Group: "a", Method: "GET", Route: "/users"}, {Group: "b", Method: "GET", Route: "/users"}})
	if got != "GET /users" {
		t.Errorf("got %q; want GET /users", got)
	}
}

func minuteOf(t time.Time) string { return t.Format("15:04") }
