package web

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
)

// loginNotes says why a visitor sees the login page, by the query's "error".
// The page has no script, so that the words are put in here.
var loginNotes = map[string]string{
	"token":          "That token was not accepted. Check that it was pasted in full and has not been revoked.",
	"code":           "This one-time link has already been used or has expired. Ask for a new one, or log in with a token.",
	"limit":          "Too many failed logins from this address. Wait a minute and try again.",
	"sso":            "Single sign-on did not work. Try again, or log in with a token; the manager's log has the reason.",
	"sso-away":       "The identity provider is not responding. Log in with a token, or try again later.",
	"sso-role":       "Your account has no role here. Ask a Binnacle administrator.",
	"sso-issuer":     "Single sign-on is misconfigured: --oidc-issuer differs from the provider's issuer, perhaps by a trailing slash. The manager's log has both.",
	"sso-unverified": "Your account has no role here, and your e-mail address is not verified. Verify it with your identity provider, or ask an Binnacle administrator.",
	"sso-groups":     "Your identity provider left out your groups because you are in too many. Ask a Binnacle administrator to use app roles.",
	"ended":          "Your session has ended. Log in again to continue.",
}

// Marks in login.html that are replaced.
const (
	markReload   = "<!-- reload -->"
	markNote     = "<!-- note -->"
	markNext     = "<!-- next -->"
	markRemember = "<!-- remember -->"
	markSSO      = "<!-- sso -->"
)

// LoginForm says what the login page offers.
type LoginForm struct {
	// SSO offers single sign-on.
	SSO bool
	// Remember is how long a person may choose to stay logged in; 0 offers no such choice.
	Remember time.Duration
	// Reload is a path of the manager that the page loads at once. It may be empty.
	Reload string
}

type formKey struct{}

// WithLoginForm returns r so that the login page shows that form.
func WithLoginForm(r *http.Request, form LoginForm) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), formKey{}, form))
}

// serveLogin writes the login page. The query's "next" comes back with the form:
// whoever takes the form must check that it is a path of this host.
func serveLogin(w http.ResponseWriter, r *http.Request, files fs.FS) {
	page, err := fs.ReadFile(files, "login.html")
	if err != nil {
		http.Error(w, "the login page cannot be read", http.StatusInternalServerError)
		return
	}
	prefix := urlprefix.Of(r)
	page = prefix.HTML(page)
	// fill replaces a mark. It escapes the texts.
	fill := func(mark, format string, texts ...any) {
		for i, text := range texts {
			texts[i] = html.EscapeString(fmt.Sprint(text))
		}
		page = bytes.Replace(page, []byte(mark), fmt.Appendf(nil, format, texts...), 1)
	}
	form, _ := r.Context().Value(formKey{}).(LoginForm)
	next := r.URL.Query().Get("next")
	if form.Reload != "" {
		fill(markReload, `<meta http-equiv="refresh" content="0;url=%s" />`, prefix.Join(form.Reload))
	}
	if text := loginNotes[r.URL.Query().Get("error")]; text != "" {
		fill(markNote, `<p class="note" role="alert">%s</p>`, text)
	}
	if next != "" {
		fill(markNext, `<input type="hidden" name="next" value="%s" />`, next)
	}
	if form.Remember > 0 {
		fill(markRemember, `<label class="remember"><input type="checkbox" name="remember" /> Stay logged in for %s</label>`, lengthOf(form.Remember))
	}
	if form.SSO {
		// These are links, because the content security policy keeps a form from leading to the provider.
		link := prefix.Join("/login/sso?next=" + url.QueryEscape(next))
		fill(markSSO, `<p><a class="sso" href="%s">Log in with single sign-on</a></p>`+markSSO, link)
		if form.Remember > 0 {
			fill(markSSO, `<p><a href="%s">Use single sign-on, and stay logged in for %s</a></p>`, link+"&remember=1", lengthOf(form.Remember))
		}
	}
	for _, unused := range []string{markReload, markNote, markNext, markRemember, markSSO} {
		fill(unused, "")
	}
	h := w.Header()
	h.Set("Content-Type", contentType("login.html"))
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(page) // a visitor who has left is no error
}

// lengthOf writes a duration of many hours in whole hours or days.
func lengthOf(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= 2*day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return fmt.Sprintf("%d hours", d/time.Hour)
}
