package operatorapi

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

func (a *API) silenceRoutes() []Route {
	return []Route{
		{"GET /v1/silences", access.Viewer, "", wholeCluster, a.handleSilences},
		{"POST /v1/silences", access.Operator, "", anyGroup, a.handleCreateSilence},
		{"DELETE /v1/silences/{id}", access.Operator, "", ofSilence, a.handleEndSilence},
		{"POST /v1/incidents/{id}/acknowledgement", access.Operator, "", ofIncident, a.handleAcknowledge},
		{"DELETE /v1/incidents/{id}/acknowledgement", access.Operator, "", ofIncident, a.handleUnacknowledge},
	}
}

// marked returns a copy of list with what is acknowledged and silenced.
func (a *API) marked(list ...api.Incident) []api.Incident {
	list = slices.Clone(list)
	for i := range list {
		if a.Silences != nil {
			a.Silences.Mark(&list[i])
		}
	}
	return list
}

// confinedTo returns the groups to which one of the matchers confines a silence, if p operates all of them.
func (a *API) confinedTo(p access.Principal, matchers []api.Matcher) (groups []binnacle.Group, by string) {
	for _, m := range matchers {
		switch {
		case m.Op != "" && m.Op != "=":
		case m.Name == binnacle.LabelGroup && p.Operates(binnacle.Group(m.Value)):
			return []binnacle.Group{binnacle.Group(m.Value)}, m.Name
		case m.Name == silences.LabelIncidentID:
			if groups := a.Silences.Groups(m.Value); operatesAll(p, groups) {
				return groups, m.Name
			}
		}
	}
	return nil, ""
}

// ofIncident is of calls that concern all groups of the incident {id}.
func ofIncident(a *API, r *http.Request, p access.Principal) (bool, error) {
	in, err := a.pathIncident(r)
	return err == nil && operatesAll(p, a.Silences.Groups(in.ID)), err
}

// ofSilence is of calls on the silence {id}.
func ofSilence(a *API, r *http.Request, p access.Principal) (bool, error) {
	s, err := a.Silences.Get(r.PathValue("id"))
	groups, _ := a.confinedTo(p, s.Matchers)
	return groups != nil, err
}

func (a *API) handleSilences(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteList(w, a.Silences.List())
}

func (a *API) handleCreateSilence(w http.ResponseWriter, r *http.Request) error {
	req, err := httpkit.ReadJSON[api.SilenceRequest](w, r)
	if err != nil {
		return err
	}
	p := principal(r.Context())
	switch groups, by := a.confinedTo(p, req.Matchers); {
	case p.Role >= access.Operator, len(req.Matchers) == 0: // Create refuses the latter
	case groups == nil:
		return httpkit.Fail(http.StatusForbidden, "%s operates only some groups: add a matcher group=NAME for one of them", p.Name)
	case by == silences.LabelIncidentID: // the incident may spread to the groups of others
		var names []string
		for _, g := range groups {
			names = append(names, regexp.QuoteMeta(string(g)))
		}
		req.Matchers = append(req.Matchers, api.Matcher{Name: binnacle.LabelGroup, Op: "=~", Value: strings.Join(names, "|")})
	}
	s, err := a.Silences.Create(r.Context(), req, p.Name)
	if err != nil {
		return err
	}
	changed(r.Context(), "silence "+s.ID, "", silenceText(s))
	changed(r.Context(), "reason", "", s.Reason)
	return httpkit.WriteJSONStatus(w, http.StatusCreated, s)
}

func silenceText(s api.Silence) string {
	return s.Selector() + " from " + s.StartsAt.Format(time.RFC3339) + " to " + s.EndsAt.Format(time.RFC3339)
}

func (a *API) handleEndSilence(w http.ResponseWriter, r *http.Request) error {
	s, err := a.Silences.Get(r.PathValue("id"))
	if err == nil {
		err = a.Silences.End(r.Context(), s.ID, principal(r.Context()).Name)
	}
	if err != nil {
		return err
	}
	changed(r.Context(), "silence "+s.ID, silenceText(s), "")
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (a *API) handleAcknowledge(w http.ResponseWriter, r *http.Request) error {
	in, err := a.pathIncident(r)
	if err != nil {
		return err
	}
	var req api.AcknowledgementRequest
	if r.ContentLength != 0 {
		if req, err = httpkit.ReadJSON[api.AcknowledgementRequest](w, r); err != nil {
			return err
		}
	}
	ack, err := a.Silences.Acknowledge(r.Context(), in, principal(r.Context()).Name, req.Note)
	if err != nil {
		return err
	}
	changed(r.Context(), "note", "", ack.Note)
	return httpkit.WriteJSON(w, ack)
}

func (a *API) handleUnacknowledge(w http.ResponseWriter, r *http.Request) error {
	in, err := a.pathIncident(r)
	if err == nil {
		err = a.Silences.Unacknowledge(r.Context(), in, principal(r.Context()).Name)
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
