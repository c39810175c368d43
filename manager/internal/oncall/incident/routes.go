package incident

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/postmortem"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// API serves the incidents.
type API struct {
	Incidents Source
	// Marked returns a copy of a list with what is acknowledged and silenced.
	Marked func(...api.Incident) []api.Incident
}

// A Source is usually a Watcher.
type Source interface {
	feature.History
	List(ctx context.Context, since, until time.Time) ([]api.Incident, error)
	Detail(ctx context.Context, id string) (api.IncidentDetail, error)
	Append(ctx context.Context, id string, e api.TimelineEntry) error
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "incident", Routes: []feature.Route{{
		Pattern: "GET /v1/incidents", Role: access.Viewer,
		ID: "listIncidents", Tag: "events", Summary: "List current and past incidents", Command: "incidents",
		Params: feature.Selecting(
			feature.SinceParam, feature.UntilParam,
			spec.Query("recount", spec.Boolean, "Counts the requests of incidents that last up to the end of the range, as GET /v1/traffic does. It applies to the incidents that began within the range."),
		),
		Handler: feature.List(a.listIncidents),
	}, {
		Pattern: "GET /v1/incidents/{id}", Role: access.Viewer, Target: feature.Incident,
		ID: "getIncident", Tag: "events", Summary: "Get an incident with its chart, example requests and timeline", Command: "incidents show ID",
		Handler: feature.OK(a.getIncident),
	}, {
		Pattern: "GET /v1/incidents/{id}/report", Role: access.Viewer, Target: feature.Incident,
		ID: "getIncidentReport", Tag: "events", Summary: "Get the report of an incident in Markdown", Command: "incidents report ID",
		Handler: feature.Handler{Serve: a.getIncidentReport, Responses: spec.OKAs("text/markdown", spec.Text)},
	}, {
		Pattern: "POST /v1/incidents/{id}/notes", Role: access.Operator, Scope: feature.AnyGroup, Target: feature.Incident,
		ID: "addIncidentNote", Tag: "events", Summary: "Add a note to the timeline of an incident", Command: "incidents note ID TEXT",
		Handler: feature.CreatedWith(a.addIncidentNote),
	}}}
}

// Feature declares the route that changes what is usual.
func (w *Watcher) Feature() feature.Feature {
	return feature.Feature{Name: "usual", Routes: []feature.Route{{
		Pattern: "POST /v1/incidents/{id}/usual", Role: access.Operator, Scope: feature.AnyGroup, Target: feature.Incident,
		ID: "declareIncidentUsual", Tag: "events", Summary: "Declare the level of an incident usual, which ends it", Command: "incidents usual ID",
		Handler: feature.OK(w.declareUsual),
	}, {
		Pattern: "POST /v1/incidents/{id}/episodes/{n}/usual", Role: access.Operator, Scope: feature.AnyGroup, Target: feature.Incident,
		ID: "declareEpisodeUsual", Tag: "events", Summary: "Declare the level of one episode usual", Command: "incidents usual ID --episode NUMBER",
		Params:  []spec.Param{spec.Path("n", spec.Number, "The number of the episode, counted from 1.")},
		Handler: feature.OK(w.declareUsual),
	}}}
}

func (w *Watcher) declareUsual(r *http.Request) (api.TimelineEntry, error) {
	in, err := feature.PathIncident(r, w)
	if err != nil {
		return api.TimelineEntry{}, err
	}
	p := feature.Caller(r.Context())
	if !p.May(access.Operator, "") && !feature.OperatesAll(p, in.Groups) {
		return api.TimelineEntry{}, httpkit.Fail(http.StatusForbidden, "this needs the role operator for all groups of incident %s", in.ID)
	}
	e := api.TimelineEntry{Time: time.Now().UTC(), Kind: "usual", Actor: p.Name, Text: "Declared this level usual."}
	var episode int
	if text := r.PathValue("n"); text != "" {
		if episode, err = strconv.Atoi(text); err != nil || episode < 1 {
			return api.TimelineEntry{}, httpkit.Fail(http.StatusBadRequest, "episode %.40q: want a number from 1", text)
		}
		e.Text = fmt.Sprintf("Declared the level of problem %d usual.", episode)
	}
	if episode > 0 && len(in.Groups) > 1 {
		return api.TimelineEntry{}, httpkit.Fail(http.StatusConflict, "incident %s is about silent gateways: retire single ones with `binnacle nodes forget`", in.ID)
	}
	if err := w.history.DeclareUsual(r.Context(), in.ID, episode, e); err != nil {
		return api.TimelineEntry{}, err
	}
	if strings.HasPrefix(in.Key, history.UnreportedPrefix) {
		return e, w.retireSilent(r.Context(), &in)
	}
	return e, nil
}

