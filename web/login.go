package web

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"net/url"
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
	markNote = "<!-- note -->"
	markNext = "<!-- next -->"
	markSSO  = "<!-- sso -->"
)

type offerKey struct{}

// OfferSSO returns r so that the login page offers single sign-on, or does not.
func OfferSSO(r *http.Request, offer bool) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), offerKey{}, offer))
}

// serveLogin writes the login page. The query's "next" comes back with the form:
// whoever takes the form must check that it is a path of this host.
func serveLogin(w http.ResponseWriter, r *http.Request, files fs.FS) {
	page, err := fs.ReadFile(files, "login.html")
	if err != nil {
		http.Error(w, "the login page cannot be read", http.StatusInternalServerError)
		return
	}
	note, next := "", ""
	if text := loginNotes[r.URL.Query().Get("error")]; text != "" {
		note = fmt.Sprintf(`<p class="note" role="alert">%s</p>`, html.EscapeString(text))
	}
	if path := r.URL.Query().Get("next"); path != "" {
		next = fmt.Sprintf(`<input type="hidden" name="next" value="%s" />`, html.EscapeString(path))
	}
	if offer, _ := r.Context().Value(offerKey{}).(bool); offer {
		link := "/login/sso?next=" + url.QueryEscape(r.URL.Query().Get("next"))
		page = bytes.Replace(page, []byte(markSSO), fmt.Appendf(nil, `<p><a class="sso" href="%s">Log in with single sign-on</a></p>`, html.EscapeString(link)), 1)
	}
	page = bytes.Replace(page, []byte(markNote), []byte(note), 1)
	page = bytes.Replace(page, []byte(markNext), []byte(next), 1)
	h := w.Header()
	h.Set("Content-Type", contentType("login.html"))
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(page) // a visitor who has left is no error
}
