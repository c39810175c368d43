package deploys

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

func TestABadDeployEndsWhenItsEndpointsServeAgain(t *testing.T) {
	const products = "GET /products/{id}"
	breaksProducts := func(r *request) {
		if r.endpoint == products {
			r.status = http.StatusInternalServerError
		}
	}
	breaksBoth := func(r *request) { r.status = http.StatusInternalServerError }
	nothing := func(*request) {}
	for name, tt := range map[string]struct {
		// harm fails the deploy. The new processes then have meanwhile, which is no recovery.
		harm, meanwhile fault
		losesClients    bool
	}{
		"failures go on":            {harm: breaks, meanwhile: breaks},
		"failures turn into 401":    {harm: breaks, meanwhile: rejects},
		"the clients stay away":     {harm: breaks, meanwhile: nothing, losesClients: true},
		"one of two recovers":       {harm: breaksBoth, meanwhile: breaksProducts},
		"slowness goes on":          {harm: delays, meanwhile: delays},
		"an endpoint stays removed": {harm: removes, meanwhile: removes},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.clients = w.shop(10)
				w.startManager()
				defer func() { w.stopManager() }()
				w.add(2, v1)
				w.play(120)
				current := tt.harm
				w.recreate(build{"v2", func(r *request) { current(r) }})
				w.awaitVerdict()
				failed := w.deploys()[0]
				want := func(state api.AftermathState) {
					t.Helper()
					d := w.deploys()[0]
					if d.Aftermath == nil || d.Aftermath.State != state {
						t.Fatalf("got %+v after %q; want %s", d.Aftermath, w.summary(), state)
					}
					if d.Result != api.VerdictFail || d.Reason != failed.Reason || !reflect.DeepEqual(d.Harm, failed.Harm) {
						t.Errorf("the verdict has changed from %+v to %+v", failed, d)
					}
				}

				current = tt.meanwhile
				usual := w.clients
				if tt.losesClients {
					w.clients = func() []request {
						return slices.DeleteFunc(usual(), func(r request) bool { return r.endpoint == checkout })
					}
				}
				w.play(180)
				want(api.AftermathBad)

				current = nothing
				w.clients = usual
				w.play(120)
				want(api.AftermathRecovered)
				if all := must(w.events.List(t.Context(), events.Filter{Kind: endingPrefix})); len(all) != 1 {
					t.Errorf("got %+v; want one event", all)
				}
			})
		})
	}
}

func TestDismissal(t *testing.T) {
	ctx := t.Context()
	w := New(Options{Events: must(events.Open(ctx, events.Options{Store: statetest.Memory(t)})), Leads: func() bool { return true }})
	hourAgo := time.Now().UTC().Add(-time.Hour)
	deploy := func(d api.Deploy) api.Deploy {
		d.Service = "shop"
		d.Started = hourAgo
		must(0, w.record(ctx, d, events.DeployFailed, d.Decided, "a verdict"))
		return must(w.List(ctx, time.Time{}, time.Time{}))[0]
	}
	call := func(d api.Deploy) *http.Request {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.SetPathValue("id", fmt.Sprint(d.ID))
		return r.WithContext(feature.WithCall(ctx, &feature.Call{Caller: access.Principal{Name: "ann"}}))
	}
	want := func(d api.Deploy, state api.AftermathState) {
		t.Helper()
		if got := must(w.getDeploy(call(d))); got.Aftermath.State != state || got.Result != api.VerdictFail {
			t.Errorf("deploy %d: got %s with %+v; want a failure that is %s", d.ID, got.Result, got.Aftermath, state)
		}
	}
	earlier := deploy(api.Deploy{Group: "production", Result: api.VerdictFail, Decided: hourAgo})
	production := deploy(api.Deploy{Group: "production", Result: api.VerdictFail, Decided: hourAgo, FollowUp: &api.DeployFollowUp{}})
	staging := deploy(api.Deploy{Group: "staging", Result: api.VerdictFail, Decided: hourAgo})
	removal := deploy(api.Deploy{Group: "old", Result: api.VerdictFail, Decided: hourAgo.Add(-acceptedAfter), FollowUp: &api.DeployFollowUp{Result: api.VerdictPass}})
	passed := deploy(api.Deploy{Group: "test", Result: api.VerdictPass, Decided: hourAgo})
	want(earlier, api.AftermathSuperseded)
	want(production, api.AftermathBad)
	want(removal, api.AftermathAccepted)

	for range 2 {
		if got := must(w.dismissDeploy(call(production))).Aftermath.Text; got != "The warning was dismissed by ann." {
			t.Errorf("got %q; want it dismissed by ann", got)
		}
	}
	want(production, api.AftermathDismissed)
	want(staging, api.AftermathBad)
	if all := must(w.o.Events.List(ctx, events.Filter{Kind: endingPrefix})); len(all) != 1 {
		t.Errorf("got %+v; want one event", all)
	}
	if _, err := w.dismissDeploy(call(passed)); httpkit.ProblemOf(err).Status != http.StatusConflict {
		t.Errorf("of a deploy that passed: got %v; want 409", err)
	}

	// Nobody has dismissed the harm that its follow-up finds later.
	production.Aftermath = nil
	production.FollowUp = &api.DeployFollowUp{Result: api.VerdictFail, Decided: time.Now().Add(time.Second)}
	deploy(production)
	want(production, api.AftermathBad)
	latest := must(w.records.Latest(ctx))
	if len(latest) != 4 || slices.ContainsFunc(latest, func(d api.Deploy) bool { return d.ID == earlier.ID }) {
		t.Errorf("got %+v; want the last deploy of each group", latest)
	}
}
