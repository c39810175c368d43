package history

import (
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// recentRange is what a check of the programs covers while its incident lasts.
	recentRange = "5m"
	// maxCheckedEndpoints bounds the endpoints that a check names. That of a wider incident covers its services.
	maxCheckedEndpoints = 8
)

// programCheck returns the way to the client programs at the endpoints of a record, or nil. It selects all
// their requests, because the served ones show a recovery.
func (r *Record) programCheck() *api.ProgramCheck {
	if r.Kind != api.IncidentFailing && r.Kind != api.IncidentSlow || r.Examples == "" {
		return nil
	}
	check := api.ProgramCheck{Question: "Are all client programs well again?", Command: "binnacle requests --by version"}
	query := url.Values{"show": {"programs"}}
	add := func(name, value string) {
		query.Add(name, value)
		check.Command += " --" + name + " " + words.Argument(value)
	}
	if r.Program != "" {
		check.Question = "Is " + r.Program + " well again?"
		add("program", r.Program)
	}
	for _, g := range r.Groups {
		add(filter.Group, filter.GroupText(g))
	}
	for _, e := range r.checkedEndpoints() {
		add(filter.Route, filter.Endpoint{Method: e.Method, Route: e.Route}.String())
	}
	if r.Until.IsZero() {
		add("since", recentRange)
	} else {
		add("since", r.Until.Add(time.Second-1).UTC().Format(time.RFC3339))
	}
	check.Link = "/requests?" + query.Encode()
	return &check
}

// checkedEndpoints returns the endpoints of a record, or nil if no short list selects all its requests.
func (r *Record) checkedEndpoints() []api.IncidentEndpoint {
	lacksRoute := func(e api.IncidentEndpoint) bool { return e.Route == "" }
	isUnrouted := r.Reason == string(reason.NoRoute) || slices.ContainsFunc(r.Endpoints, lacksRoute)
	if isUnrouted || r.EndpointCount > maxCheckedEndpoints {
		return nil
	}
	return r.Endpoints
}
