package silences

import (
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves silences and acknowledgements.
type API struct {
	Silences *Store
	History  feature.History
}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	target := feature.Target{Kind: "silence", Wildcard: "id", Description: "The id of a silence."}
	return feature.Feature{Name: "silences", Run: a.Silences.Run, Attention: a.Silences.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/silences", Role: access.Viewer,
		ID: "listSilences", Tag: "events", Summary: "List silences", Command: "silence",
		Details: "A selection of services keeps the silences that can hold back an alert of one of them.",
		Params:  feature.SelectionParams,
		Handler: feature.List(a.listSilences),
	}, {
		Pattern: "POST /v1/silences", Role: access.Operator, Urgent: true, Scope: feature.AnyGroup,
		ID: "createSilence", Tag: "events", Summary: "Silence alerts and incidents for a time", Command: "silence add MATCHER",
		Handler: feature.CreatedWith(a.createSilence),
	}, {
		Pattern: "GET /v1/silences/preview", Role: access.Viewer,
		ID: "previewSilence", Tag: "events", Summary: "Try a silence on the incidents of the last 30 days", Command: "silence add MATCHER",
		Params:  previewParams,
		Handler: feature.OK(a.previewSilence),
	}, {
		Pattern: "PUT /v1/silences/{id}", Role: access.Operator, Urgent: true, Scope: a.ofSilence, Target: target, Errors: []int{http.StatusConflict},
		ID: "replaceSilence", Tag: "events", Summary: "End a silence, and add another in its place", Command: "silence edit ID",
		Details: "The new silence has another id. If it is refused, the old one stays.",
		Handler: feature.OKWith(a.replaceSilence),
	}, {
		Pattern: "DELETE /v1/silences/{id}", Role: access.Operator, Urgent: true, Scope: a.ofSilence, Target: target,
		ID: "endSilence", Tag: "events", Summary: "End a silence now", Command: "silence end ID",
		Handler: feature.Done(a.endSilence),
	}, {
		Pattern: "POST /v1/incidents/{id}/acknowledgement", Role: access.Operator, Urgent: true, Scope: a.ofIncident, Target: feature.Incident,
		ID: "acknowledgeIncident", Tag: "events", Summary: "Acknowledge an incident", Command: "incidents ack ID",
		Handler: feature.OKWith(a.acknowledgeIncident),
	}, {
		Pattern: "DELETE /v1/incidents/{id}/acknowledgement", Role: access.Operator, Scope: a.ofIncident, Target: feature.Incident,
		ID: "unacknowledgeIncident", Tag: "events", Summary: "Withdraw an acknowledgement", Command: "incidents unack ID",
		Handler: feature.Done(a.unacknowledgeIncident),
	}}}
}

var previewParams = []spec.Param{
	spec.Query("match", &spec.Schema{Type: "array", Items: spec.Text}, "A matcher such as service=shop, with =, !=, =~ or !~."),
	spec.Query("weekday", &spec.Schema{Type: "array", Items: spec.Text}, "A weekday on which the silence repeats, such as sun."),
	spec.Query("from", spec.Text, "The time of day at which each window begins, such as 02:00."),
	spec.Query("until", spec.Text, "The time of day at which each window ends."),
	spec.Query("time_zone", spec.Text, "The zone of those times, such as Europe/Berlin."),
}

func (a API) previewSilence(r *http.Request) (api.SilencePreview, error) {
	q := r.URL.Query()
	var matchers []api.Matcher
	for _, text := range q["match"] {
		m, err := api.ParseMatcher(text)
		if err != nil {
			return api.SilencePreview{}, httpkit.Fail(http.StatusBadRequest, "%v", err)
		}
		matchers = append(matchers, m)
	}
	var repeat *api.SilenceRepeat
	if q.Has("weekday") {
		repeat = &api.SilenceRepeat{Weekdays: q["weekday"], From: q.Get("from"), Until: q.Get("until"), TimeZone: q.Get("time_zone")}
	}
	return a.Silences.Preview(r.Context(), matchers, repeat)
}

// Marked returns a copy of list with what is acknowledged and silenced. s may be nil.
func (s *Store) Marked(list ...api.Incident) []api.Incident {
	list = slices.Clone(list)
	for i := range list {
		if s != nil {
			s.Mark(&list[i])
		}
	}
	return list
}

// confinedTo returns the groups to which one of the matchers confines a silence, if p operates all of them.
func (a API) confinedTo(p access.Principal, matchers []api.Matcher) (groups []binnacle.Group, by string) {
	for _, m := range matchers {
		switch {
		case m.Op != "" && m.Op != "=":
		case m.Name == binnacle.LabelGroup && p.Operates(binnacle.Group(m.Value)):
			return []binnacle.Group{binnacle.Group(m.Value)}, m.Name
		case m.Name == LabelIncidentID:
			if groups := a.Silences.Groups(m.Value); feature.OperatesAll(p, groups) {
				return groups, m.Name
			}
		}
	}
	return nil, ""
}

