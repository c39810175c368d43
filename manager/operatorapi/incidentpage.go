package operatorapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/postmortem"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
)

// maxNoteBytes bounds a note in a timeline.
const maxNoteBytes = 2000

// History has the incidents by their ids.
type History interface {
	Get(id string) (api.Incident, bool)
	Detail(ctx context.Context, id string) (api.IncidentDetail, error)
	Append(ctx context.Context, id string, e api.TimelineEntry) error
}

// pathIncident returns the incident {id}.
func (a *API) pathIncident(r *http.Request) (api.Incident, error) {
	if a.History != nil {
		if in, ok := a.History.Get(r.PathValue("id")); ok {
			return in, nil
		}
	}
	return api.Incident{}, httpkit.Fail(http.StatusNotFound, "there is no incident %.40q; `binnacle incidents` lists their ids", r.PathValue("id"))
}

// incidentDetail returns the incident {id} as the caller may see it.
func (a *API) incidentDetail(r *http.Request) (d api.IncidentDetail, err error) {
	in, err := a.pathIncident(r)
	if err != nil {
		return d, err
	}
	d, err = read(a, r, func(ctx context.Context) (api.IncidentDetail, error) { return a.History.Detail(ctx, in.ID) })
	p := principal(r.Context())
	d.Incident = incidentsFor(p, a.marked(d.Incident)...)[0]
	d.ExampleRequests = slices.DeleteFunc(d.ExampleRequests, func(e api.KeptRequest) bool {
		return !p.May(access.Operator, access.RightTracesRead) && !p.Operates(e.Group)
	})
	for i := range d.ExampleRequests {
		if e := &d.ExampleRequests[i]; !seesConsumers(p) && !p.Operates(e.Group) {
			e.Consumer = ""
		}
	}
	return d, err
}

func (a *API) handleIncident(w http.ResponseWriter, r *http.Request) error {
	d, err := a.incidentDetail(r)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, d)
}

func (a *API) handleIncidentReport(w http.ResponseWriter, r *http.Request) error {
	d, err := a.incidentDetail(r)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "text/markdown; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="incident-`+d.ID+`.md"`)
	_, err = io.WriteString(w, postmortem.Markdown(&d, time.Now()))
	return err
}

func (a *API) handleIncidentNote(w http.ResponseWriter, r *http.Request) error {
	in, err := a.pathIncident(r)
	if err != nil {
		return err
	}
	p := principal(r.Context())
	if !p.May(access.Operator, "") && !slices.ContainsFunc(in.Groups, p.Operates) {
		return httpkit.Fail(http.StatusForbidden, "a note needs the role operator for a group of incident %s", in.ID)
	}
	note, err := httpkit.ReadJSON[api.IncidentNote](w, r)
	if err != nil {
		return err
	}
	e := api.TimelineEntry{Time: time.Now().UTC(), Kind: "note", Actor: p.Name, Text: binnacle.Lines(strings.TrimSpace(note.Text))}
	if e.Text == "" || len(e.Text) > maxNoteBytes {
		return httpkit.Fail(http.StatusBadRequest, "the text of a note must have 1 to %d bytes, not %d", maxNoteBytes, len(e.Text))
	}
	if err = a.History.Append(r.Context(), in.ID, e); errors.Is(err, incident.ErrTimelineFull) {
		return httpkit.Fail(http.StatusConflict, "incident %s takes no more notes: %v", in.ID, err)
	} else if err != nil {
		return err
	}
	return httpkit.WriteJSONStatus(w, http.StatusCreated, e)
}
