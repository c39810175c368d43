package operatorapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
)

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

// onCredentials checks the group and the parameter wait.
func (a *API) onCredentials(h func(http.ResponseWriter, *http.Request, credentialCall) error) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) (err error) {
		c := credentialCall{binnacle.Group(r.PathValue("group")), defaultConfirmWait}
		if err := a.Rollout.CheckGroup(c.group); err != nil {
			return err
		}
		if text := r.URL.Query().Get("wait"); text != "" {
			if c.wait, err = time.ParseDuration(text); err != nil || c.wait < 0 || c.wait > maxConfirmWait {
				return httpkit.Fail(http.StatusBadRequest, "wait: want a duration from 0s to %v", maxConfirmWait)
			}
		}
		return h(w, r, c)
	}
}

// awaitCoverage returns when all nodes that can do so have confirmed a position, or when the
// call's wait is over.
func (a *API) awaitCoverage(ctx context.Context, c credentialCall, at api.CredentialPosition) api.Coverage {
	ctx, cancel := context.WithTimeout(ctx, c.wait)
	defer cancel()
	a.Registry.ProbeLeft(ctx, c.group)
	for {
		coverage, pending := credentiallists.CoverageOf(a.Registry.Reports(c.group), at)
		if !pending || ctx.Err() != nil {
			return coverage
		}
		select {
		case <-time.After(confirmInterval):
		case <-ctx.Done():
		}
	}
}

func (a *API) writeChange(w http.ResponseWriter, r *http.Request, c credentialCall, change credentiallists.Change, warning string) error {
	callOf(r.Context()).unchanged = change.Changed == 0
	if warning == "" && a.justRestored() {
		warning = "the manager was just restored, and does not count the nodes that enrolled since the backup until they reconnect; check `binnacle revocation list` in a minute"
	}
	return httpkit.WriteJSON(w, api.CredentialChange{Changed: change.Changed, Coverage: a.awaitCoverage(r.Context(), c, change.Position), Warning: warning})
}

func (a *API) handleRevokeJWTs(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	in, err := httpkit.ReadJSON[api.NewRevocations](w, r)
	if err != nil {
		return err
	}
	change, err := a.Credentials.RevokeTokens(r.Context(), c.group, in)
	if err != nil {
		return err
	}
	values := strings.Join(in.Values[:min(len(in.Values), auditedValues)], ", ")
	if more := len(in.Values) - auditedValues; more > 0 {
		values += fmt.Sprintf(" and %d more", more)
	}
	changed(r.Context(), "revoked", "", in.Claim+" "+values)
	return a.writeChange(w, r, c, change, "")
}

func (a *API) handleLiftRevocation(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	claim, value := r.URL.Query().Get("claim"), r.URL.Query().Get("value")
	change, err := a.Credentials.Lift(r.Context(), c.group, claim, value)
	if err != nil {
		return err
	}
	changed(r.Context(), "revoked", claim+" "+value, "")
	return a.writeChange(w, r, c, change, "")
}

func (a *API) handleRevocations(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return err
	}
	found, total := a.Credentials.Revocations(c.group, r.URL.Query().Get("claim"), r.URL.Query().Get("value"), limit)
	out := api.Revocations{Items: []api.Revocation{}, Total: total, Limit: credentials.Limit}
	nodes, at := a.Registry.Reports(c.group), a.Credentials.Position(c.group)
	if len(found) > 0 {
		at = found[0].Position
	}
	out.Coverage, _ = credentiallists.CoverageOf(nodes, at)
	coverage := out.Coverage
	for _, f := range found {
		if f.Position != at && coverage.Confirmed < coverage.Nodes { // older entries have no fewer nodes
			at = f.Position
			coverage, _ = credentiallists.CoverageOf(nodes, at)
		}
		f.Confirmed = coverage.Confirmed
		out.Items = append(out.Items, f.Revocation)
	}
	return httpkit.WriteJSON(w, out)
}

