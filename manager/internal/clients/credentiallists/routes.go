package credentiallists

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/rollout"
)

// API serves revoked tokens and API keys.
type API struct {
	Credentials *Lists
	Store       *state.Store
	Registry    *membership.Registry
	Rollout     *rollout.Service
	Started     time.Time
	Restored    bool // this is the first start after a restore
}

var waitParam = spec.Query("wait", &spec.Schema{Type: "string", Default: "2s"}, "How long to wait for the nodes to confirm the change, up to 10s.")

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "credentiallists", Run: a.Credentials.Run, Attention: a.reviewTroubles, Routes: []feature.Route{{
		Pattern: "GET /v1/groups/{group}/revocations", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "listRevocations", Tag: "credentials", Summary: "List revoked JWTs and the nodes that enforce them", Command: "revocation list",
		Params:  []spec.Param{spec.Query("claim", spec.Text, "Selects a claim."), spec.Query("value", spec.Text, "Selects a value."), spec.Limit(100, 1000)},
		Handler: feature.OK(a.listRevocations),
	}, {
		Pattern: "POST /v1/groups/{group}/revocations", Role: access.Operator, Right: access.RightJWTRevoke, Scope: feature.OfGroup, Target: feature.Group, Urgent: true,
		ID: "revokeJWTs", Tag: "credentials", Summary: "Revoke the JWTs whose claim has one of the given values", Command: "revocation add CLAIM VALUE",
		Params:  []spec.Param{waitParam},
		Handler: feature.OKWith(a.revokeJWTs),
	}, {
		Pattern: "DELETE /v1/groups/{group}/revocations", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "liftRevocation", Tag: "credentials", Summary: "Lift a revocation", Command: "revocation lift CLAIM VALUE",
		Params:  []spec.Param{spec.Required(spec.Query("claim", spec.Text, "The name of the claim.")), spec.Required(spec.Query("value", spec.Text, "The revoked value.")), waitParam},
		Handler: feature.OK(a.liftRevocation),
	}, {
		Pattern: "GET /v1/groups/{group}/revocations/review", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "getRevocationReview", Tag: "credentials", Summary: "List the revocations that a restore has lost and that need a decision", Command: "revocation review",
		Handler: feature.OK(a.getRevocationReview),
	}, {
		Pattern: "POST /v1/groups/{group}/revocations/review", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "decideRevocationReview", Tag: "credentials", Summary: "Accept or dismiss the revocations that a restore has lost", Command: "revocation review --accept",
		Params:  []spec.Param{waitParam},
		Handler: feature.OKWith(a.decideRevocationReview),
	}, {
		Pattern: "GET /v1/groups/{group}/api-keys", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "listAPIKeys", Tag: "credentials", Summary: "List the API keys of clients, without their values", Command: "apikey list",
		Handler: feature.OK(a.listAPIKeys),
	}, {
		Pattern: "POST /v1/groups/{group}/api-keys", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "createAPIKey", Tag: "credentials", Summary: "Issue an API key; only this response contains its value", Command: "apikey create NAME",
		Params:  []spec.Param{waitParam},
		Handler: feature.CreatedWith(a.createAPIKey),
	}, {
		Pattern: "POST /v1/groups/{group}/api-keys/revoke", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group, Urgent: true,
		ID: "revokeAPIKey", Tag: "credentials", Summary: "Revoke an API key by its name or its value", Command: "apikey revoke NAME",
		Params:  []spec.Param{waitParam},
		Handler: feature.OKWith(a.revokeAPIKey),
	}}}
}

const (
	// defaultConfirmWait and maxConfirmWait bound how long a change waits for the nodes.
	defaultConfirmWait, maxConfirmWait = 2 * time.Second, 10 * time.Second
	confirmInterval                    = 25 * time.Millisecond
	// auditedValues is the number of revoked values that an audit record names.
	auditedValues = 3
	// searchedRevisions is how far back a key's name is looked for.
	searchedRevisions = 20
)

// credentialCall is a call on the credential list of a group.
type credentialCall struct {
	group binnacle.Group
	wait  time.Duration
}

