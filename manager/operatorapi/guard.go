package operatorapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// urgently lets the calls of an urgent route use the disk's reserve. A stranger must not use it up.
func (a *API) urgently(rt feature.Route, next httpkit.HandlerFunc) httpkit.HandlerFunc {
	if !rt.Urgent {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		if p, err := a.Access.Who(r); err == nil && (p.Role >= access.Operator || len(p.Rights) > 0) {
			r = r.WithContext(state.Urgent(r.Context()))
		}
		return next(w, r)
	}
}

// guard is the one way to every handler: it decides who calls, and lets the
// request through when that caller may use the route.
func (a *API) guard(rt feature.Route) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if a.cross.Check(r) != nil {
			return httpkit.Fail(http.StatusForbidden, "cross-origin requests may not make changes. If the manager is behind a proxy, make the proxy forward the Host header. For nginx: proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;")
		}
		if rt.Open {
			return rt.Handler.Serve(w, r)
		}
		p, err := a.caller(r)
		if err != nil {
			return err
		}
		feature.CallOf(r.Context()).Caller = p
		may := p.May(rt.Role, rt.Right) || p.HasRightIn(rt.Right, binnacle.Group(r.PathValue("group")))
		if !may && rt.Role == access.Operator && p.OperatesSome() {
			if may, err = rt.Scope(r, p); err != nil {
				return err
			}
		}
		if may {
			return a.serve(w, r, rt, p)
		}
		if p.Role == access.Nobody && len(p.Rights) == 0 {
			if wantsPage(r) {
				http.Redirect(w, r, "/login?next="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
				return nil
			}
			w.Header().Set("WWW-Authenticate", "Bearer")
			return httpkit.Fail(http.StatusUnauthorized, "log in at %s, or send Authorization: Bearer TOKEN", urlprefix.Of(r).Join("/login"))
		}
		need := "role " + rt.Role.String()
		if rt.Right != "" {
			need += " or the right " + rt.Right
		}
		if g := r.PathValue("group"); g != "" && rt.Role == access.Operator {
			need += " or the right " + access.RightToOperate(binnacle.Group(g))
		}
		has := "the role " + p.Role.String()
		if len(p.Rights) > 0 {
			has += " and the rights " + strings.Join(p.Rights, ", ")
		}
		return httpkit.Fail(http.StatusForbidden, "%s needs the %s; %s has %s", r.URL.Path, need, p.Name, has)
	}
}

// serve has the handler answer p. A call ends with the login of its caller, event
// streams too.
func (a *API) serve(w http.ResponseWriter, r *http.Request, rt feature.Route, p access.Principal) error {
	if err := a.checkFresh(rt); err != nil {
		return err
	}
	ctx, cancel := p.While(r.Context())
	defer cancel()
	if !rt.Changes() {
		var release func()
		ctx, release = a.Budget.View(ctx, p.Name, func() { endAnswer(w) })
		defer release()
	}
	err := membudget.Cause(ctx, rt.Handler.Serve(w, r.WithContext(ctx)))
	if err != nil && errors.Is(context.Cause(ctx), access.ErrLoginEnded) {
		return httpkit.Fail(http.StatusUnauthorized, "your session ended during this request: log in again, and check whether the request took effect")
	}
	return err
}

// endAnswer leaves a handler a moment to say why it ends, and frees it from a client that does not read.
func endAnswer(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Second)) // Not every writer has a deadline.
}

// caller decides who a request comes from: the holder of a token or of a
// session, or somebody on this machine.
func (a *API) caller(r *http.Request) (access.Principal, error) {
	p, err := a.Access.Who(r)
	if errors.Is(err, access.ErrBadToken) {
		a.failures.Add(r, "a bearer token that is unknown, revoked or expired")
		return p, httpkit.Fail(http.StatusUnauthorized, "%v: see --tokens-dir or --credentials-dir of the manager, or create a token with `binnacle token create`", err)
	}
	return p, err
}

// wantsPage reports whether a browser asks for a page and not for data.
func wantsPage(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") && !strings.HasPrefix(r.URL.Path, "/v1/")
}
