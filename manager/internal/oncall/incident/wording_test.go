package incident

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func TestDescribe(t *testing.T) {
	failing := func(group binnacle.Group, route string, share float64, s symptom, backends []binnacle.BackendID, node binnacle.NodeID) finding {
		e := subject{Group: group, Method: "GET", Route: route}
		f := finding{cause: cause{Place: e.and(subject{Node: node}), Symptom: s, Critical: share > 0.5}, share: share, status: s.Status}
		f.endpoints = []hit{{e, ratio{100, 100 * share}}}
		for _, b := range backends {
			f.backends = append(f.backends, hit{subject: subject{Backend: b}})
		}
		return f
	}
	denied := symptom{Class: rejected, Reason: reason.Denied, Status: 403, Derived: true}
	billing := []binnacle.BackendID{"billing:80"}
	const since = "since=2030-01-01T10%3A20%3A00Z"
	for _, tt := range []struct {
		findings             []finding
		want, link, examples string
		severity             api.Severity
	}{
		{
			[]finding{failing("eu", "/a/{id}", 0.07, symptom{Class: failed, Reason: reason.BackendStatus, Status: 503}, billing, "gw-2")},
			"About 7 % of requests to GET /a/{id} in group eu have failed since 10:20, only on gw-2: status 503 from backend billing:80.",
			"/endpoint?group=eu&method=GET&route=%2Fa%2F%7Bid%7D", "/requests?group=eu&method=GET&reason=backend_status&route=%2Fa%2F%7Bid%7D&" + since, api.Warning,
		},
		{
			[]finding{
				failing("eu", "/a", 1, symptom{Class: failed, Reason: reason.BreakerOpen, Status: 500, Call: reason.TLS}, billing, ""),
				failing("us", "/b", 0.95, symptom{Class: incomplete, Reason: reason.Incomplete, Status: 200}, billing, ""),
			},
			"Nearly all requests to GET /a and GET /b in group eu and group us have failed since 10:20: TLS handshake failed (backend billing:80), circuit breaker open.",
			"/backends/billing:80", "/requests?backend=billing%3A80&reason=breaker_open&" + since, api.Critical,
		},
		{
			[]finding{failing("", "/a", 0.3, denied, nil, ""), failing("", "/b", 0.3, denied, nil, "")},
			"About 30 % of requests to GET /a and GET /b in unmanaged gateways have been rejected since 10:20: status 403; the gateway does not report the reason.",
			"/endpoints", "/requests?" + since + "&status=403", api.Warning,
		},
	} {
		in, w, _ := describe(tt.findings, names{node: func(id binnacle.NodeID) string { return string(id) }, severalGroups: true}, "")
		in.Since = time.Date(2030, 1, 1, 10, 20, 0, 0, time.UTC)
		setLinks(&in, &tt.findings[0])
		in.Summary = w.phrases(&in, time.Time{})
		if got := in.Sentence(clock); got != tt.want || in.Link != tt.link || in.Examples != tt.examples || in.Severity != tt.severity {
			t.Errorf("got:\n%s %s %s %s\nwant:\n%s %s %s %s", in.Severity, got, in.Link, in.Examples, tt.severity, tt.want, tt.link, tt.examples)
		}
	}
}

func TestChangeBefore(t *testing.T) {
	seen := time.Date(2030, 1, 1, 10, 20, 0, 0, time.UTC)
	ago := func(minutes int) time.Time { return seen.Add(-time.Duration(minutes) * time.Minute) }
	one := []binnacle.NodeID{"n-1"}
	joined := []api.Event{{Kind: events.NodeJoined, Group: "eu", Node: "n-1", NodeName: "gw-1", Time: ago(2)}}
	const none = " No rollout in the last hour."
	for _, tt := range []struct {
		name    string
		rollout api.Rollout
		nodes   []binnacle.NodeID
		want    string
	}{
		{"recent", api.Rollout{Group: "eu", To: 7, Started: ago(9), Confirmed: one}, nil, " Revision 7 was rolled out at 10:11."},
		{"too old", api.Rollout{Group: "eu", Started: ago(61), Confirmed: one}, nil, none},
		{"after the incident began", api.Rollout{Group: "eu", Started: ago(-1), Confirmed: one}, nil, none},
		{"another group", api.Rollout{Group: "us", Started: ago(1), Confirmed: one}, nil, none},
		{"reached no node", api.Rollout{Group: "eu", Started: ago(1)}, nil, none},
		{"a late step", api.Rollout{Group: "eu", To: 7, Started: ago(90), Confirmed: one, Steps: []api.RolloutStep{{Started: ago(1), Added: one}}}, nil, " Revision 7 was rolled out at 10:19."},
		{"taken back", api.Rollout{Group: "eu", To: 7, Started: ago(9), Ended: ago(5), Returned: one}, nil, " Revision 7 was rolled back at 10:15."},
		{"taken back from all", api.Rollout{Group: "eu", To: 7, Strategy: "all", State: api.RolloutFailed, Started: ago(9), Ended: ago(5), Confirmed: one}, nil, " Revision 7 was rolled back at 10:15."},
		{"a restart", api.Rollout{Group: "eu", Strategy: "restart", Started: ago(3), Confirmed: one}, nil, " Group eu was restarted at 10:17."},
		{"the failing node is new", api.Rollout{Group: "eu", Started: ago(9), Confirmed: one}, one, " Node gw-1 joined at 10:18."},
	} {
		in := api.Incident{Kind: api.IncidentFailing, Groups: []binnacle.Group{"eu"}, Nodes: tt.nodes}
		in.Change = changeBefore(&in, beginning{seen: seen}, []api.Rollout{tt.rollout}, joined, func(*api.Rollout) bool { return false }).phrases
		if got := in.Sentence(clock); got != tt.want {
			t.Errorf("%s: got %q; want %q", tt.name, got, tt.want)
		}
	}
}

func TestIncidentWithinOneMinute(t *testing.T) {
	since := time.Date(2030, 1, 1, 10, 20, 5, 0, time.UTC)
	in := api.Incident{Since: since, Until: since.Add(30 * time.Second), Cause: "a timeout"}
	in.Summary = wording{Subject: "GET /a", Past: "failed"}.phrases(&in, time.Time{})
	if got, want := in.Sentence(clock), "GET /a failed at 10:20: a timeout."; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestLossThatDeepens(t *testing.T) {
	scene(t, "the sentence does not deny the requests that arrived", func(f *fleet) {
		r := f.route("/orders", 50)
		f.run(30 * time.Minute)
		r.rate = 20
		f.run(2 * time.Minute)
		r.rate = 0
		f.run(2 * time.Minute)
		in := f.only(1)
		f.want(in.Sentence(clock), "First some and then almost all")
	})
}

func TestEndpointOfTwoGroupsIsNamedOnce(t *testing.T) {
	got := endpointNames([]subject{{Group: "a", Method: "GET", Route: "/users"}, {Group: "b", Method: "GET", Route: "/users"}})
	if got != "GET /users" {
		t.Errorf("got %q; want GET /users", got)
	}
}
