package wording

import (
	"cmp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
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

// DescribeFailures gives some failures the sentence of an incident. in has their times, groups, endpoints and backends.
func (n Names) DescribeFailures(in api.Incident, f Failures) api.Incident {
	var endpoints []harm.Subject
	for _, e := range in.Endpoints {
		endpoints = append(endpoints, harm.Subject{Group: e.Group, Method: e.Method, Route: e.Route})
	}
	target := n.GroupNames(in.Groups)
	if len(endpoints) > 0 {
		target = endpointNames(endpoints) + " in " + target
	}
	lead := harm.Finding{Cause: harm.Cause{Symptom: harm.SymptomOf(f.Response, cmp.Or(f.Call, tally.Key{Reason: f.Response.Reason}))}, Status: f.Response.Status}
	w := Parts{Subject: quantity(f.Share) + " to " + target, Advice: f.Advice}
	w.Present, w.Past = verbs(harm.Cluster{lead}, &lead)
	if f.OfCalls {
		w.Subject = strings.Replace(quantity(f.Share), "requests", "backend calls", 1) + " of " + target
	}
	var backends []binnacle.BackendID
	if f.Response.Backend != "" {
		backends = append(backends, f.Response.Backend)
	}
	in.Cause = describeCause(&lead, n.WithServices(backends))
	in.Summary = w.Phrases(&in, time.Time{})
	return in
}
