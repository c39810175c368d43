package mistakes

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the validators that no token can pass which passes the running file. Keys from another place
// mean another provider, whose tokens the files do not show.

// otherIssuer is also what a file shows if its provider moves to another public address.
const otherIssuer = "the issuer has changed, and the keys have not"

func (f *finder) lockouts(e *effective.Endpoint) {
	if why := f.whyLockedOut(e); why != "" {
		m := f.say(Broken, e, e.PointerTo(effective.ValidatorBlock), "each token that passes today is refused, because %s", why)
		m.MayBeMeant = why == otherIssuer
	}
}

func (f *finder) whyLockedOut(e *effective.Endpoint) string {
	earlier := f.earlier[e.Identity]
	if earlier == nil || earlier.Validator == nil || e.Validator == nil {
		return ""
	}
	was, is := earlier.Validator, e.Validator
	settings := settingsOf(e.Settings, effective.ValidatorBlock)
	differs := func(before, after string) bool {
		return before != after && !effective.HasReference([]string{before, after})
	}
	switch before, after := was.Issuer().Values, is.Issuer().Values; {
	case was.Fault != "" || is.Fault != "" || was.KeySource != is.KeySource:
		return ""
	case differs(was.Algorithm, is.Algorithm):
		return "alg has changed, and the keys have not"
	case len(before) > 0 && len(after) > 0 && differs(before[0], after[0]):
		return otherIssuer
	}
	for i, demand := range is.Demands {
		if isRespelt(was.Demands[i], demand) {
			return "the values of " + demand.Key + " differ from the running ones only in case or in spaces"
		}
	}
	if effective.HasReference([]any{settings["roles_key"], settings["roles_key_is_nested"]}) {
		return ""
	}
	lostKey := krakendfile.MeansOff(settings["roles_key"]) && settings["roles_key_is_nested"] == true
	if why := whyRolesAreLost(was.Roles(), is.Roles(), lostKey); why != "" {
		return "the roles can no longer be found: " + why
	}
	return ""
}

// isRespelt reports whether a token with all earlier values fails only by their spelling.
func isRespelt(was, is effective.Demand) bool {
	fold := func(values []string) (folded []string) {
		for _, v := range values {
			folded = append(folded, strings.ToLower(strings.TrimSpace(v)))
		}
		return slices.Sorted(slices.Values(folded))
	}
	return !is.Accepts(was.Values...) && slices.Equal(fold(was.Values), fold(is.Values))
}

func whyRolesAreLost(was, is effective.Demand, lostKey bool) string {
	switch {
	case len(was.Values) == 0 || len(is.Values) == 0:
	case was.IsNested && !is.IsNested && was.Claim == is.Claim:
		return "roles_key leads to a nested claim only with roles_key_is_nested"
	case was.IsNested && lostKey:
		return "roles_key_is_nested is left, but roles_key is gone"
	case was.IsNested && strings.HasPrefix(was.Claim, is.Claim+"."):
		return "roles_key names the object around them"
	case is.IsNested && strings.HasPrefix(is.Claim, was.Claim+"."):
		return "roles_key leads into their list"
	}
	return ""
}