func (a API) listIncidents(r *http.Request) ([]api.Incident, error) {
	since, until, err := feature.Bounds(r)
	if err != nil {
		return nil, err
	}
	text := r.URL.Query().Get("recount")
	recount, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return nil, httpkit.Fail(http.StatusBadRequest, "recount=%q: want true or false", text)
	}
	list, err := a.Incidents.List(r.Context(), since, until)
	if err != nil {
		return nil, err
	}
	w, isWatcher := a.Incidents.(*Watcher)
	list = slices.DeleteFunc(list, func(in api.Incident) bool {
		if isWatcher {
			in.Groups = w.groupsOf(in)
		}
		return !feature.Selected(r).Groups.HasAny(in.Groups)
	})
	if isWatcher && recount && len(list) > 0 {
		list, err = feature.Search(r, func(ctx context.Context) ([]api.Incident, error) {
			now := time.Now()
			return list, w.Recount(ctx, list, since, timerange.Earlier(cmp.Or(until, now), now))
		})
		if err != nil {
			return nil, feature.SearchProblem(err, nil)
		}
	}
	return a.show(r, list...), nil
}

// show returns incidents as the caller may see them, with the names of their services.
func (a API) show(r *http.Request, list ...api.Incident) []api.Incident {
	list = incidentsFor(feature.Caller(r.Context()), a.Marked(list...)...)
	nameOf := feature.Namer(r)
	for i, in := range list {
		for _, g := range in.Groups {
			list[i].DisplayNames = append(list[i].DisplayNames, nameOf(g))
		}
	}
	return list
}

// groupsOf returns the groups of an incident. That of an alert is only in its record.
func (w *Watcher) groupsOf(in api.Incident) []binnacle.Group {
	if s := w.history.Get(in.ID); s != nil && len(in.Groups) == 0 {
		return services.OfProblem(s.Key, s.Group)
	}
	return in.Groups
}

// maxNoteBytes bounds a note in a timeline.
const maxNoteBytes = 2000

// incidentDetail returns the incident {id} as the caller may see it.
func (a API) incidentDetail(r *http.Request) (d api.IncidentDetail, err error) {
	in, err := feature.PathIncident(r, a.Incidents)
	if err != nil {
		return d, err
	}
	d, err = feature.Search(r, func(ctx context.Context) (api.IncidentDetail, error) { return a.Incidents.Detail(ctx, in.ID) })
	p := feature.Caller(r.Context())
	d.Incident = a.show(r, d.Incident)[0]
	d.ExampleRequests = slices.DeleteFunc(d.ExampleRequests, func(e api.KeptRequest) bool {
		return !p.May(access.Operator, access.RightTracesRead) && !p.Operates(e.Group)
	})
	for i := range d.ExampleRequests {
		if e := &d.ExampleRequests[i]; !feature.SeesConsumers(p) && !p.Operates(e.Group) {
			e.Consumer = ""
		}
	}
	return d, err
}

func (a API) getIncident(r *http.Request) (api.IncidentDetail, error) {
	return a.incidentDetail(r)
}

func (a API) getIncidentReport(w http.ResponseWriter, r *http.Request) error {
	d, err := a.incidentDetail(r)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/markdown; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="incident-`+d.ID+`.md"`)
	_, err = io.WriteString(w, postmortem.Markdown(&d, time.Now()))
	return err
}

func (a API) addIncidentNote(r *http.Request, body feature.Body[api.IncidentNote]) (api.TimelineEntry, error) {
	in, err := feature.PathIncident(r, a.Incidents)
	if err != nil {
		return api.TimelineEntry{}, err
	}
	p := feature.Caller(r.Context())
	if !p.May(access.Operator, "") && !slices.ContainsFunc(in.Groups, p.Operates) {
		return api.TimelineEntry{}, httpkit.Fail(http.StatusForbidden, "a note needs the role operator for a group of incident %s", in.ID)
	}
	note, err := body.Read()
	if err != nil {
		return api.TimelineEntry{}, err
	}
	e := api.TimelineEntry{Time: time.Now().UTC(), Kind: "note", Actor: p.Name, Text: binnacle.Lines(strings.TrimSpace(note.Text))}
	if e.Text == "" || len(e.Text) > maxNoteBytes {
		return api.TimelineEntry{}, httpkit.Fail(http.StatusBadRequest, "the text of a note must have 1 to %d bytes, not %d", maxNoteBytes, len(e.Text))
	}
	if err = a.Incidents.Append(r.Context(), in.ID, e); errors.Is(err, history.ErrTimelineFull) {
		return api.TimelineEntry{}, httpkit.Fail(http.StatusConflict, "incident %s takes no more notes: %v", in.ID, err)
	} else if err != nil {
		return api.TimelineEntry{}, err
	}
	return e, nil
}
