// Package tokens lets admins create and revoke join tokens and API tokens, and end sessions. The
// packages membership and access store them.
package tokens

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/membership"
)

// API serves tokens and sessions.
type API struct {
	Access *access.Access
	Tokens *membership.Tokens
	Record func(context.Context, api.Event)
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	session := feature.Target{Kind: "session", Wildcard: "id", Description: "The id of a session."}
	token := feature.Target{Kind: "token", Wildcard: "id", Description: "The id of a token."}
	token.Name = func(ctx context.Context, id string) string { return tokenText(a.tokenByID(ctx, id)) }
	return feature.Feature{Name: "tokens", Routes: []feature.Route{{
		Pattern: "GET /v1/me", Role: access.Viewer,
		ID: "getMe", Tag: "access", Summary: "Get the caller's name, role and rights", Command: "whoami",
		Handler: feature.OK(a.getMe),
	}, {
		Pattern: "POST /v1/login-codes", Role: access.Operator, Scope: feature.AnyGroup,
		ID: "createLoginCode", Tag: "access", Summary: "Create a one-time code for `/login?code=`, with the caller's role", Command: "login",
		Handler: feature.Created(a.createLoginCode),
	}, {
		Pattern: "GET /v1/tokens", Role: access.Admin,
		ID: "listTokens", Tag: "access", Summary: "List join tokens and API tokens, without their secrets", Command: "token list",
		Handler: feature.List(a.listTokens),
	}, {
		Pattern: "POST /v1/tokens", Role: access.Admin,
		ID: "createToken", Tag: "access", Summary: "Create a token; only this response contains its secret", Command: "token create",
		Handler: feature.CreatedWith(a.createToken),
	}, {
		Pattern: "DELETE /v1/tokens/{id}", Role: access.Admin, Target: token, Urgent: true,
		ID: "revokeToken", Tag: "access", Summary: "Revoke a token", Command: "token revoke ID",
		Params:  []spec.Param{spec.Query("confirm", spec.Boolean, "Allows revoking the last admin token.")},
		Handler: feature.Done(a.revokeToken),
	}, {
		Pattern: "GET /v1/sessions", Role: access.Admin,
		ID: "listSessions", Tag: "access", Summary: "List browser sessions", Command: "login list",
		Handler: feature.List(a.listSessions),
	}, {
		Pattern: "DELETE /v1/sessions/{id}", Role: access.Admin, Target: session, Urgent: true,
		ID: "endSession", Tag: "access", Summary: "End a browser session", Command: "login end SESSION",
		Handler: feature.Done(a.endSession),
	}}}
}

func (a API) getMe(r *http.Request) (api.Me, error) {
	p := feature.Caller(r.Context())
	return api.Me{
		Name: p.Name, Role: p.Role.String(), Rights: append([]string{}, p.Rights...), Expires: p.Expires,
	}, nil
}

// listTokens lists join tokens and API tokens, oldest first.
func (a API) listTokens(r *http.Request) ([]api.Token, error) {
	join, err := a.Tokens.List(r.Context())
	if err != nil {
		return nil, err
	}
	list := append(join, a.Access.List()...)
	slices.SortStableFunc(list, func(a, b api.Token) int { return a.Created.Compare(b.Created) })
	return list, nil
}

func (a API) createToken(r *http.Request, body feature.Body[api.NewToken]) (api.CreatedToken, error) {
	n, err := body.Read()
	if err != nil {
		return api.CreatedToken{}, err
	}
	n.CreatedBy = feature.Caller(r.Context()).Token
	joinTokens, err := a.Tokens.List(r.Context())
	if err != nil {
		return api.CreatedToken{}, err
	}
	if err := a.Access.CheckName(n, joinTokens); err != nil {
		return api.CreatedToken{}, err
	}
	var created api.CreatedToken
	switch n.Kind {
	case "join":
		created, err = a.Tokens.Create(r.Context(), n)
	case "api":
		if n.ShortLived {
			return api.CreatedToken{}, httpkit.Fail(http.StatusBadRequest, "short_lived applies only to join tokens; for an API token, set expires_in")
		}
		if n.AllGroups {
			return api.CreatedToken{}, httpkit.Fail(http.StatusBadRequest, "all_groups applies only to join tokens; an API token without a group has all")
		}
		created, err = a.Access.Create(r.Context(), n)
	default:
		err = httpkit.Fail(http.StatusBadRequest, "kind %q: want join or api", n.Kind)
	}
	if err != nil {
		return api.CreatedToken{}, err
	}
	for what, value := range map[string]string{
		n.Kind + " token": created.ID, "name": created.Name, "role": created.Role, "rights": strings.Join(created.Rights, " "),
		"group": string(created.Group),
	} {
		feature.Changed(r.Context(), what, "", value)
	}
	if n.AllGroups {
		feature.Changed(r.Context(), "group", "", "all groups")
	}
	if created.ShortLived {
		feature.Changed(r.Context(), "short-lived", "", "true")
	}
	a.Record(r.Context(), api.Event{Kind: events.TokenCreated, Actor: feature.Caller(r.Context()).Name, Message: "created the " + n.Kind + " token " + tokenText(created.Token)})
	return created, nil
}

// tokenByID returns a token of either kind, or one that has no more than the id.
func (a API) tokenByID(ctx context.Context, id string) api.Token {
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

func (a API) revokeToken(r *http.Request) error {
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
	a.Record(ctx, api.Event{Kind: events.TokenRevoked, Actor: feature.Caller(r.Context()).Name, Message: "revoked the token " + tokenText(what)})
	return nil
}

// listSessions lists the browsers that are logged in.
func (a API) listSessions(r *http.Request) ([]api.Session, error) {
	list := a.Access.Sessions()
	for i := range list {
		list[i].Current = list[i].ID == feature.Caller(r.Context()).Session
	}
	return list, nil
}

func (a API) endSession(r *http.Request) error {
	return a.Access.EndSession(context.WithoutCancel(r.Context()), r.PathValue("id"))
}

// createLoginCode makes a one-time login with the caller's own role.
func (a API) createLoginCode(r *http.Request) (api.LoginCode, error) {
	return a.Access.NewCode(feature.Caller(r.Context())), nil
}
