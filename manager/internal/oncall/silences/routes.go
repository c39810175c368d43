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

var silenceTarget = feature.Target{Kind: "silence", Wildcard: "id", Description: "The id of a silence."}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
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
		Pattern: "PUT /v1/silences/{id}", Role: access.Operator, Urgent: true, Scope: a.ofSilence, Target: silenceTarget, Errors: []int{http.StatusConflict}, Versioned: true,
		ID: "replaceSilence", Tag: "events", Summary: "Change a silence", Command: "silence edit ID",
		Details: "It keeps its id, and all that the request leaves out. Only a request with matchers, a reason and an end ends its repetition. " +
			"What an edit adds excuses no harm that began before it.",
		Handler: feature.OKWith(a.replaceSilence),
	}, {
		Pattern: "DELETE /v1/silences/{id}", Role: access.Operator, Urgent: true, Scope: a.ofSilence, Target: silenceTarget,
		ID: "endSilence", Tag: "events", Summary: "End a silence now", Command: "silence end ID",
		Handler: feature.Done(a.endSilence),
	}, {
		Pattern: "POST /v1/incidents/{id}/acknowledgement", Role: access.Operator, Urgent: true, Scope: a.ofIncident, Target: feature.Incident, Versioned: true,
		ID: "acknowledgeIncident", Tag: "events", Summary: "Acknowledge an incident", Command: "incidents ack ID",
		Handler: feature.OKWith(a.acknowledgeIncident),
	}, {
		Pattern: "DELETE /v1/incidents/{id}/acknowledgement", Role: access.Operator, Scope: a.ofIncident, Target: feature.Incident, Versioned: true,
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
	return a.isOwn(p, s), err
}

func (a API) isOwn(p access.Principal, s api.Silence) bool {
	groups, _ := a.confinedTo(p, s.Matchers)
	return groups != nil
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
	if req.Matchers, err = a.withinRights(p, req.Matchers); err != nil {
		return api.Silence{}, err
	}
	s, err := a.Silences.Create(r.Context(), req, p.Name)
	if err != nil {
		return api.Silence{}, err
	}
	feature.Changed(r.Context(), "silence "+s.ID, "", silenceText(s))
	feature.Changed(r.Context(), "reason", "", s.Reason)
	return s, nil
}

// withinRights confines the matchers of an operator of some groups to those, or refuses them.
func (a API) withinRights(p access.Principal, matchers []api.Matcher) ([]api.Matcher, error) {
	if p.Role >= access.Operator || len(matchers) == 0 { // The store refuses the latter.
		return matchers, nil
	}
	if groups, _ := a.confinedTo(p, matchers); groups == nil {
		matchers = a.Silences.withGroupOfService(matchers)
	}
	switch groups, by := a.confinedTo(p, matchers); {
	case groups == nil:
		return nil, httpkit.Fail(http.StatusForbidden, "%s operates only some groups: add a matcher group=NAME for one of them", p.Name)
	case by == LabelIncidentID && !slices.Contains(matchers, matcherOf(groups)): // the incident may spread to the groups of others
		return append(matchers, matcherOf(groups)), nil
	}
	return matchers, nil
}

// claimSilence claims the silence {id}, and returns it.
func (a API) claimSilence(r *http.Request) (api.Silence, error) {
	id := r.PathValue("id")
	if _, err := a.Silences.toEdit(id); err != nil { // Its end is the news, whatever version the caller has.
		return api.Silence{}, err
	}
	err := feature.Claim(r.Context(), silenceTarget.Of(r), func() string {
		s, _ := a.Silences.Get(id) // It has no version if it does not exist.
		return s.Version
	})
	if err != nil {
		return api.Silence{}, err
	}
	return a.Silences.Get(id)
}

func (a API) replaceSilence(r *http.Request, body feature.Body[api.SilenceRequest]) (api.Silence, error) {
	req, err := body.Read()
	if err != nil {
		return api.Silence{}, err
	}
	old, err := a.claimSilence(r)
	if err != nil {
		return api.Silence{}, err
	}
	p := feature.Caller(r.Context())
	if p.Role < access.Operator && !a.isOwn(p, old) { // Somebody may have widened it since the guard has looked.
		return api.Silence{}, httpkit.Fail(http.StatusForbidden, "%s operates only some groups, and silence %s now has others", p.Name, old.ID)
	}
	if req.Matchers, err = a.withinRights(p, req.Matchers); err != nil {
		return api.Silence{}, err
	}
	s, err := a.Silences.Edit(r.Context(), old.ID, req, p.Name)
	if err != nil {
		return api.Silence{}, err
	}
	feature.Changed(r.Context(), "silence", silenceText(old), silenceText(s))
	feature.Changed(r.Context(), "reason", old.Reason, s.Reason)
	return s, nil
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
	if err := a.claimAcknowledgement(r, in); err != nil {
		return api.Acknowledgement{}, err
	}
	ack, err := a.Silences.Acknowledge(r.Context(), in, feature.Caller(r.Context()).Name, req.Note)
	if err != nil {
		return api.Acknowledgement{}, err
	}
	feature.Changed(r.Context(), "acknowledged by", "", ack.By)
	feature.Changed(r.Context(), "note", "", ack.Note)
	return ack, nil
}

func (a API) unacknowledgeIncident(r *http.Request) error {
	in, err := feature.PathIncident(r, a.History)
	if err != nil {
		return err
	}
	if err := a.claimAcknowledgement(r, in); err != nil {
		return err
	}
	return a.Silences.Unacknowledge(r.Context(), in, feature.Caller(r.Context()).Name)
}

func (a API) claimAcknowledgement(r *http.Request, in api.Incident) error {
	return feature.Claim(r.Context(), "incident "+in.ID, func() string {
		if ack := a.Silences.Set().Acknowledgement(in); ack != nil {
			return ack.Version
		}
		return ""
	})
}
