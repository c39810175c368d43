package login

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/web"
)

// logIn takes a token from the login page's form.
func (a API) logIn(w http.ResponseWriter, r *http.Request) error {
	r.Body = http.MaxBytesReader(w, r.Body, 16<<10)
	if err := r.ParseForm(); err != nil {
		return httpkit.Fail(http.StatusBadRequest, "the login form: %v", err)
	}
	next := localPath(r.PostFormValue("next"))
	token := strings.TrimSpace(r.PostFormValue("token"))
	err := a.Access.LoginWithToken(w, r, token, isChosen(r.PostFormValue("remember")))
	feature.CallOf(r.Context()).Refuse(err)
	switch {
	case errors.Is(err, access.ErrBadToken):
		a.Failures.Add(r, "a token that is unknown, revoked or expired")
		http.Redirect(w, r, "/login?error=token&next="+url.QueryEscape(next), http.StatusSeeOther)
		return nil
	case errors.Is(err, access.ErrTooManyLogins):
		http.Redirect(w, r, "/login?error=limit&next="+url.QueryEscape(next), http.StatusSeeOther)
		return nil
	case err != nil:
		return err
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
	return nil
}

// isChosen reports whether a checkbox or a parameter is set.
func isChosen(value string) bool { return value == "on" || value == "1" || value == "true" }

// loginPage logs in the holder of a one-time code, else shows the form.
func (a API) loginPage(page httpkit.HandlerFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		code := r.URL.Query().Get("code")
		w.Header().Set("Cache-Control", "no-store")
		if code == "" && a.resumes(r) {
			http.Redirect(w, r, r.URL.Query().Get("next"), http.StatusSeeOther)
			return nil
		}
		if code == "" {
			form := web.LoginForm{SSO: a.SSO != nil, Remember: a.Access.Remember(), Reload: resumePath(r)}
			return page(w, web.WithLoginForm(r, form))
		}
		err := a.Access.LoginWithCode(w, r, code)
		feature.CallOf(r.Context()).Refuse(err)
		switch {
		case errors.Is(err, access.ErrBadCode):
			a.Failures.Add(r, "a login link that is used or expired")
			http.Redirect(w, r, "/login?error=code", http.StatusSeeOther)
			return nil
		case errors.Is(err, access.ErrTooManyLogins):
			http.Redirect(w, r, "/login?error=limit", http.StatusSeeOther)
			return nil
		case err != nil:
			return err
		}
		http.Redirect(w, r, localPath(r.URL.Query().Get("next")), http.StatusSeeOther)
		return nil
	}
}

// errLoggedOut is why a login by single sign-on ends with the browser's.
var errLoggedOut = errors.New("the user logged out")

func (a API) logOut(w http.ResponseWriter, r *http.Request) error {
	if p, err := a.Access.Who(r); err == nil && p.Session != "" {
		feature.CallOf(r.Context()).Caller = p
		if a.Access.People()[p.Token].Subject != "" {
			a.people.end(context.WithoutCancel(r.Context()), p.Token, errLoggedOut)
		}
	}
	if err := a.Access.Logout(w, r); err != nil {
		return err
	}
	http.Redirect(w, r, "/login", http.StatusSeeOther)
	return nil
}

// localPath returns s when it is a path on this host, and "/" for anything a
// link from elsewhere could smuggle in.
func localPath(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "" || u.Host != "" || !strings.HasPrefix(s, "/") || strings.HasPrefix(s, "//") || strings.Contains(s, `\`) {
		return "/"
	}
	return s
}
