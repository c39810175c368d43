package wording

import (
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Failures are those that a fixed rule has found.
type Failures struct {
	failures.Result
	// OfCalls says that calls are counted, because no client has noticed them.
	OfCalls bool
	Advice  string
}

// DescribeFailures gives some failures the brief and the sentence of an incident. in has their times and groups.
func (n Names) DescribeFailures(in api.Incident, f Failures) api.Incident {
	n = n.In(in.Groups...)
	n.SeveralGroups = true // The alert is of no incident, so nothing else names the service.
	var lead harm.Finding
	var backends []binnacle.BackendID
	if len(f.Reasons) > 0 {
		r := f.Reasons[0]
		lead.Symptom = r.Symptom
		lead.Status = r.Status
		if r.Backend != "" {
			backends = append(backends, r.Backend)
		}
	}
	in.Cause = describeCause(&lead, n.WithServices(backends))
	blamed := api.Incident{Kind: in.Kind, Groups: in.Groups, Backends: backends}
	n.SetBackendNames(&blamed)
	w := Parts{Clause: verbs[api.HarmFailed], Advice: f.Advice}
	n.SetMeasured(&w, &blamed, &f.Result, 0)
	if f.OfCalls {
		w.Subject = strings.Replace(w.Subject, "requests to", "backend calls of", 1)
	}
	in.Summary = brief.Summary(&in, w.Brief(&in, in.Since, time.Time{}))
	counted := in
	counted.Counts = api.HarmCounts{}.Plus(api.HarmCounts{api.HarmFailed: in.Requests})
	in.Brief = w.Brief(&counted, in.Since, time.Time{})
	return in
}
