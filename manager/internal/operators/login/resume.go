package login

import (
	"net/http"
	"net/url"
	"sync"

	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/web"
)

// A browser keeps a SameSite=Strict cookie back when it follows a link from another site, and also
// along the redirects of that link. So a person who is logged in arrives at the login page. That page
// loads itself once more, with the parameter "resume". This request comes from the manager's own site
// and has the cookie, and the manager sends the browser on to the view.

// resumeParam marks the second request.
const resumeParam = "resume"

// resumePath returns the path of the second request, or "" if it cannot help.
func resumePath(r *http.Request) string {
	query := r.URL.Query()
	// Over plain HTTP, browsers do not say where a request comes from.
	site := r.Header.Get("Sec-Fetch-Site")
	mayLackCookie := (site == "cross-site" || site == "") && !access.HasSessionCookie(r)
	if !mayLackCookie || query.Has(resumeParam) || query.Has("error") || !isView(query.Get("next")) {
		return ""
	}
	return "/login?" + url.Values{"next": {query.Get("next")}, resumeParam: {"1"}}.Encode()
}

// resumes reports whether r is the second request, from a browser that is logged in.
func (a API) resumes(r *http.Request) bool {
	query := r.URL.Query()
	if !query.Has(resumeParam) || !isView(query.Get("next")) {
		return false
	}
	p, err := a.Access.Who(r)
	return err == nil && p.Session != ""
}

var views = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for _, pattern := range web.Pages() {
		mux.Handle(pattern, http.NotFoundHandler())
	}
	return mux
})

// isView reports whether a path is that of a view. Another site must not make a browser call the API
// with its cookie.
func isView(path string) bool {
	u, err := url.Parse(path)
	if err != nil || localPath(path) != path || urlprefix.MayClimb(path) {
		return false
	}
	_, pattern := views().Handler(&http.Request{Method: http.MethodGet, URL: u})
	return pattern != ""
}
