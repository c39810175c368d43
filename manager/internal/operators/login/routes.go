// Package login serves the page, and logs browsers and commands in by token, one-time code or
// single sign-on. Its loop ends logins with the sessions at the identity provider.
package login

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/web"
)

// API serves the page and its logins.
type API struct {
	Access   *access.Access
	Store    *state.Store
	SSO      *sso.Provider // nil when single sign-on is off
	Failures *Failures
	Log      *slog.Logger

	people *people
	logins *commandLogins
}

var redirected = []spec.Response{{Status: 303, Text: "The browser is redirected to the address in Location."}}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	a.logins = new(commandLogins)
	a.people = &people{provider: a.SSO, access: a.Access, leads: a.Store.Leads, log: a.Log, unsaved: map[string]sso.Person{}}
	routes := []feature.Route{{
		Pattern: "POST /login", Open: true,
		ID: "logIn", Tag: "access", Summary: "Log a browser in with the form fields `token`, `next` and `remember`", Command: spec.NoCommand,
		Handler: feature.Handler{Serve: a.logIn, Body: spec.Form, Responses: redirected},
	}, {
		Pattern: "POST /logout", Open: true,
		ID: "logOut", Tag: "access", Summary: "End the browser's session", Command: spec.NoCommand,
		Handler: feature.Handler{Serve: a.logOut, Responses: redirected},
	}, {
		Pattern: "GET /login/sso", Open: true,
		ID: "beginSingleSignOn", Tag: "access", Summary: "Send a browser to the identity provider", Command: "login sso",
		Params: []spec.Param{
			spec.Query("next", spec.Text, "The path to open after the login."),
			spec.Query("remember", spec.Text, "With 1, the browser stays logged in for the manager's --remember-login."),
			spec.Query("port", spec.Number, "The local port of a command that waits for the login."),
			spec.Query("challenge", spec.Text, "With port, the SHA-256 hash of that command's secret, in base64url."),
		},
		Handler: feature.Handler{Serve: a.beginSingleSignOn, Responses: redirected}, Errors: []int{404},
	}, {
		Pattern: "GET " + sso.CallbackPath, Open: true,
		AtLeader: feature.Always, // it stores a login
		ID:       "finishSingleSignOn", Tag: "access", Summary: "Receive a browser back from the identity provider", Command: spec.NoCommand,
		Handler: feature.Handler{Serve: a.finishSingleSignOn, Responses: slices.Concat(spec.Foreign, redirected)}, Errors: []int{404},
	}, {
		Pattern: "POST /login/sso/logout", Open: true,
		ID: "backChannelLogout", Tag: "access", Summary: "Receive the identity provider's back-channel logout", Command: spec.NoCommand,
		Handler: feature.Handler{Serve: a.backChannelLogout, Body: spec.Form, Responses: []spec.Response{{Status: 200, Text: "Success."}}}, Errors: []int{404},
	}, {
		Pattern: "POST /v1/login/device", Open: true,
		ID: "beginDeviceLogin", Tag: "access", Summary: "Begin a single sign-on that a person confirms on any device", Command: "login sso --device",
		Handler: feature.OKWith(a.beginDeviceLogin), Errors: []int{404},
	}, {
		Pattern: "POST /v1/login/token", Open: true,
		ID: "collectLogin", Tag: "access", Summary: "Collect the token of a single sign-on, once", Command: "login sso",
		Handler: feature.Handler{Serve: a.collectLogin, Body: spec.JSON(api.CollectLogin{}), Responses: append(spec.OK(api.CreatedToken{}),
			spec.Response{Status: 202, Text: "The person has not confirmed yet, and the token is empty. Ask again.", Content: spec.JSON(api.CreatedToken{})})}, Errors: []int{404, 409},
	}}
	routes = append(routes, a.pageRoutes()...)
	return feature.Feature{Name: "login", Run: a.people.run, Routes: routes}
}

// pageRoutes serves the files and views of the page. Its code tells nothing of the cluster, and
// what it reads is guarded.
func (a API) pageRoutes() (routes []feature.Route) {
	page := feature.Handler{Serve: feature.Plain(web.Handler())}
	for _, path := range append(web.Open(), "/assets/") {
		rt := feature.Route{Pattern: "GET " + path, Open: true, Page: true, Handler: page}
		if path == "/login" {
			rt.Handler.Serve, rt.AtLeader = a.loginPage(page.Serve), a.hasForeignCode
		}
		routes = append(routes, rt)
	}
	for _, path := range web.Pages() {
		routes = append(routes, feature.Route{Pattern: "GET " + path, Role: access.Viewer, Page: true, Handler: page})
	}
	return routes
}

// hasForeignCode reports whether r has a login code that only the leader can know.
func (a API) hasForeignCode(r *http.Request) bool {
	code := r.URL.Query().Get("code")
	return code != "" && !a.Access.HasCode(code)
}
