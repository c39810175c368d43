package login

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/loginlimit"
	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/sso"
)

// attemptCookie holds a login between the way to the provider and the way back.
const attemptCookie = "binnacle-login"

// attempt is what the browser keeps meanwhile.
type attempt struct {
	sso.Attempt
	Next string `json:"next"`
	// Remember is set if the person has chosen to stay logged in.
	Remember bool `json:"remember,omitempty"`
	// Port and Challenge are those of a command line that waits on the browser's
	// machine; 0 for a login to the page.
	Port      int    `json:"port,omitempty"`
	Challenge string `json:"challenge,omitempty"`
}

func errNoSSO() error {
	return httpkit.Fail(http.StatusNotFound, "single sign-on is disabled: start the manager with --oidc-issuer, or use an API token")
}

// beginSingleSignOn sends a browser to the provider.
func (a API) beginSingleSignOn(w http.ResponseWriter, r *http.Request) error {
	if a.SSO == nil {
		return errNoSSO()
	}
	q := r.URL.Query()
	at := attempt{Next: localPath(q.Get("next")), Remember: isChosen(q.Get("remember")), Challenge: q.Get("challenge")}
	if q.Has("port") {
		port, err := strconv.ParseUint(q.Get("port"), 10, 16)
		if err != nil || port == 0 || at.Challenge == "" {
			return httpkit.Fail(http.StatusBadRequest, "port=%q: want the local port of the waiting command, together with its challenge", q.Get("port"))
		}
		at.Port = int(port)
	}
	to, begun, err := a.SSO.Begin(a.SSO.Callback(r))
	if err != nil {
		return a.ssoFailed(w, r, err)
	}
	at.Attempt = begun
	b, err := json.Marshal(at)
	if err != nil {
		return err
	}
	// Lax: the way back begins at the provider.
	http.SetCookie(w, &http.Cookie{
		Name: attemptCookie, Value: base64.RawURLEncoding.EncodeToString(b), Path: urlprefix.Of(r).Join("/login/sso"), MaxAge: 600,
		HttpOnly: true, Secure: access.IsHTTPS(r), SameSite: http.SameSiteLaxMode,
	})
	w.Header().Set("Cache-Control", "no-store")
	http.Redirect(w, r, to, http.StatusSeeOther)
	return nil
}

// finishSingleSignOn takes a browser back from the provider and logs it in, or the
// command line that waits beside it.
func (a API) finishSingleSignOn(w http.ResponseWriter, r *http.Request) error {
	if a.SSO == nil {
		return errNoSSO()
	}
	var at attempt
	if c, err := r.Cookie(attemptCookie); err == nil {
		if b, err := base64.RawURLEncoding.DecodeString(c.Value); err == nil {
			_ = json.Unmarshal(b, &at) // one that does not decode fits no answer
		}
	}
	http.SetCookie(w, &http.Cookie{Name: attemptCookie, Path: urlprefix.Of(r).Join("/login/sso"), MaxAge: -1, HttpOnly: true})
	w.Header().Set("Cache-Control", "no-store")
	who, err := a.SSO.Finish(r.Context(), at.Attempt, a.SSO.Callback(r), r.URL.Query())
	if err != nil {
		return a.ssoFailed(w, r, err)
	}
	life := a.Access.SessionLifeFor(at.Remember) // nobody can use a browser's token after that
	if at.Port != 0 {
		life = 0
	}
	t, err := a.people.admit(r.Context(), who, life)
	if err != nil {
		return err
	}
	if at.Port != 0 {
		code, err := a.logins.ready(at.Challenge, who.Subject, t)
		if err != nil {
			a.people.end(r.Context(), t.ID, err)
			return err
		}
		http.Redirect(w, r, fmt.Sprintf("http://127.0.0.1:%d/?code=%s", at.Port, url.QueryEscape(code)), http.StatusSeeOther)
		return nil
	}
	if err := a.Access.LoginWithToken(w, r, t.Secret, at.Remember); err != nil {
		return err
	}
	// A redirect would still count as coming from the provider, and the browser
	// would keep the session's cookie back. A page of ours begins anew.
	next := urlprefix.Of(r).Join(localPath(at.Next))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, err = fmt.Fprintf(w, "<!doctype html><title>Binnacle</title><meta http-equiv=\"refresh\" content=\"0;url=%[1]s\"><a href=\"%[1]s\">You are logged in</a>\n", html.EscapeString(next))
	return err
}

