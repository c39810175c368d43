package sso

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// ErrEnded is returned by Renew when the provider has ended the session.
var ErrEnded = errors.New("the session with the identity provider has ended: log in again")

// Renew asks the provider whether a session is still valid, and for the person's current
// roles. Errors other than ErrEnded and ErrNoRole are temporary. The caller must keep the
// returned Person even then, because the provider may have replaced its refresh token.
func (p *Provider) Renew(ctx context.Context, old Person) (Person, error) {
	if !old.Renewable() {
		return old, ErrEnded
	}
	known, err := p.discovered()
	if err != nil {
		return old, err
	}
	ctx = p.context(ctx)
	t, err := p.config(known, "").TokenSource(ctx, &oauth2.Token{RefreshToken: old.grant.Refresh}).Token()
	if err != nil {
		if err = explain(err); !errors.Is(err, ErrUnavailable) {
			err = ErrEnded
		}
		return old, err
	}
	old.grant.Refresh = t.RefreshToken
	var now Person
	if raw, _ := t.Extra("id_token").(string); raw == "" {
		now, err = p.renewFromUserInfo(ctx, known, t, old)
	} else {
		now, err = p.person(ctx, known, t, "", old)
	}
	switch {
	case errors.Is(err, errOtherSubject), err == nil && now.Subject != old.Subject:
		return old, ErrEnded
	case err != nil:
		return old, err
	}
	now.Session = cmp.Or(now.Session, old.Session)
	return now, nil
}

// renewFromUserInfo handles a renewal without an ID token. Claims that only the last ID
// token had count until it expires. An unverified address stays so after that.
func (p *Provider) renewFromUserInfo(ctx context.Context, known *oidc.Provider, t *oauth2.Token, who Person) (Person, error) {
	info, err := userInfo(ctx, known, t, who.Subject)
	if err != nil {
		return who, err
	}
	who.grant.Claims = carryOver(who.grant.Claims, info)
	if time.Now().After(who.grant.ClaimsExpire) {
		maps.DeleteFunc(who.grant.Claims, func(name string, _ any) bool { return !strings.HasSuffix(name, "_verified") })
	}
	who.Expires = t.Expiry
	if t.Expiry.IsZero() { // expires_in is optional
		who.Expires = time.Now().Add(time.Hour)
	}
	who.Roles, err = p.rolesOf(who.Subject, mergeClaims(info, who.grant.Claims))
	return who, err
}
