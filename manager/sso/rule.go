package sso

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/manager/access"
)

// Rule grants a role to people whose claim has a given value.
type Rule struct {
	// Claim is a name, or a path with dots such as realm_access.roles.
	Claim string
	// Value is what the claim is or contains; * is any value, and *@DOMAIN any address
	// of that domain.
	Value string
	Role  access.Role
	// Group bounds the role to one group of nodes; empty means all.
	Group string
	// Right is a single right beside the role, or empty.
	Right string
}

// ParseRule reads CLAIM=VALUE:ROLE or CLAIM=VALUE:ROLE@GROUP, such as
// groups=platform:admin or groups=shop:operator@edge. In place of the role, traces:read
// and audit:read make a viewer with that right.
func ParseRule(s string) (Rule, error) {
	claim, rest, ok := strings.Cut(s, "=")
	colon := strings.LastIndex(rest, ":")
	if !ok || claim == "" || colon < 1 {
		return Rule{}, fmt.Errorf("--oidc-role %q: want CLAIM=VALUE:ROLE or CLAIM=VALUE:ROLE@GROUP, such as groups=platform:admin", s)
	}
	for _, right := range []string{access.RightTracesRead, access.RightAuditRead} {
		if value, ok := strings.CutSuffix(rest, ":"+right); ok && value != "" {
			return Rule{Claim: claim, Value: value, Role: access.Viewer, Right: right}, nil
		}
	}
	name, group, bounded := strings.Cut(rest[colon+1:], "@")
	role, err := access.ParseRole(name)
	if err != nil {
		return Rule{}, fmt.Errorf("--oidc-role %q: %w", s, err)
	}
	if bounded && group == "" {
		return Rule{}, fmt.Errorf("--oidc-role %q: the group after @ is missing", s)
	}
	if bounded && role != access.Operator {
		return Rule{}, fmt.Errorf("--oidc-role %q: only operator can be limited to a group, as in operator@%s", s, group)
	}
	return Rule{Claim: claim, Value: rest[:colon], Role: role, Group: group}, nil
}

func parseRules(texts []string) (rules []Rule, err error) {
	for _, s := range texts {
		r, rerr := ParseRule(s)
		rules, err = append(rules, r), errors.Join(err, rerr)
	}
	return rules, err
}

// matches reports whether claims satisfy the rule.
func (r Rule) matches(claims map[string]any) bool {
	return slices.ContainsFunc(valuesOf(claims, r.Claim), r.matchesValue)
}

func (r Rule) matchesValue(v string) bool {
	if want, ok := strings.CutPrefix(r.Value, "*@"); ok {
		_, domain, isAddress := strings.Cut(v, "@")
		return isAddress && lowerASCII(domain) == lowerASCII(want)
	}
	return r.Value == "*" || v == r.Value || r.Claim == "email" && lowerASCII(v) == lowerASCII(r.Value)
}

// lowerASCII avoids Unicode case folding, under which different addresses are equal.
func lowerASCII(s string) string {
	return strings.Map(func(c rune) rune {
		if 'A' <= c && c <= 'Z' {
			return c + 'a' - 'A'
		}
		return c
	}, s)
}

// valuesOf returns the values of a claim as texts. Providers write groups as a
// list, as one text, or as the keys of an object.
func valuesOf(claims map[string]any, name string) []string {
	v, ok := claims[name]
	if !ok {
		outer, inner, nested := strings.Cut(name, ".")
		if m, isObject := claims[outer].(map[string]any); nested && isObject {
			return valuesOf(m, inner)
		}
		return nil
	}
	switch v := v.(type) {
	case nil:
		return nil
	case []any:
		texts := make([]string, len(v))
		for i, e := range v {
			texts[i] = fmt.Sprint(e)
		}
		return texts
	case map[string]any:
		keys := make([]string, 0, len(v))
		for k := range v {
			keys = append(keys, k)
		}
		return keys
	}
	return []string{fmt.Sprint(v)}
}
