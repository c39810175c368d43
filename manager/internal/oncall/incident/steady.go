package incident

import (
	"cmp"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Failures are those that a fixed rule has found.
type Failures struct {
	// Share is their part of the requests to the harmed endpoints.
	Share float64
	// Response is the most frequent of their responses, and Call the failed call behind that, or zero.
	Response, Call tally.Key
	// OfCalls says that calls are counted, because no client has noticed them.
	OfCalls bool
	Advice  string
}

// Describe gives some failures the sentence of an incident. in has their times, groups, endpoints and backends.
func (w *Watcher) Describe(in api.Incident, f Failures) api.Incident {
	n := names{service: w.o.ServiceAt, unnamed: w.o.UnnamedService()}
	var endpoints []subject
	for _, e := range in.Endpoints {
		endpoints = append(endpoints, subject{Group: e.Group, Method: e.Method, Route: e.Route})
	}
	target := n.groupNames(in.Groups)
	if len(endpoints) > 0 {
		target = endpointNames(endpoints) + " in " + target
	}
	lead := finding{cause: cause{Symptom: symptomOf(f.Response, cmp.Or(f.Call, tally.Key{Reason: f.Response.Reason}))}, status: f.Response.Status}
	r := record{Incident: in}
	r.Wording = wording{Subject: quantity(f.Share) + " to " + target, Advice: f.Advice}
	r.Wording.Present, r.Wording.Past = cluster{lead}.verbs(&lead)
	if f.OfCalls {
		r.Wording.Subject = strings.Replace(quantity(f.Share), "requests", "backend calls", 1) + " of " + target
	}
	var backends []binnacle.BackendID
	if f.Response.Backend != "" {
		backends = append(backends, f.Response.Backend)
	}
	r.Cause = lead.describeCause(n.withServices(backends))
	r.summarize()
	return r.Incident
}