// fileKeys returns the API keys in a revision. Revision 0 has none that the manager knows.
func (a *API) fileKeys(ctx context.Context, g binnacle.Group, n binnacle.Revision) (credentiallists.FileKeys, error) {
	if n == 0 {
		return credentiallists.FileKeys{}, nil
	}
	_, config, err := a.Rollout.Revision(ctx, g, n)
	return credentiallists.FileKeys(credentials.KeysIn(config)), err
}

func (a *API) currentKeys(ctx context.Context, g binnacle.Group) (credentiallists.FileKeys, error) {
	return a.fileKeys(ctx, g, a.Rollout.GroupRevision(g).Number)
}

// keysWithName returns the keys of each recent revision that has a key with this name. A
// rollout or a rollback could bring any of them into use.
func (a *API) keysWithName(ctx context.Context, g binnacle.Group, name string) (found []credentiallists.FileKeys, err error) {
	revisions, err := a.Rollout.Revisions(ctx, g)
	if err != nil {
		return nil, err
	}
	running := a.Rollout.GroupRevision(g).Number
	for i, rev := range slices.Backward(revisions) {
		if i < len(revisions)-searchedRevisions && rev.Number != running {
			continue
		}
		keys, err := a.fileKeys(ctx, g, rev.Number)
		if err != nil {
			return nil, err
		}
		if keys.Has(name) {
			found = append(found, keys)
		}
	}
	return found, nil
}

func (a *API) handleAPIKeys(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	file, err := a.currentKeys(r.Context(), c.group)
	if err != nil {
		return err
	}
	keys, at := a.Credentials.Keys(c.group, file)
	coverage, _ := credentiallists.CoverageOf(a.Registry.Reports(c.group), at)
	return httpkit.WriteJSON(w, api.APIKeys{Items: keys, Coverage: coverage})
}

func (a *API) handleCreateAPIKey(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	in, err := httpkit.ReadJSON[api.NewAPIKey](w, r)
	if err != nil {
		return err
	}
	file, err := a.currentKeys(r.Context(), c.group)
	if err != nil {
		return err
	}
	created, change, err := a.Credentials.IssueKey(r.Context(), c.group, in, file)
	if err != nil {
		return err
	}
	changed(r.Context(), "API key", "", in.Name)
	changed(r.Context(), "roles", "", strings.Join(in.Roles, " "))
	created.Coverage = a.awaitCoverage(r.Context(), c, change.Position)
	return httpkit.WriteJSONStatus(w, http.StatusCreated, created)
}

func (a *API) handleRevokeAPIKey(w http.ResponseWriter, r *http.Request, c credentialCall) error {
	in, err := httpkit.ReadJSON[api.APIKeyRevocation](w, r)
	if err != nil {
		return err
	}
	if (in.Name == "") == (in.Secret == "") {
		return httpkit.Fail(http.StatusBadRequest, "give either the name of the key or its value as secret")
	}
	change, name, warning, err := a.revokeAPIKey(r.Context(), c.group, in)
	if err != nil {
		return err
	}
	changed(r.Context(), "API key", name, "")
	return a.writeChange(w, r, c, change, warning)
}

func (a *API) revokeAPIKey(ctx context.Context, g binnacle.Group, in api.APIKeyRevocation) (change credentiallists.Change, name, warning string, err error) {
	if in.Name != "" {
		files, err := a.keysWithName(ctx, g, in.Name)
		if err == nil {
			change, err = a.Credentials.RevokeKeysNamed(ctx, g, in.Name, files)
		}
		return change, in.Name, "", err
	}
	file, err := a.currentKeys(ctx, g)
	if err != nil {
		return change, "", "", err
	}
	change, name, known, err := a.Credentials.RevokeKey(ctx, g, in.Secret, file)
	if !known {
		warning = "this value was not issued here and is not in the group's revision; nodes refuse it anyway, but check it for typing errors"
	}
	return change, name, warning, err
}
