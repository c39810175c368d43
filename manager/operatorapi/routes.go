package operatorapi

import (
	"net/http"

	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Routes lists the routes of all features. Any other request is refused.
func (a *API) Routes() (routes []feature.Route) {
	for _, f := range a.features {
		routes = append(routes, f.Routes...)
	}
	return routes
}

// Handler serves all of :9897. Each request passes guard with its route.
func (a *API) Handler() http.Handler {
	routes := []feature.Route{{Pattern: "/", Role: access.Viewer, ReadOnly: true, Handler: feature.Handler{Serve: handleUnknown}}}
	for _, f := range a.features {
		routes = append(routes, f.Routes...)
	}
	mux := http.NewServeMux()
	for _, rt := range routes {
		if err := rt.Check(); err != nil {
			panic("BUG: " + err.Error())
		}
		rt.Handler.Serve = a.catalog.Selecting(rt)
		if takesNodeNames(rt) {
			rt.Handler.Serve = a.byNodeName(rt.Handler.Serve)
		}
		mux.Handle(rt.Pattern, httpkit.Serve(a.Log, a.markingStale(a.urgently(rt, a.atLeader(rt, a.audited(rt, a.guard(rt)))))))
	}
	return securityHeaders(compressed(mux), a.StrictTransport)
}

// unknownPage is what a person sees at an address that is none.
const unknownPage = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>No such page · Binnacle</title>
<link rel="icon" href="/favicon.svg" type="image/svg+xml">
<link rel="stylesheet" href="/login.css">
<main>
<h1>There is no such page</h1>
<p>The address may be mistyped, or what it showed is gone. <a href="/">Go to the overview</a></p>
</main>
`

func handleUnknown(w http.ResponseWriter, r *http.Request) error {
	if !wantsPage(r) {
		return httpkit.Fail(http.StatusNotFound, "there is no %s %s", r.Method, r.URL.Path)
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusNotFound)
	_, err := w.Write(urlprefix.Of(r).HTML([]byte(unknownPage)))
	return err
}
