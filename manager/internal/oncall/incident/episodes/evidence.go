package episodes

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// This file asks for what the counts do not know: the change before an episode, and what its traced requests show.

// A Lookup asks for the change before the beginning of some harm.
type Lookup struct {
	api.Incident
	harm.Beginning
}

// Lookups returns those of the episodes whose start is not that of their findings, by their IDs.
func (s *State) Lookups() map[int]Lookup {
	all := map[int]Lookup{}
	for _, e := range s.all {
		if !e.lookUp.Since.IsZero() {
			all[e.id] = Lookup{e.Incident, e.lookUp}
		}
	}
	return all
}

// A CauseSearch asks why some requests have failed. The counts of a stock KrakenD say that calls got no response, or
// nothing at all, and its spans have the errors.
type CauseSearch struct {
	// Query selects the requests at each of the endpoints, and Backends has those to blame if they are known.
	Query     api.RequestQuery
	Endpoints []api.IncidentEndpoint
	Backends  []binnacle.BackendID
	Symptom   harm.Symptom
}

// A TracedCause is what most traced requests with a symptom have in common.
type TracedCause struct {
	Symptom harm.Symptom
	Reason  reason.Reason // empty if there is none
	Backend binnacle.BackendID
	// Addresses has up to two at which the calls have failed. Two are enough to show that no one port is to blame.
	Addresses [2]binnacle.BackendID
	// Status is that of the backend's response, or 0.
	Status int

	// earlier is another cause that most of them have had before, as text, or "".
	earlier string
}

// CauseSearches returns those of the episodes that last, by their IDs.
func (s *State) CauseSearches() map[int]CauseSearch {
	all := map[int]CauseSearch{}
	for _, e := range s.lasting() {
		findings := e.leadByReason()
		lead := findings.Lead()
		search := CauseSearch{Query: api.RequestQuery{Since: e.Since}, Backends: blamedBy(lead), Symptom: lead.Symptom}
		// Before KrakenD 2.9, the counts do not name the backend, also of a 4xx.
		lacksBackend := len(search.Backends) == 0 && lead.Symptom.Reason == reason.BackendStatus
		if !lead.Symptom.Derived || !(lead.Symptom.OfCall() || lacksBackend) || len(e.Endpoints) == 0 {
			continue
		}
		search.Endpoints = e.Endpoints[:1]
		if len(search.Backends) == 0 { // The endpoints then need not have the same cause.
			search.Endpoints = e.Endpoints[:min(len(e.Endpoints), harm.MaxNamed)]
		}
		if lead.Symptom.Reason == reason.Incomplete {
			search.Query.Reason = string(reason.Incomplete)
		} else {
			search.Query.Status = strconv.Itoa(cmp.Or(lead.Status, http.StatusInternalServerError))
		}
		all[e.id] = search
	}
	return all
}

// takeTracedCause replaces the cause of a description, if spans know more than the counts.
func (m *maker) takeTracedCause(e *episode, lead *harm.Finding, names wording.Names, got *history.Record) {
	// A cause that is known keeps its words, so that the sentence does not change with each search.
	if found := m.Causes[e.id]; found.Reason != "" && (found.Reason != e.traced.Reason || found.Symptom != e.traced.Symptom) {
		if found.Symptom == e.traced.Symptom {
			found.earlier = causeOf(names, harm.Symptom{Reason: e.traced.Reason, Status: e.traced.Status}, []binnacle.BackendID{e.traced.Backend})
		}
		e.traced = found
	}
	s, t := lead.Symptom, e.traced
	counted := cmp.Or(s.Call, s.Reason)
	addsBackend := len(got.Backends) == 0 && t.Backend != ""
	if t.Reason == "" || t.Symptom != s || (t.Reason == counted && !addsBackend) {
		return
	}
	if addsBackend {
		got.Backends = []binnacle.BackendID{t.Backend}
		names.SetBackendNames(&got.Incident)
	}
	traced := harm.Symptom{Reason: t.Reason, Status: t.Status}
	if t.Reason == reason.BreakerOpen && counted != reason.Unknown && counted != reason.Incomplete {
		traced.Call = counted
		traced.Status = s.Status
	}
	got.Wording.Traced = t.Reason
	got.Cause = causeOf(names, traced, got.Backends)
	if wording.IsConverted(traced, lead.Status) {
		got.Cause += ", passed to clients as " + strconv.Itoa(lead.Status)
	}
	// A search reads only the newest requests, but the sentence is about all since the start.
	if !strings.Contains(got.Cause, t.earlier) {
		got.Cause += "; earlier also " + t.earlier
	}
}

func causeOf(names wording.Names, s harm.Symptom, backends []binnacle.BackendID) string {
	backends = slices.DeleteFunc(slices.Clone(backends), func(b binnacle.BackendID) bool { return b == "" })
	return wording.FailureCause(s, names.WithServices(backends))
}

// Searches returns those for the requests of an incident.
func (in *Incident) Searches() (searches []api.RequestQuery) {
	for _, e := range in.episodes {
		for _, harmed := range e.searches {
			for _, at := range e.Endpoints {
				q := harmed.InGroup(at.Group)
				q.Method = at.Method
				q.Route = at.Route
				q.Since = e.Since
				q.Until = e.Until
				searches = append(searches, q)
			}
		}
	}
	return searches
}

// noteSearch remembers how to find the requests of a finding at an endpoint, if spans can show them.
func (e *episode) noteSearch(f *harm.Finding) {
	// slowPrecision keeps the searches of a slow episode few.
	const maxSearches, slowPrecision = 4, 50 * time.Millisecond

	var q api.RequestQuery
	switch {
	case f.Symptom.Class == harm.Slow:
		q.MinDuration = f.SlowFrom().Truncate(slowPrecision)
	case f.Symptom.Class == harm.Incomplete:
		q.Reason = string(f.Symptom.Reason)
	case f.Rate == 0 && !f.Symptom.IsServed() && f.Status != 0:
		q.Status = strconv.Itoa(f.Status)
	}
	isKnown := slices.ContainsFunc(e.searches, func(known api.RequestQuery) bool {
		return known == q || (known.MinDuration != 0 && q.MinDuration != 0)
	})
	if q != (api.RequestQuery{}) && !isKnown && len(e.searches) < maxSearches {
		e.searches = append(slices.Clip(e.searches), q)
	}
}
