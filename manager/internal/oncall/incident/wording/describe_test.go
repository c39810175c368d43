package wording

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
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
			"About 7 % of requests to GET /a/{id} in group eu have failed since 10:20, only on gw-2: status 503 from backend billing:80.",
			"/endpoint?group=eu&method=GET&route=%2Fa%2F%7Bid%7D", "/requests?group=eu&method=GET&reason=backend_status&route=%2Fa%2F%7Bid%7D&" + since, api.Warning,
		},
		{
			[]harm.Finding{
				failing("eu", "/a", 1, harm.Symptom{Class: harm.Failed, Reason: reason.BreakerOpen, Status: 500, Call: reason.TLS}, billing, ""),
				failing("eu", "/b", 0.95, harm.Symptom{Class: harm.Incomplete, Reason: reason.Incomplete, Status: 200}, billing, ""),
			},
			"All requests to GET /a in group eu have failed since 10:20: TLS handshake failed (backend billing:80), circuit breaker open. Requests to GET /b have been incomplete.",
			"/backends/billing:80", "/requests?backend=billing%3A80&group=eu&reason=breaker_open&" + since, api.Critical,
		},
		{
			[]harm.Finding{failing("", "/a", 0.3, denied, nil, ""), failing("", "/b", 0.3, denied, nil, "")},
			"About 30 % of requests to GET /a and GET /b in unmanaged gateways have been rejected since 10:20: status 403; the gateway does not report the reason.",
			"/endpoints", "/requests?" + since + "&status=403", api.Warning,
		},
	} {
		in, w, _ := Describe(tt.findings, Names{SeveralGroups: true}, "")
		in.Since = time.Date(2030, 1, 1, 10, 20, 0, 0, time.UTC)
		SetLinks(&in, &tt.findings[0], false)
		in.Summary = w.Phrases(&in, time.Time{})
		if got := in.Sentence(minuteOf); got != tt.want || in.Link != tt.link || in.Examples != tt.examples || in.Severity != tt.severity {
			t.Errorf("got:\n%s %s %s %s\nwant:\n%s %s %s %s", in.Severity, got, in.Link, in.Examples, tt.severity, tt.want, tt.link, tt.examples)
		}
	}
}

func TestIncidentWithinOneMinute(t *testing.T) {
	since := time.Date(2030, 1, 1, 10, 20, 5, 0, time.UTC)
	in := api.Incident{Since: since, Until: since.Add(30 * time.Second), Cause: "a timeout"}
	in.Summary = Parts{Subject: "GET /a", Past: "failed"}.Phrases(&in, time.Time{})
	if got, want := in.Sentence(minuteOf), "GET /a failed at 10:20: a timeout."; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestEndpointOfTwoGroupsIsNamedOnce(t *testing.T) {
	got := endpointNames([]harm.Subject{{Group: "a", Method: "GET", Route: "/users"}, {Group: "b", Method: "GET", Route: "/users"}})
	if got != "GET /users" {
		t.Errorf("got %q; want GET /users", got)
	}
}

func minuteOf(t time.Time) string { return t.Format("15:04") }
