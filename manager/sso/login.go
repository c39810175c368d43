package sso

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Attempt is the state of a login in progress. The browser stores it, so only the
// browser that began the login can finish it.
type Attempt struct {
	State    string `json:"state"`
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"`
}

// Begin returns the provider's authorization URL, and the Attempt that the browser
// must bring back to redirect.
func (p *Provider) Begin(redirect string) (string, Attempt, error) {
	known, err := p.discovered()
	if err != nil {
		return "", Attempt{}, err
	}
	a := Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	return p.config(known, redirect).AuthCodeURL(a.State, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)), a, nil
}

// Errors of logins, each with what to do.
var (
	ErrOtherLogin = errors.New("this login was begun in another browser or too long ago: begin again")
	ErrNoRole     = errors.New("your account has no role here: ask an administrator for an --oidc-role rule that fits one of your groups")
)

// Finish completes a login, given the query parameters of the provider's redirect.
func (p *Provider) Finish(ctx context.Context, a Attempt, redirect string, answer url.Values) (Person, error) {
	if a.State == "" || subtle.ConstantTimeCompare([]byte(a.State), []byte(answer.Get("state"))) != 1 {
		return Person{}, ErrOtherLogin
	}
	if e := answer.Get("error"); e != "" {
		return Person{}, fmt.Errorf("the identity provider refused the login: %s %s", e, answer.Get("error_description"))
	}
	known, err := p.discovered()
	if err != nil {
		return Person{}, err
	}
	ctx = p.context(ctx)
	t, err := p.config(known, redirect).Exchange(ctx, answer.Get("code"), oauth2.VerifierOption(a.Verifier))
	if err != nil {
		return Person{}, explain(err)
	}
	return p.person(ctx, known, t, a.Nonce)
}

// Person is an authenticated user and their session at the provider. Its secrets
// stay in memory.
type Person struct {
	Subject string
	// Name is the person's e-mail address, or what else the provider calls them.
	Name string
	// Roles are the rules that match the person's claims.
	Roles []Rule
	// Session is the provider's name of the session; it may have none.
	Session string
	// Expires is when the provider must be asked again.
	Expires time.Time

	refresh string
}

// person builds a Person from the provider's tokens.
func (p *Provider) person(ctx context.Context, known *oidc.Provider, t *oauth2.Token, nonce string) (Person, error) {
	raw, _ := t.Extra("id_token").(string)
	id, err := known.VerifierContext(ctx, &oidc.Config{ClientID: p.options.ClientID}).Verify(ctx, raw)
	if err != nil {
		return Person{}, fmt.Errorf("the identity provider's answer does not hold: %w", err)
	}
	if nonce != "" && subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(nonce)) != 1 {
		return Person{}, ErrOtherLogin
	}
	claims := map[string]any{}
	if err := id.Claims(&claims); err != nil {
		return Person{}, fmt.Errorf("read the identity provider's claims: %w", err)
	}
	if known.UserInfoEndpoint() != "" { // many providers name groups only there
		info, err := known.UserInfo(ctx, oauth2.StaticTokenSource(t))
		if err != nil {
			return Person{}, explain(err)
		}
		more := map[string]any{}
		if err := info.Claims(&more); err != nil || info.Subject != id.Subject {
			return Person{}, fmt.Errorf("the identity provider's user info is not that of %s: %w", id.Subject, err)
		}
		maps.Copy(more, claims) // signed claims take precedence
		claims = more
	}
	who := Person{Subject: id.Subject, Name: nameOf(claims), Expires: id.Expiry, refresh: t.RefreshToken}
	who.Session, _ = claims["sid"].(string)
	for _, r := range p.rules {
		if r.matches(claims) {
			who.Roles = append(who.Roles, r)
		}
	}
	if len(who.Roles) == 0 {
		return who, ErrNoRole
	}
	return who, nil
}

// nameOf returns an account's display name. It ignores an unverified e-mail address,
// which may be someone else's.
func nameOf(claims map[string]any) string {
	names := []string{"email", "preferred_username", "name", "sub"}
	if verified, told := claims["email_verified"]; told && fmt.Sprint(verified) != "true" {
		names = names[1:]
	}
	for _, c := range names {
		if s, _ := claims[c].(string); s != "" {
			return s
		}
	}
	return ""
}

// ErrEnded is returned by Renew when the provider has ended the session.
var ErrEnded = errors.New("the session with the identity provider has ended: log in again")

// Renew asks the provider whether a session still holds and what its person may
// do now.
func (p *Provider) Renew(ctx context.Context, old Person) (Person, error) {
	if old.refresh == "" {
		return old, ErrEnded
	}
	known, err := p.discovered()
	if err != nil {
		return old, err
	}
	ctx = p.context(ctx)
	t, err := p.config(known, "").TokenSource(ctx, &oauth2.Token{RefreshToken: old.refresh}).Token()
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) && refused.Response.StatusCode < 500 {
		return old, ErrEnded
	} else if err != nil {
		return old, explain(err)
	}
	if t.Extra("id_token") == nil { // providers may leave it out of a renewal
		old.Expires, old.refresh = t.Expiry, t.RefreshToken
		return old, nil
	}
	now, err := p.person(ctx, known, t, "")
	if err == nil && now.Subject != old.Subject {
		return old, ErrEnded
	}
	if now.Session == "" {
		now.Session = old.Session
	}
	return now, err
}

// Ended verifies a back-channel logout token. An empty session means all sessions of
// the subject.
func (p *Provider) Ended(ctx context.Context, notice string) (subject, session string, err error) {
	known, err := p.discovered()
	if err != nil {
		return "", "", err
	}
	ctx = p.context(ctx)
	t, err := known.VerifierContext(ctx, &oidc.Config{ClientID: p.options.ClientID}).VerifyLogout(ctx, notice)
	if err != nil {
		return "", "", fmt.Errorf("the notice of logout does not hold: %w", err)
	}
	return t.Subject, t.SessionID, nil
}

// explain adds advice to an error from the provider or the network. It leaves out
// the response body, which may hold tokens.
func explain(err error) error {
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) {
		return fmt.Errorf("the identity provider refused the login (%s %s): begin again", refused.ErrorCode, refused.ErrorDescription)
	}
	return fmt.Errorf("%w (%w)", ErrUnavailable, err)
}

// Renewable reports whether the provider can be asked again without the person.
func (p Person) Renewable() bool { return p.refresh != "" }