// ssoFailed leads a person back to the login page, which says why. API tokens work
// there whatever is wrong with the provider.
func (a API) ssoFailed(w http.ResponseWriter, r *http.Request, err error) error {
	feature.CallOf(r.Context()).Refuse(err)
	a.Log.Warn("a login by single sign-on failed", "err", err, "from", r.RemoteAddr)
	why := "sso"
	switch {
	case errors.Is(err, sso.ErrUnavailable):
		why = "sso-away"
	case errors.Is(err, sso.ErrIssuer):
		why = "sso-issuer"
	case errors.Is(err, sso.ErrUnverified):
		why = "sso-unverified"
	case errors.Is(err, sso.ErrTooManyGroups):
		why = "sso-groups"
	case errors.Is(err, sso.ErrNoRole):
		why = "sso-role"
	}
	http.Redirect(w, r, "/login?error="+why, http.StatusSeeOther)
	return nil
}

// backChannelLogout takes the provider's notice that a session there has ended.
func (a API) backChannelLogout(w http.ResponseWriter, r *http.Request) error {
	if a.SSO == nil {
		return errNoSSO()
	}
	r.Body = http.MaxBytesReader(w, r.Body, 64<<10)
	subject, session, err := a.SSO.Ended(r.Context(), r.PostFormValue("logout_token"))
	if errors.Is(err, sso.ErrUnavailable) {
		return httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
	} else if err != nil {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	ended := a.people.endSession(context.WithoutCancel(r.Context()), subject, session)
	feature.Changed(r.Context(), "logins", strings.Join(ended, " "), "")
	w.WriteHeader(http.StatusOK)
	return nil
}

// beginDeviceLogin begins a login that a person confirms on any device.
func (a API) beginDeviceLogin(r *http.Request, body feature.Body[api.BeginLogin]) (api.DeviceLogin, error) {
	if a.SSO == nil {
		return api.DeviceLogin{}, errNoSSO()
	}
	in, err := body.Read()
	if err != nil {
		return api.DeviceLogin{}, err
	}
	if in.Challenge == "" {
		return api.DeviceLogin{}, httpkit.Fail(http.StatusBadRequest, "the challenge is missing")
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // callers without an address share one network
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), loginLife)
	l, err := a.logins.begin(in.Challenge, loginOwner{name: loginlimit.Network(from.Addr()).String()}, cancel)
	if err != nil {
		cancel()
		return api.DeviceLogin{}, err
	}
	d, err := a.SSO.BeginDevice(ctx)
	if err != nil {
		cancel()
		a.logins.end(l.code)
		return api.DeviceLogin{}, httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
	}
	go func() {
		defer cancel()
		who, err := d.Wait(ctx)
		var t api.CreatedToken
		if err == nil {
			t, err = a.people.admit(ctx, who, 0)
		}
		if err != nil && ctx.Err() == nil {
			a.Log.Warn("a login by device code failed", "err", err)
		}
		l.finish(t, err)
	}()
	return api.DeviceLogin{URL: d.URL, UserCode: d.Code, FullURL: d.FullURL, Expires: d.Expires, Code: l.code}, nil
}

// collectLogin gives a command line the token of its login, once.
func (a API) collectLogin(w http.ResponseWriter, r *http.Request) error {
	in, err := httpkit.ReadJSON[api.CollectLogin](w, r)
	if err != nil {
		return err
	}
	t, err := a.logins.collect(r.Context(), in.Code, in.Verifier)
	switch {
	case errors.Is(err, errLoginPending):
		return httpkit.WriteJSONStatus(w, http.StatusAccepted, api.CreatedToken{})
	case errors.Is(err, errNoLogin):
		feature.CallOf(r.Context()).Refuse(err)
		return httpkit.Fail(http.StatusNotFound, "%v", err)
	case errors.Is(err, sso.ErrNoRole):
		feature.CallOf(r.Context()).Refuse(err)
		return httpkit.Fail(http.StatusConflict, "%v", err)
	case err != nil:
		return httpkit.Fail(http.StatusServiceUnavailable, "%v", err)
	}
	role, _ := access.ParseRole(t.Role) // Access wrote it
	feature.CallOf(r.Context()).Caller = access.Principal{Name: t.Name, Role: role, Token: t.ID}
	return httpkit.WriteJSON(w, t)
}
