// Package tier finds the tier of a request, by the rules that tiered rate limits and quotas share.
package tier

import (
	"cmp"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
)

// Shape has the keys by which an entry of tiers matches.
type Shape struct {
	Value string `json:"tier_value"`
	As    string `json:"tier_value_as"`
}

// Name returns the name of the tier for people.
func (s Shape) Name() string {
	if s.As == "*" {
		return s.As
	}
	return s.Value
}

// ID tells the tier from others, wherever it stands in the list.
func (s Shape) ID() string { return cmp.Or(s.As, "literal") + ":" + s.Name() }

// A List holds what applies in each tier of a block. It is safe for concurrent use once it is built.
type List[T any] struct {
	// Header is tier_key.
	Header string
	path   string
	tiers  []entry[T]
	// settled says that the header makes no difference, or that a warning has been given.
	settled bool
}

type entry[T any] struct {
	matches func(value string) bool
	applies T
}

// NewList returns an empty list for the block at path, which has so many tiers.
func NewList[T any](env *module.Env, path, header string, tiers int) *List[T] {
	if !httpguts.ValidHeaderFieldName(header) && !env.Unresolved(header) {
		env.Fault(path+"/tier_key", "want tier_key, the name of the header that holds the tier: found %q", header)
	}
	if tiers == 0 {
		env.Fault(path+"/tiers", "want a list of at least one tier")
	}
	return &List[T]{Header: header, path: path, settled: true}
}

// Add appends the tier at path.
func (l *List[T]) Add(env *module.Env, path string, s Shape, applies T) {
	matches := func(value string) bool { return value == s.Value }
	switch s.As {
	case "", "literal":
	case "*":
		matches = func(string) bool { return true }
	case "policy":
		var err error
		if matches, err = condition.OfValue(s.Value); err != nil {
			env.Fault(path+"/tier_value", "want a CEL expression over the variable value: %v", err)
		}
	default:
		env.Fault(path+"/tier_value_as", "want literal, policy or *, found %q", s.As)
	}
	l.tiers, l.settled = append(l.tiers, entry[T]{matches, applies}), l.settled && s.As == "*"
}

// Find returns what applies in the first tier that matches the value of Header.
func (l *List[T]) Find(value string) (applies T, ok bool) {
	for i := range l.tiers {
		if l.tiers[i].matches(value) {
			return l.tiers[i].applies, true
		}
	}
	return applies, false
}

// WarnIfChosen warns, once for the list, if the clients of e can choose their tier.
func (l *List[T]) WarnIfChosen(env *module.Env, e *config.EndpointConfig) {
	if !l.settled && !IsVerified(env, e, l.Header) {
		l.settled = true
		env.Warn(l.path+"/tier_key", "a client can choose its own tier by sending this header, unless a proxy replaces it; fill it by propagate_claims or propagate_role at %s", module.EndpointPlace(e))
	} else if !l.settled && !isChecked(env, e, l.Header, true) && env.First(l.path) {
		env.Advise(l.path+"/tier_key", "a client can choose its own tier, because the authorizer only receives this header; have it set the header, and list that in propagate_headers at %s", module.EndpointPlace(e))
	}
}

// IsVerified reports whether an authenticator of e checks or fills a header, or a script that runs
// before the limits may set it.
func IsVerified(env *module.Env, e *config.EndpointConfig, header string) bool {
	return isChecked(env, e, header, false)
}

// isChecked is IsVerified. strict leaves out the headers that an authorizer gets and may ignore.
func isChecked(env *module.Env, e *config.EndpointConfig, header string, strict bool) bool {
	same := func(name string) bool { return strings.EqualFold(name, header) }
	for auth := range env.Table.Auths {
		if strict && auth.Unverified != nil && slices.ContainsFunc(auth.Unverified(e), same) {
			continue
		}
		if auth.Personal != nil && slices.ContainsFunc(auth.Personal(env, e), same) {
			return true
		}
	}
	service, own := env.With(env.Config.ExtraConfig, module.EditsRequests), env.With(e.ExtraConfig, module.EditsRequests)
	return len(service)+len(own) > 0 && strings.Contains(strings.ToLower(module.JSONText([]any{service, own})), strings.ToLower(header))
}
