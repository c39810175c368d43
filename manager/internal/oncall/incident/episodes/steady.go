package episodes

import (
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file makes incidents of the steady failures that fixed rules find. They claim no requests, because the rule of
// a group and that of its backend find the same ones. The history does not keep them.

// A Rule names what the alert of a fixed rule is about: a group, or a backend in it.
type Rule struct {
	Group   binnacle.Group
	Backend binnacle.BackendID
	// IsOfAnyGroup says that the alert has no group. Its finding is of the group with the most failures.
	IsOfAnyGroup bool
}

// A SteadyFinding has the failures behind the alert of a fixed rule.
type SteadyFinding struct {
	// Failures are the last that were measured. They are a backend's usual 4xx if they have an advice.
	wording.Failures
	Group     binnacle.Group
	Endpoints []api.IncidentEndpoint
	// Found is when they were located, or zero if there is nothing to tell. Measured is the time of the last look.
	Found, Measured time.Time
	// Alerted is when the alert began, and Fired when it last fired.
	Alerted, Fired time.Time
	// MissingSince is set once usual 4xx have stopped.
	MissingSince time.Time
}

// A Steady is the incident of a SteadyFinding. It has no sentence if nothing was left of its failures.
type Steady struct {
	api.Incident
	// Closed is when it was found to have ended.
	Closed time.Time
	found  time.Time
}

// Lasts reports whether there is something to tell that has not ended.
func (s Steady) Lasts() bool { return len(s.Summary) > 0 && s.Until.IsZero() }

func (m *maker) followSteady() {
	before := m.Steady
	m.Steady = map[Rule]Steady{}
	for rule, f := range m.SteadyFindings {
		s := before[rule]
		if !s.found.Equal(f.Found) {
			s = beginSteady(rule, &f)
		}
		if !f.Found.IsZero() && s.Until.IsZero() {
			m.measureSteady(&s, &f)
		}
		m.Steady[rule] = s
	}
}

func beginSteady(rule Rule, f *SteadyFinding) Steady {
	s := Steady{found: f.Found}
	if f.Harmed == 0 {
		s.Until, s.Closed = f.Found, f.Found
		return s
	}
	s.Kind = api.IncidentFailing
	s.Groups = []binnacle.Group{f.Group}
	s.Endpoints, s.EndpointCount = f.Endpoints, len(f.Endpoints)
	s.Link = "/endpoints"
	if rule.Backend != "" {
		s.Link = "/backends/" + url.PathEscape(string(rule.Backend))
	}
	s.Severity, s.Since = api.Critical, f.Since.UTC()
	if f.Advice != "" {
		s.Severity, s.Since = api.Warning, f.Alerted
	}
	return s
}

// measureSteady sets the count, the end and the sentence of an incident that has lasted so far.
func (m *maker) measureSteady(s *Steady, f *SteadyFinding) {
	// It ends without proof of a recovery when its rule has not fired for silentFor.
	const silentFor, idleAfter = 15 * time.Minute, 5 * time.Minute

	isSilent := f.Measured.Sub(timerange.Later(f.Fired, f.Found)) > silentFor
	switch {
	case f.Advice != "":
		s.Until = f.MissingSince.UTC()
	case f.HasEnded(), isSilent && f.MayHaveEnded():
		s.Until = f.Until.UTC()
	case isSilent && f.Measured.Sub(f.Until) > idleAfter:
		s.Until, s.Ending = f.Until.UTC(), harm.EndingTooFew
	case isSilent:
		s.Until, s.Ending = f.Until.UTC(), harm.EndingBelow
	}
	if !s.Until.IsZero() {
		s.Closed = f.Measured
	}
	if f.Advice == "" && !f.OfCalls {
		s.Requests = uint64(f.Harmed + harm.HalfRequest)
	}
	s.Incident = m.Names.DescribeFailures(s.Incident, f.Failures)
}