// parseCall checks the group and the parameter wait.
func (a API) parseCall(r *http.Request) (c credentialCall, err error) {
	c = credentialCall{binnacle.Group(r.PathValue("group")), defaultConfirmWait}
	if err := a.Rollout.CheckGroup(c.group); err != nil {
		return c, err
	}
	if text := r.URL.Query().Get("wait"); text != "" {
		if c.wait, err = timerange.ParseDuration(text); err != nil || c.wait < 0 || c.wait > maxConfirmWait {
			return c, httpkit.Fail(http.StatusBadRequest, "wait: want a duration from 0s to %v", maxConfirmWait)
		}
	}
	return c, nil
}

// awaitCoverage returns when all nodes that can do so have confirmed a position, or when the
// call's wait is over.
func (a API) awaitCoverage(ctx context.Context, c credentialCall, at api.CredentialPosition) api.Coverage {
	ctx, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	a.Registry.ProbeLeft(ctx, c.group)
	for {
		coverage, pending := CoverageOf(a.Registry.Reports(c.group), at)
		if !pending || ctx.Err() != nil {
			return coverage
		}
		select {
		case <-time.After(confirmInterval):
		case <-ctx.Done():
		}
	}
}

// confirm waits for the nodes to enforce a change, and returns the response.
func (a API) confirm(r *http.Request, c credentialCall, change Change, warning string) api.CredentialChange {
	feature.CallOf(r.Context()).Unchanged = change.Changed == 0
	if warning == "" && a.justRestored() {
		warning = "the manager was just restored, and does not count the nodes that enrolled since the backup until they reconnect; check `binnacle revocation list` in a minute"
	}
	return api.CredentialChange{Changed: change.Changed, Coverage: a.awaitCoverage(r.Context(), c, change.Position), Warning: warning}
}

func (a API) revokeJWTs(r *http.Request, body feature.Body[api.NewRevocations]) (api.CredentialChange, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.CredentialChange{}, err
	}
	in, err := body.Read()
	if err != nil {
		return api.CredentialChange{}, err
	}
	change, err := a.Credentials.RevokeTokens(r.Context(), c.group, in)
	if err != nil {
		return api.CredentialChange{}, err
	}
	values := strings.Join(in.Values[:min(len(in.Values), auditedValues)], ", ")
	if more := len(in.Values) - auditedValues; more > 0 {
		values += fmt.Sprintf(" and %d more", more)
	}
	feature.Changed(r.Context(), "revoked", "", in.Claim+" "+values)
	return a.confirm(r, c, change, ""), nil
}

func (a API) liftRevocation(r *http.Request) (api.CredentialChange, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.CredentialChange{}, err
	}
	claim, value := r.URL.Query().Get("claim"), r.URL.Query().Get("value")
	change, err := a.Credentials.Lift(r.Context(), c.group, claim, value)
	if err != nil {
		return api.CredentialChange{}, err
	}
	feature.Changed(r.Context(), "revoked", claim+" "+value, "")
	return a.confirm(r, c, change, ""), nil
}

func (a API) listRevocations(r *http.Request) (api.Revocations, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.Revocations{}, err
	}
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return api.Revocations{}, err
	}
	found, total := a.Credentials.Revocations(c.group, r.URL.Query().Get("claim"), r.URL.Query().Get("value"), limit)
	out := api.Revocations{Items: []api.Revocation{}, Total: total, Limit: credentials.Limit}
	nodes, at := a.Registry.Reports(c.group), a.Credentials.Position(c.group)
	if len(found) > 0 {
		at = found[0].Position
	}
	out.Coverage, _ = CoverageOf(nodes, at)
	coverage := out.Coverage
	for _, f := range found {
		if f.Position != at && coverage.Confirmed < coverage.Nodes { // older entries have no fewer nodes
			at = f.Position
			coverage, _ = CoverageOf(nodes, at)
		}
		f.Confirmed = coverage.Confirmed
		out.Items = append(out.Items, f.Revocation)
	}
	return out, nil
}