// ofIncident is the scope of calls that concern all groups of the incident {id}.
func (a API) ofIncident(r *http.Request, p access.Principal) (bool, error) {
	in, err := feature.PathIncident(r, a.History)
	return err == nil && feature.OperatesAll(p, a.Silences.Groups(in.ID)), err
}

// ofSilence is the scope of calls on the silence {id}.
func (a API) ofSilence(r *http.Request, p access.Principal) (bool, error) {
	s, err := a.Silences.Get(r.PathValue("id"))
	groups, _ := a.confinedTo(p, s.Matchers)
	return groups != nil, err
}

func (a API) listSilences(r *http.Request) ([]api.Silence, error) {
	selected := feature.Selected(r).Groups
	isOfOthers := func(s api.Silence) bool {
		one, isStored := a.Silences.stored(s.ID)
		return isStored && selected.Narrows() && !selected.HasAny(a.Silences.reach(&one))
	}
	return slices.DeleteFunc(a.Silences.List(), isOfOthers), nil
}

func (a API) createSilence(r *http.Request, body feature.Body[api.SilenceRequest]) (api.Silence, error) {
	req, err := body.Read()
	if err != nil {
		return api.Silence{}, err
	}
	p := feature.Caller(r.Context())
	if groups, _ := a.confinedTo(p, req.Matchers); p.Role < access.Operator && groups == nil {
		req.Matchers = a.Silences.withGroupOfService(req.Matchers)
	}
	switch groups, by := a.confinedTo(p, req.Matchers); {
	case p.Role >= access.Operator, len(req.Matchers) == 0: // Create refuses the latter
	case groups == nil:
		return api.Silence{}, httpkit.Fail(http.StatusForbidden, "%s operates only some groups: add a matcher group=NAME for one of them", p.Name)
	case by == LabelIncidentID: // the incident may spread to the groups of others
		req.Matchers = append(req.Matchers, matcherOf(groups))
	}
	s, err := a.Silences.Create(r.Context(), req, p.Name)
	if err != nil {
		return api.Silence{}, err
	}
	feature.Changed(r.Context(), "silence "+s.ID, "", silenceText(s))
	feature.Changed(r.Context(), "reason", "", s.Reason)
	return s, nil
}

// replaceSilence adds the new silence first, so that no alert passes between the two.
func (a API) replaceSilence(r *http.Request, body feature.Body[api.SilenceRequest]) (api.Silence, error) {
	old, err := a.Silences.Get(r.PathValue("id"))
	if err != nil {
		return api.Silence{}, err
	}
	if old.State == api.SilenceExpired {
		return api.Silence{}, httpkit.Fail(http.StatusConflict, "silence %s has ended, or somebody has edited it: add a new one", old.ID)
	}
	s, err := a.createSilence(r, body)
	if err != nil {
		return api.Silence{}, err
	}
	return s, a.endSilence(r)
}

func silenceText(s api.Silence) string {
	text := s.Selector() + " from " + s.StartsAt.Format(time.RFC3339) + " to " + s.EndsAt.Format(time.RFC3339)
	if s.Repeat != nil {
		text += ", " + s.Repeat.String()
	}
	return text
}

func (a API) endSilence(r *http.Request) error {
	s, err := a.Silences.Get(r.PathValue("id"))
	if err == nil {
		err = a.Silences.End(r.Context(), s.ID, feature.Caller(r.Context()).Name)
	}
	if err != nil {
		return err
	}
	feature.Changed(r.Context(), "silence "+s.ID, silenceText(s), "")
	return nil
}

func (a API) acknowledgeIncident(r *http.Request, body feature.Body[api.AcknowledgementRequest]) (api.Acknowledgement, error) {
	in, err := feature.PathIncident(r, a.History)
	if err != nil {
		return api.Acknowledgement{}, err
	}
	req, err := body.ReadOptional()
	if err != nil {
		return api.Acknowledgement{}, err
	}
	ack, err := a.Silences.Acknowledge(r.Context(), in, feature.Caller(r.Context()).Name, req.Note)
	if err != nil {
		return api.Acknowledgement{}, err
	}
	feature.Changed(r.Context(), "note", "", ack.Note)
	return ack, nil
}

func (a API) unacknowledgeIncident(r *http.Request) error {
	in, err := feature.PathIncident(r, a.History)
	if err != nil {
		return err
	}
	return a.Silences.Unacknowledge(r.Context(), in, feature.Caller(r.Context()).Name)
}
