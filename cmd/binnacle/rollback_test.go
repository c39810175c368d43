package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// responses has what a manager answers, by the pattern of a route.
type responses map[string]any

// runAt runs a command at a manager with the given responses, and returns its output. A response may be a handler.
func runAt(t *testing.T, manager responses, args ...string) (string, int) {
	mux := http.NewServeMux()
	for pattern, response := range manager {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if serve, isHandler := response.(func(http.ResponseWriter, *http.Request)); isHandler {
				serve(w, r)
			} else if err := json.NewEncoder(w).Encode(response); err != nil {
				t.Error(err)
			}
		})
	}
	server := httptest.NewServer(mux)
	defer server.Close()
	var out strings.Builder
	code := run(t.Context(), append([]string{"--manager", server.URL}, args...), &out, &out)
	return out.String(), code
}

var reopens = api.Diff{
	From: 3, To: 2, Endpoints: []api.EndpointDiff{{Endpoint: "GET /account", Change: "changed"}},
	ImpactList: api.ImpactList{Impacts: []api.Impact{{Text: "exposes at GET /account what its token protected", NeedsConsent: true}}},
}

func TestNoDiffHoldsARollbackUp(t *testing.T) {
	for want, diff := range map[string]any{
		"exposes at GET /account": reopens,
		"could not read":          func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"took too long":           func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		out, code := runAt(t, responses{
			"POST /v1/groups/default/rollback": api.Rollout{ID: "r4", From: 3, To: 2, State: api.RolloutCompleted},
			"GET /v1/groups/default/diff":      diff,
		}, "rollback")
		if code != 0 || !strings.Contains(out, want) || !strings.Contains(out, "completed") {
			t.Errorf("got the exit code %d and %q; want a completed rollback and %q", code, out, want)
		}
	}
}

func TestRollbackDryRunOnlyReads(t *testing.T) {
	var writes atomic.Int32
	out, code := runAt(t, responses{
		"POST /v1/groups/default/rollback": func(http.ResponseWriter, *http.Request) { writes.Add(1) },
		"GET /v1/groups/default/rollback":  api.RollbackPlan{Group: "default", From: 3, To: 2},
		"GET /v1/groups/default/diff":      reopens,
	}, "rollback", "--dry-run")
	if code != 0 || writes.Load() > 0 || !strings.Contains(out, "from revision 3 to revision 2") || !strings.Contains(out, "exposes at") {
		t.Errorf("got the exit code %d, %d writes and %q; want the target and its effects", code, writes.Load(), out)
	}
}

func TestRollbackDryRunNamesRefusals(t *testing.T) {
	plan := api.RollbackPlan{Group: "default", From: 3, To: 2, Refusals: &[]api.NodeRefusal{
		{Node: "n1", Name: "gw-1", Time: time.Now(), Missing: "${env:KEY}"},
		{Node: "n2", Time: time.Now(), Error: "a script is not allowed"},
		{Node: "n3", Name: "gw-3", Time: time.Now(), Missing: "${env:KEY}"},
		{Node: "n4", Missing: "${env:KEY}"},
	}}
	out, code := runAt(t, responses{"GET /v1/groups/default/rollback": plan, "GET /v1/groups/default/diff": reopens}, "rollback", "--dry-run")
	for _, want := range []string{
		"gw-1 and gw-3 have refused revision 2 for lack of ${env:KEY}",
		"n2 has refused revision 2: a script is not allowed",
		"n4 would refuse revision 2 for lack of ${env:KEY}",
	} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("got the exit code %d and %q; want %q", code, out, want)
		}
	}
}

func TestAWayBackAsksForConsentWithoutAPreview(t *testing.T) {
	start := func(w http.ResponseWriter, r *http.Request) {
		var asked api.NewRollout
		if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
			t.Error(err)
		}
		var response any = api.Rollout{ID: "r4", From: 3, To: 2, State: api.RolloutCompleted}
		if !asked.Consent {
			w.Header().Set("Content-Type", api.ProblemType)
			w.WriteHeader(http.StatusConflict)
			response = api.Problem{Type: api.ProblemWayBack, Title: "Conflict", Status: http.StatusConflict, Detail: "the way back removes the roles"}
		}
		if err := json.NewEncoder(w).Encode(response); err != nil {
			t.Error(err)
		}
	}
	manager := responses{"POST /v1/groups/default/rollouts": start, "GET /v1/groups/default/diff": api.Diff{From: 3, To: 2}}
	if out, code := runAt(t, manager, "rollout", "start", "2"); code != exitRefused || !strings.Contains(out, "removes the roles") {
		t.Errorf("got the exit code %d and %q; want a refusal with its cause", code, out)
	}
	if out, code := runAt(t, manager, "rollout", "start", "2", "--yes"); code != 0 {
		t.Errorf("with --yes: got the exit code %d and %q; want a rollout", code, out)
	}
}
