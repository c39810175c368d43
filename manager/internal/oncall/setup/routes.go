// Package setup lists what a new cluster lacks until an outage reaches a phone, and its history is safe. Its steps are advice:
// they need no attention and cause no alert. It changes no setting, and stores only which steps were dismissed.
package setup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// dismissedPrefix begins the keys of the dismissed steps. The step's id follows.
const dismissedPrefix = "dismissed-setup/"

// dismissal is the stored value of a dismissed step.
type dismissal struct {
	By   string    `json:"by"`
	Time time.Time `json:"time"`
	// Unheard has the groups that the step about receivers has named. Another one opens that step again.
	Unheard []binnacle.Group `json:"unheard,omitempty"`
}

// API serves the steps.
type API struct {
	facts     func() Facts
	dismissed *mirror.Map[dismissal]
}

// Open reads which steps were dismissed.
func Open(ctx context.Context, store *state.Store, facts func() Facts, log *slog.Logger) (*API, error) {
	dismissed, err := mirror.Open[dismissal](ctx, store, dismissedPrefix, log)
	if err != nil {
		return nil, fmt.Errorf("read the dismissed setup steps: %w", err)
	}
	return &API{facts: facts, dismissed: dismissed}, nil
}

// Feature declares the routes and the loop.
func (a *API) Feature() feature.Feature {
	target := feature.Target{Kind: "setup", Wildcard: "id", Description: "The id of a setup step."}
	return feature.Feature{Name: "setup", Run: a.run, Routes: []feature.Route{{
		Pattern: "GET /v1/setup", Role: access.Viewer,
		ID: "listSetupSteps", Tag: "cluster", Summary: "List the setup steps and their settings", Command: "setup",
		Handler: feature.List(a.list),
	}, {
		Pattern: "PUT /v1/setup/{id}/dismissal", Role: access.Operator, Scope: feature.WholeCluster, Target: target,
		ID: "dismissSetupStep", Tag: "cluster", Summary: "Take a setup step off the overview", Command: "setup dismiss STEP",
		Handler: feature.Done(a.dismiss),
	}, {
		Pattern: "DELETE /v1/setup/{id}/dismissal", Role: access.Operator, Scope: feature.WholeCluster, Target: target,
		ID: "restoreSetupStep", Tag: "cluster", Summary: "Show a dismissed setup step again", Command: "setup restore STEP",
		Handler: feature.Done(a.restore),
	}}}
}

func (a *API) run(ctx context.Context) error {
	a.dismissed.Run(ctx)
	return nil
}

func (a *API) list(*http.Request) ([]api.SetupStep, error) {
	facts := a.facts()
	dismissed := a.dismissed.All()
	news := maps.Clone(facts.Unheard)
	for _, g := range dismissed[coverageID].Unheard {
		delete(news, g)
	}
	if len(news) > 0 {
		facts.Unheard = news
	}
	steps := stepsOf(facts)
	for i, step := range steps {
		_, isDismissed := dismissed[step.ID]
		steps[i].Dismissed = isDismissed && (step.ID != coverageID || len(news) == 0)
	}
	return steps, nil
}

func (a *API) dismiss(r *http.Request) error {
	d := &dismissal{By: feature.Caller(r.Context()).Name, Time: time.Now().UTC()}
	if r.PathValue("id") == coverageID {
		d.Unheard = slices.Sorted(maps.Keys(a.facts().Unheard))
	}
	return a.write(r, d)
}

func (a *API) restore(r *http.Request) error { return a.write(r, nil) }

// write stores the dismissal of the step that r names, or deletes it if d is nil.
func (a *API) write(r *http.Request, d *dismissal) error {
	var ids []string
	for _, step := range stepsOf(Facts{}) {
		ids = append(ids, step.ID)
	}
	id := r.PathValue("id")
	if !slices.Contains(ids, id) {
		return httpkit.Fail(http.StatusNotFound, "there is no setup step %.40q: want one of %s", id, strings.Join(ids, ", "))
	}
	return a.dismissed.Write(r.Context(), map[string]*dismissal{id: d})
}
