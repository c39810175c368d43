package telemetry

import (
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// Objectives are those to which the requests of an endpoint count.
type Objectives []*usage.Endpoint

// NewObjective adds the objective of an endpoint, or that of the service if template is empty.
func (s *Scope) NewObjective(method, template string, o usage.Objective) Objectives {
	one := Objectives{{Method: method, Route: s.mask.Route(template), Revision: s.o.Revision, Objective: o}}
	s.objectives = append(s.objectives, one...)
	if template == "" {
		s.ofService = one
	}
	return one
}

// DeclareObjectives makes the objectives of s those that the node reports. It also opens the
// sequences of reports that s needs.
func (s *Scope) DeclareObjectives() {
	if s.t.verdicts == nil {
		return
	}
	s.t.verdicts.Declare(s.objectives)
	if len(s.objectives) > 0 {
		s.t.openCounter(s.t.verdicts)
	}
	if s.hasConsumers {
		s.t.openCounter(s.t.usage)
	}
}

// Enter says that the request answered through w counts to o.
func (o Objectives) Enter(w http.ResponseWriter) {
	if rec := recorderOf(w); rec != nil {
		rec.objectives = o
	}
}

// countVerdicts counts a finished request to its objectives. One that reached no endpoint counts
// to that of the service if it has failed, as it does at an overloaded node.
func (s *Scope) countVerdicts(rec *recorder, status int, took time.Duration, end time.Time) {
	objectives, matched := rec.objectives, rec.route != s.unmatched
	if !matched {
		objectives = s.ofService
	}
	for _, o := range objectives {
		if v := o.Objective.Verdict(status, rec.failure.Reason, took); v == usage.Failed || matched && v != usage.Uncounted {
			s.t.verdicts.Add(usage.Request{Consumer: rec.consumer, Endpoint: o, Status: v, End: end, Took: -1})
		}
	}
}
