package sso

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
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
	params := append(slices.Clone(p.params), oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))
	return p.config(known, redirect).AuthCodeURL(a.State, params...), a, nil
}

// Errors of logins, each with what to do.
var (
	ErrOtherLogin = errors.New("this login has expired or was started in another browser: start again")
	ErrNoRole     = errors.New("your account has no role here: ask an administrator for an --oidc-role rule that matches one of your groups")
)

// Likely causes of ErrNoRole, which are wrapped along with it.
var (
	ErrUnverified    = errors.New("the e-mail address is not verified, so it matches no rule")
	ErrTooManyGroups = errors.New("the provider left out the groups because there are too many: use app roles")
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
	return p.person(ctx, known, t, a.Nonce, Person{})
}

// Person is an authenticated user and their session at the provider. Only Seal
// exports its secrets.
type Person struct {
	Subject string
	// Name is the person's e-mail address, or "sso:" and another name of theirs.
	Name string
	// Roles are the rules that match the person's claims.
	Roles []Rule
	// Session is the provider's name of the session; it may have none.
	Session string
	// Expires is when the provider must be asked again.
	Expires time.Time

	grant grant
}

// grant is what a renewal needs.
type grant struct {
	Refresh string `json:"refresh"`
	// Claims are those of the last ID token that the user info did not have.
	Claims       map[string]any `json:"claims"`
	ClaimsExpire time.Time      `json:"claims_expire"`
}

// person builds a Person from the provider's tokens. While the user info is unavailable,
// the ID token is enough if it grants a role, and all those of old, the login to renew.
func (p *Provider) person(ctx context.Context, known *oidc.Provider, t *oauth2.Token, nonce string, old Person) (Person, error) {
	raw, _ := t.Extra("id_token").(string)
	id, err := known.VerifierContext(ctx, &oidc.Config{ClientID: p.options.ClientID}).Verify(ctx, raw)
	if err != nil {
		return Person{}, fmt.Errorf("the identity provider's response is invalid: %w", err)
	}
	if nonce != "" && subtle.ConstantTimeCompare([]byte(id.Nonce), []byte(nonce)) != 1 {
		return Person{}, ErrOtherLogin
	}
	var signed map[string]any
	if err := id.Claims(&signed); err != nil {
		return Person{}, fmt.Errorf("read the identity provider's claims: %w", err)
	}
	info, infoErr := userInfo(ctx, known, t, id.Subject) // many providers name groups only there
	if errors.Is(infoErr, ErrUnavailable) {
		info = assumeUnverified(signed)
	} else if infoErr != nil {
		return Person{}, infoErr
	} else if info == nil { // an address that was unverified stays so
		info = assumeUnverified(signed)
		maps.DeleteFunc(info, func(mark string, _ any) bool { return old.grant.Claims[mark] != false })
	}
	claims := mergeClaims(signed, info)
	who := Person{Subject: id.Subject, Name: nameOf(claims), Expires: id.Expiry, grant: grant{t.RefreshToken, carryOver(claims, info), id.Expiry}}
	who.Session, _ = claims["sid"].(string)
	who.Roles, err = p.rolesOf(id.Subject, claims)
	if infoErr != nil && (err != nil || slices.ContainsFunc(old.Roles, func(r Rule) bool { return !r.matches(claims) })) {
		return Person{}, infoErr
	}
	return who, err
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
		return "", "", fmt.Errorf("the logout token is invalid: %w", err)
	}
	return t.Subject, t.SessionID, nil
}

// explain adds advice to an error from the provider or the network. It leaves out
// the response body, which may hold tokens.
func explain(err error) error {
	var refused *oauth2.RetrieveError
	if errors.As(err, &refused) {
		if temporary(refused.Response.StatusCode) {
			return fmt.Errorf("%w (%s)", ErrUnavailable, refused.Response.Status)
		}
		return fmt.Errorf("the identity provider refused the login (%s %s): start again", refused.ErrorCode, refused.ErrorDescription)
	}
	return fmt.Errorf("%w (%w)", ErrUnavailable, err)
}

// Renewable reports whether the provider can be asked again without the person.
func (p Person) Renewable() bool { return p.grant.Refresh != "" }

// SameRefreshToken reports whether p and other are renewed with the same token.
func (p Person) SameRefreshToken(other Person) bool { return p.grant.Refresh == other.grant.Refresh }
