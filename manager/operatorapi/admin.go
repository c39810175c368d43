package operatorapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func (a *API) handleLicense(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, a.license())
}

// handleSimulate says what would happen to each node, and changes nothing.
func (a *API) handleSimulate(w http.ResponseWriter, r *http.Request) error {
	s, err := scenario(r.URL.Query())
	if err != nil {
		return err
	}
	now := time.Now()
	return httpkit.WriteJSON(w, a.Keeper.Simulate(s, a.nodes(now, shortWindow), now))
}

func (a *API) handleInstallLicense(w http.ResponseWriter, r *http.Request) error {
	in, err := httpkit.ReadJSON[api.InstallLicense](w, r)
	if err != nil {
		return err
	}
	before := a.license()
	if err := a.Keeper.Install(r.Context(), in.License, principal(r.Context()).Name); err != nil {
		return err
	}
	after := a.license()
	changed(r.Context(), "license", before.ID, after.ID)
	return httpkit.WriteJSON(w, after)
}

// handleTokens lists join tokens and API tokens, oldest first.
func (a *API) handleTokens(w http.ResponseWriter, r *http.Request) error {
	join, err := a.Tokens.List(r.Context())
	if err != nil {
		return err
	}
	list := append(join, a.Access.List()...)
	slices.SortStableFunc(list, func(a, b api.Token) int { return a.Created.Compare(b.Created) })
	return httpkit.WriteList(w, list)
}

func (a *API) handleCreateToken(w http.ResponseWriter, r *http.Request) error {
	n, err := httpkit.ReadJSON[api.NewToken](w, r)
	if err != nil {
		return err
	}
	n.CreatedBy = principal(r.Context()).Token
	var created api.CreatedToken
	switch n.Kind {
	case "join":
		created, err = a.Tokens.Create(r.Context(), n)
	case "api":
		if n.ShortLived {
			return httpkit.Fail(http.StatusBadRequest, "short_lived applies only to join tokens; for an API token, set expires_in")
		}
		created, err = a.Access.Create(r.Context(), n)
	default:
		err = httpkit.Fail(http.StatusBadRequest, "kind %q: want join or api", n.Kind)
	}
	if err != nil {
		return err
	}
	for what, value := range map[string]string{
		n.Kind + " token": created.ID, "name": created.Name, "role": created.Role, "rights": strings.Join(created.Rights, " "),
		"group": string(created.Group),
	} {
		changed(r.Context(), what, "", value)
	}
	if created.ShortLived {
		changed(r.Context(), "short-lived", "", "true")
	}
	a.record(r.Context(), api.Event{Kind: events.TokenCreated, Actor: principal(r.Context()).Name, Message: "created the " + n.Kind + " token " + tokenText(created.Token)})
	return httpkit.WriteJSONStatus(w, http.StatusCreated, created)
}

// tokenByID returns a token of either kind, or one that has no more than the id.
func (a *API) tokenByID(ctx context.Context, id string) api.Token {
	join, err := a.Tokens.List(ctx)
	if err != nil {
		join = nil // its name is all that is lost
	}
	for _, t := range append(join, a.Access.List()...) {
		if t.ID == id {
			return t
		}
	}
	return api.Token{ID: id}
}

// tokenText names a token for people.
func tokenText(t api.Token) string {
	if t.Name == "" {
		return t.ID
	}
	return t.Name + " (" + t.ID + ")"
}

func (a *API) handleRevokeToken(w http.ResponseWriter, r *http.Request) error {
	id := r.PathValue("id")
	if t := a.tokenByID(r.Context(), id); t.Declared {
		return httpkit.Fail(http.StatusUnprocessableEntity, "token %s is declared in a file: to revoke it, remove the file from the --credentials-dir of every manager", tokenText(t))
	}
	if r.URL.Query().Get("confirm") != "true" && a.Access.IsLastAdmin(id) {
		return httpkit.Fail(http.StatusConflict, "token %s is the last admin token; without it, new tokens can only be created through the login link that the manager prints when it is started in a terminal: repeat the call with ?confirm=true to revoke it anyway", id)
	}
	ctx := context.WithoutCancel(r.Context()) // it may end this very login
	what := a.tokenByID(ctx, id)
	err := a.Access.Revoke(ctx, id)
	if errors.Is(err, access.ErrNoToken) {
		err = a.Tokens.Revoke(ctx, id)
	}
	if err != nil {
		return err
	}
	a.record(ctx, api.Event{Kind: events.TokenRevoked, Actor: principal(r.Context()).Name, Message: "revoked the token " + tokenText(what)})
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// handleSessions lists the browsers that are logged in.
func (a *API) handleSessions(w http.ResponseWriter, r *http.Request) error {
	list := a.Access.Sessions()
	for i := range list {
		list[i].Current = list[i].ID == principal(r.Context()).Session
	}
	return httpkit.WriteList(w, list)
}

func (a *API) handleEndSession(w http.ResponseWriter, r *http.Request) error {
	if err := a.Access.EndSession(context.WithoutCancel(r.Context()), r.PathValue("id")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// handleLoginCode makes a one-time login with the caller's own role.
func (a *API) handleLoginCode(w http.ResponseWriter, r *http.Request) error {
	return httpkit.WriteJSONStatus(w, http.StatusCreated, a.Access.NewCode(principal(r.Context())))
}
