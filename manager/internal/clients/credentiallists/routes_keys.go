package credentiallists

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// fileKeys returns the API keys in a revision. Revision 0 has none that the manager knows.
func (a API) fileKeys(ctx context.Context, g binnacle.Group, n binnacle.Revision) (FileKeys, error) {
	if n == 0 {
		return FileKeys{}, nil
	}
	_, config, err := a.Rollout.Revision(ctx, g, n)
	return FileKeys(credentials.KeysIn(config)), err
}

func (a API) currentKeys(ctx context.Context, g binnacle.Group) (FileKeys, error) {
	return a.fileKeys(ctx, g, a.Rollout.GroupRevision(g).Number)
}

// keysWithName returns the keys of each recent revision that has a key with this name. A
// rollout or a rollback could bring any of them into use.
func (a API) keysWithName(ctx context.Context, g binnacle.Group, name string) (found []FileKeys, err error) {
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

func (a API) listAPIKeys(r *http.Request) (api.APIKeys, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.APIKeys{}, err
	}
	file, err := a.currentKeys(r.Context(), c.group)
	if err != nil {
		return api.APIKeys{}, err
	}
	keys, at := a.Credentials.Keys(c.group, file)
	coverage, _ := CoverageOf(a.Registry.Reports(c.group), at)
	return api.APIKeys{Items: keys, Coverage: coverage}, nil
}

func (a API) createAPIKey(r *http.Request, body feature.Body[api.NewAPIKey]) (api.CreatedAPIKey, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.CreatedAPIKey{}, err
	}
	in, err := body.Read()
	if err != nil {
		return api.CreatedAPIKey{}, err
	}
	file, err := a.currentKeys(r.Context(), c.group)
	if err != nil {
		return api.CreatedAPIKey{}, err
	}
	created, change, err := a.Credentials.IssueKey(r.Context(), c.group, in, file)
	if err != nil {
		return api.CreatedAPIKey{}, err
	}
	feature.Changed(r.Context(), "API key", "", in.Name)
	feature.Changed(r.Context(), "roles", "", strings.Join(in.Roles, " "))
	created.ProtectsNothing = a.Rollout.IsUnenforced(r.Context(), c.group, credentials.Namespace)
	created.Coverage = a.awaitCoverage(r.Context(), c, change.Position)
	return created, nil
}

func (a API) revokeAPIKey(r *http.Request, body feature.Body[api.APIKeyRevocation]) (api.CredentialChange, error) {
	c, err := a.parseCall(r)
	if err != nil {
		return api.CredentialChange{}, err
	}
	in, err := body.Read()
	if err != nil {
		return api.CredentialChange{}, err
	}
	if (in.Name == "") == (in.Secret == "") {
		return api.CredentialChange{}, httpkit.Fail(http.StatusBadRequest, "give either the name of the key or its value as secret")
	}
	change, name, warning, err := a.revokeByNameOrValue(r.Context(), c.group, in)
	if err != nil {
		return api.CredentialChange{}, err
	}
	feature.Changed(r.Context(), "API key", name, "")
	return a.confirm(r, c, change, warning), nil
}

func (a API) revokeByNameOrValue(ctx context.Context, g binnacle.Group, in api.APIKeyRevocation) (change Change, name, warning string, err error) {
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
