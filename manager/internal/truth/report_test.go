package truth

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file holds what a team would hand on after a scene against its log.

// A report has all views of the time in outage.
type report struct {
	availability []api.Availability
	objectives   []api.Objective
	months       []api.PeriodBudget
	weekly       string
	// incidents is the list, and pages has each of them by its id.
	incidents []api.Incident
	pages     map[string]api.Incident
}

// put sets an objective as an operator, and returns the response.
func (m *manager) put(s api.ObjectiveSetting) string {
	body, err := json.Marshal(s)
	check(m.t, err)
	call := &feature.Call{Caller: access.Principal{Name: "ann", Role: access.Operator}, Searches: make(chan struct{}, 1)}
	request := httptest.NewRequestWithContext(feature.WithCall(m.t.Context(), call), http.MethodPut, "/v1/objectives", strings.NewReader(string(body)))
	response := httptest.NewRecorder()
	m.routes.ServeHTTP(response, request)
	return response.Body.String()
}

// readReport sets its objective only now, so that no burn changes the messages of a scene.
func (m *manager) readReport() report {
	m.put(api.ObjectiveSetting{Target: 50})
	incidents := get[api.List[api.Incident]](m, "/v1/incidents").Items
	pages := map[string]api.Incident{}
	for _, in := range incidents {
		page, err := m.incidents.Detail(m.t.Context(), in.ID)
		check(m.t, err)
		pages[in.ID] = page.Incident
	}
	return report{
		incidents:    incidents,
		pages:        pages,
		availability: get[api.List[api.Availability]](m, "/v1/availability").Items,
		objectives:   get[api.List[api.Objective]](m, "/v1/objectives").Items,
		months:       get[api.List[api.PeriodBudget]](m, "/v1/objectives/period").Items,
		weekly:       strings.Join(get[api.WeeklyMessage](m, "/v1/weekly-message").Lines, " "),
	}
}

// hasPaged reports whether a critical message has told of a harm.
func (r *reading) hasPaged(h harm) bool {
	return slices.ContainsFunc(r.lines, func(l line) bool {
		return l.topic() == h.topic && l.state == "CRITICAL" && l.at.After(h.since) && l.at.Before(h.until.Add(h.within+r.downtime))
	})
}

// checkReport wants each outage that has paged in all views, with its time right within two exports.
func (r *reading) checkReport() {
	if len(r.report.availability) != 1 || len(r.report.objectives) != 1 || len(r.report.months) != 1 {
		r.fail("the report has other than one service and one objective: %+v", r.report)
		return
	}
	a := r.report.availability[0]
	// Harm that has not paged may still be a part of an outage.
	var paged, possible []timerange.Span
	for _, h := range r.harms {
		if h.topic != ofRequests && h.topic != ofSilence {
			continue
		}
		span := timerange.Span{Since: h.since, Until: h.until}
		if r.hasPaged(h) && !h.critical.IsZero() {
			paged = append(paged, span)
		}
		possible = append(possible, span)
	}
	twoExports := 2*r.period + r.clockStep.Abs() // The gateways' clocks have not stepped with the manager's.
	least := timerange.Union(paged...).Length() - time.Duration(len(paged))*twoExports
	most := timerange.Union(possible...).Length() + time.Duration(len(possible))*twoExports
	got := time.Duration(a.Outage.Seconds) * sec
	if got < least || got > most || (paged != nil && (got == 0 || len(a.Worst) == 0)) {
		r.fail("the availability has an outage of %v in %d incidents; want %v to %v", got, len(a.Worst), max(least, 0), most)
	}
	if r.silence == 0 && (a.Outage.Planned != 0 || a.PlannedFailed != 0) {
		r.fail("the availability has planned harm without a silence: %+v", a)
	}
	if o, month := r.report.objectives[0].Outage, r.report.months[0].Outage; o != *a.Outage || month != *a.Outage {
		r.fail("the objective has an outage of %v, and its month one of %v; want %v", o, month, a.Outage)
	}
	if got == 0 {
		return
	}
	wanted := []string{"In outage for " + a.Outage.String(), "beside " + a.Outage.String()}
	if r.silence == 0 { // Planned harm is not the week's worst.
		wanted = append(wanted, a.Worst[0].Title)
	}
	for _, want := range wanted {
		if !strings.Contains(r.report.weekly, want) {
			r.fail("the weekly message lacks %q: %s", want, r.report.weekly)
		}
	}
}
