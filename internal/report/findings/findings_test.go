package findings

import (
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

type endpoints = []api.PreviewEndpoint

func judged(list endpoints, nodeStates ...string) *api.Preview {
	p := &api.Preview{Samples: 10, PreviewFindings: Merge(api.PreviewFindings{Endpoints: list})}
	for _, state := range nodeStates {
		p.Nodes = append(p.Nodes, api.PreviewNode{State: state})
	}
	Judge(p)
	return p
}

func TestVerdictAndWaiting(t *testing.T) {
	busy, idle := api.PreviewEndpoint{Endpoint: "GET /busy", Compared: 10}, api.PreviewEndpoint{Endpoint: "GET /idle", Change: api.PreviewChanged}
	with := func(e api.PreviewEndpoint, change string) api.PreviewEndpoint { e.Change = change; return e }
	example := func(change, outcome string) api.PreviewEndpoint {
		return api.PreviewEndpoint{Endpoint: "GET /e", Change: change, Examples: []api.ExampleResult{{Name: "#1", Outcome: outcome}}}
	}
	const sampling = api.PreviewNodeSampling
	for name, c := range map[string]struct {
		p       *api.Preview
		verdict api.PreviewVerdict
		waiting string
	}{
		"no node":                     {judged(nil), api.PreviewInconclusive, ""},
		"only health checks":          {judged(endpoints{{Endpoint: api.PreviewOtherRequests, Compared: 99}}, sampling), api.PreviewInconclusive, "requests to any endpoint (0 of 10)"},
		"change untried":              {judged(endpoints{busy, idle}, sampling), api.PreviewInconclusive, "requests to GET /idle (0 of 10)"},
		"one of two tried":            {judged(endpoints{with(busy, api.PreviewChanged), idle}, sampling), api.PreviewPartial, "requests to GET /idle (0 of 10)"},
		"added":                       {judged(endpoints{busy, with(idle, api.PreviewAdded)}, sampling), api.PreviewPartial, ""},
		"removed and unused":          {judged(endpoints{busy, with(idle, api.PreviewRemoved)}, sampling), api.PreviewPartial, "requests to GET /idle (0 of 10)"},
		"a repair fails":              {judged(endpoints{{Endpoint: "GET /a", Change: api.PreviewChanged, Compared: 10, Failed: 10}}, sampling), api.PreviewInconclusive, ""},
		"an example passes":           {judged(endpoints{example(api.PreviewAdded, api.ExamplePassed)}, api.PreviewNodeDone), api.PreviewCompatible, ""},
		"an example fails":            {judged(endpoints{busy, example("", api.ExampleFailed)}, sampling), api.PreviewBreaking, ""},
		"an example is untested":      {judged(endpoints{busy, example(api.PreviewAdded, api.ExampleUntested)}, sampling), api.PreviewPartial, ""},
		"only an example of a change": {judged(endpoints{example(api.PreviewChanged, api.ExamplePassed)}, api.PreviewNodeDone), api.PreviewPartial, ""},
		"a node is late":              {judged(endpoints{busy}, sampling, api.PreviewNodeStarting), api.PreviewIdentical, "1 node to start the candidate"},
		"a node refuses":              {judged(endpoints{busy, idle}, sampling, api.PreviewNodeFailed), api.PreviewBreaking, ""},
	} {
		if waiting := Waiting(c.p); c.p.Verdict != c.verdict || waiting != c.waiting {
			t.Errorf("%s: got %s, waiting for %q; want %s, %q", name, c.p.Verdict, waiting, c.verdict, c.waiting)
		}
	}
}

func TestSentences(t *testing.T) {
	orders := api.PreviewEndpoint{Endpoint: "GET /orders", Compared: 25, Differences: []api.PreviewDifference{{Kind: api.DiffFieldLost, Name: "customer.email", Count: 25, Breaking: true}}}
	p := judged(endpoints{{Endpoint: "GET /a", Compared: 1}, {Endpoint: "GET /b", Compared: 1}, {Endpoint: "GET /c", Change: api.PreviewChanged}, orders, orders}, api.PreviewNodeDone)
	if got, want := p.Endpoints[0].Differences[0].Text, "50 of 50 responses lose `customer.email`"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
	if notes := p.Endpoints[1].Notes; len(notes) != 1 || notes[0] != "changed, and had no traffic" {
		t.Errorf("got the notes %q for an untested change", notes)
	}
	if want := "1 endpoint has breaking differences, 2 are identical, and 1 had no traffic."; p.Summary != want {
		t.Errorf("got %q; want %q", p.Summary, want)
	}
}

func TestDescribe(t *testing.T) {
	for want, d := range map[string]api.PreviewDifference{
		"2 of 3 responses change their top-level type, such as from a list to an object": {Kind: api.DiffFieldType, Name: "."},
		"200 becomes 500 (a backend responded with status 404) in 2 of 3 responses":      {Kind: api.DiffStatus, From: 200, To: 500, Reason: "backend_status", Detail: "status 404"},
	} {
		d.Count = 2
		if describe(d, 3) != want {
			t.Errorf("got %q; want %q", describe(d, 3), want)
		}
	}
}

func TestMergeOfMovedCalls(t *testing.T) {
	f := func(harmless, breaking api.PreviewDifference, want api.PreviewVerdict) {
		t.Helper()
		harmless.Kind, breaking.Kind, breaking.Breaking = api.DiffCallHost, api.DiffCallHost, true
		e := api.PreviewEndpoint{Endpoint: "GET /a", Compared: 2, Differences: []api.PreviewDifference{harmless, breaking}}
		if got := judged(endpoints{e}, api.PreviewNodeDone).Verdict; got != want {
			t.Errorf("%+v and %+v: got %s; want %s", harmless, breaking, got, want)
		}
	}
	unsent := api.PreviewDifference{Unsent: true}
	f(unsent, unsent, api.PreviewCompatible) // one node has proven the host
	f(api.PreviewDifference{Unsent: true, From: 409}, unsent, api.PreviewBreaking)
	f(api.PreviewDifference{}, api.PreviewDifference{}, api.PreviewBreaking) // only some responses have other data
}

func TestMergeKeepsWhatIsBreaking(t *testing.T) {
	var list endpoints
	for i := range 2 * maxEndpoints {
		e := api.PreviewEndpoint{Endpoint: fmt.Sprint("GET /", i), Compared: 1}
		for j := range 30 {
			e.Differences = append(e.Differences, api.PreviewDifference{Name: fmt.Sprint(j), Count: 1, Breaking: j == 29 && i >= maxEndpoints})
		}
		list = append(list, e)
	}
	p, differences := judged(list), 0
	for _, e := range p.Endpoints {
		differences += len(e.Differences)
		if e.Outcome != api.OutcomeBreaking {
			t.Fatalf("%s is %s, and has displaced a breaking endpoint", e.Endpoint, e.Outcome)
		}
	}
	if p.Omitted != maxEndpoints || differences > maxDifferences+maxEndpoints {
		t.Errorf("got %d omitted endpoints and %d differences", p.Omitted, differences)
	}
}
