package operatorapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// routePreview is served by the leader, which has the reports of the nodes.
const routePreview = "GET /v1/groups/{group}/previews/{id}"

func previewOptions(r *http.Request) (o api.PreviewOptions, err error) {
	q := r.URL.Query()
	if text := q.Get("duration"); text != "" {
		if o.Duration, err = time.ParseDuration(text); err != nil {
			return o, httpkit.Fail(http.StatusBadRequest, "duration=%.40q: want a duration such as 30s or 5m", text)
		}
	}
	if text := q.Get("live_calls"); text != "" {
		live, err := strconv.ParseBool(text)
		if err != nil {
			return o, httpkit.Fail(http.StatusBadRequest, "live_calls=%.40q: want true or false", text)
		}
		o.NoLiveCalls = !live
	}
	o.Samples, err = httpkit.QueryInt(r, "samples", 0, 0, 1<<30)
	return o, err
}

func (a *API) handleStartPreview(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	o, err := previewOptions(r)
	if err != nil {
		return err
	}
	config, _, err := readPush(w, r)
	if err != nil {
		return err
	}
	p, err := a.Rollout.StartPreview(r.Context(), g, config, o, principal(r.Context()).Name)
	if err != nil {
		return err
	}
	auditPreview(r, p)
	return httpkit.WriteJSONStatus(w, http.StatusCreated, p)
}

// auditPreview puts a preview into the audit log, even if it came with a dry run.
func auditPreview(r *http.Request, p api.Preview) {
	callOf(r.Context()).unchanged = false
	changed(r.Context(), "preview", "", p.ID)
	changed(r.Context(), "candidate", "", p.SHA256)
}

func (a *API) handlePreview(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	p, err := a.Rollout.Preview(g, r.PathValue("id"))
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, p)
}

func (a *API) handleStopPreview(w http.ResponseWriter, r *http.Request) error {
	g, err := pathGroup(r)
	if err != nil {
		return err
	}
	p, err := a.Rollout.StopPreview(r.Context(), g, r.PathValue("id"))
	if err != nil {
		return err
	}
	auditPreview(r, p)
	return httpkit.WriteJSON(w, p)
}
