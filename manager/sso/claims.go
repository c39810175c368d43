package sso

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// verifiable are the claims that have a companion NAME_verified.
var verifiable = []string{"email", "phone_number"}

var errOtherSubject = errors.New("the identity provider's user info belongs to a different subject")

// userInfo returns the claims of the user info. There are none if the provider has no
// such endpoint or denies this client access to it.
func userInfo(ctx context.Context, known *oidc.Provider, t *oauth2.Token, subject string) (claims map[string]any, err error) {
	if known.UserInfoEndpoint() == "" {
		return nil, nil
	}
	info, err := known.UserInfo(ctx, oauth2.StaticTokenSource(t))
	if err != nil {
		// Package oidc reports the status only as text.
		if text := err.Error(); strings.HasPrefix(text, "401") || strings.HasPrefix(text, "403") {
			return nil, nil
		}
		return nil, fmt.Errorf("%w (user info: %.200s)", ErrUnavailable, err.Error())
	}
	if info.Subject != subject {
		return nil, errOtherSubject
	}
	err = info.Claims(&claims)
	return claims, err
}

// mergeClaims joins two sets of claims; the first takes precedence. It leaves out an
// address that either marks as unverified, and claims that repeat that address.
func mergeClaims(first, second map[string]any) map[string]any {
	all := map[string]any{}
	maps.Copy(all, second)
	maps.Copy(all, first)
	for _, name := range verifiable {
		if !unverified(first, name) && !unverified(second, name) {
			continue
		}
		address, _ := all[name].(string)
		maps.DeleteFunc(all, func(claim string, v any) bool {
			text, ok := v.(string)
			return claim == name || claim != "sub" && ok && strings.EqualFold(text, address)
		})
		all[name+"_verified"] = false
	}
	return all
}

func unverified(claims map[string]any, name string) bool {
	v, ok := claims[name+"_verified"]
	return ok && !strings.EqualFold(fmt.Sprint(v), "true")
}

// assumeUnverified stands in for user info that could not be fetched, and that might
// have marked an address of the ID token as unverified.
func assumeUnverified(signed map[string]any) map[string]any {
	info := map[string]any{}
	for _, name := range verifiable {
		if signed[name] != nil && signed[name+"_verified"] == nil {
			info[name+"_verified"] = false
		}
	}
	return info
}

// carryOver returns the claims to remember for a renewal without an ID token: the marks
// of unverified addresses, and whatever the user info does not supply.
func carryOver(claims, info map[string]any) map[string]any {
	rest := maps.Clone(claims)
	for name := range info {
		delete(rest, name)
	}
	for _, name := range verifiable {
		if unverified(claims, name) {
			rest[name+"_verified"] = false
		}
	}
	return rest
}

// nameOf returns a person's display name. People can often choose any name other than
// their address, so those get a prefix that sets them apart from the names of tokens.
func nameOf(claims map[string]any) string {
	if address, _ := claims["email"].(string); strings.Contains(address, "@") {
		return address
	}
	for _, c := range []string{"preferred_username", "name", "sub"} {
		if s, _ := claims[c].(string); s != "" {
			return "sso:" + s
		}
	}
	return ""
}

// rolesOf returns the rules that match. If none does, the error says what an
// administrator needs to know, without the values of the claims.
func (p *Provider) rolesOf(subject string, claims map[string]any) ([]Rule, error) {
	roles := slices.DeleteFunc(slices.Clone(p.rules), func(r Rule) bool { return !r.matches(claims) })
	if len(roles) > 0 {
		return roles, nil
	}
	err := ErrNoRole
	switch {
	case slices.Contains(valuesOf(claims, "_claim_names"), "groups") || claims["hasgroups"] != nil:
		err = fmt.Errorf("%w; %w", err, ErrTooManyGroups)
	case unverified(claims, "email"):
		err = fmt.Errorf("%w; %w", err, ErrUnverified)
	}
	return nil, fmt.Errorf("%w (subject %q, claims %q)", err, subject, slices.Sorted(maps.Keys(claims)))
}
