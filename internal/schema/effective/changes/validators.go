package changes

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// validators compares what an endpoint asks of a token. The loss of a whole validator is found with the other checks.
func (c *comparison) validators(p Pair) {
	restricts := func(format string, args ...any) {
		c.add(p.Is, api.ImpactEndpointRestricted, "", phrase(format, args...))
	}
	was, is := p.Was.Validator, p.Is.Validator
	switch {
	case is == nil:
		return
	case p.Is.RefusesAll() && !p.Was.RefusesAll():
		c.explain(p.Is) // Nobody means that, so it is a fault of the file and no restriction.
		return
	case was == nil:
		restricts("adds auth/validator to @, so requests without a valid token get 401")
		return
	case p.Was.RefusesAll() && !p.Is.RefusesAll():
		c.add(p.Is, Changed, "", phrase("repairs auth/validator at @, which refused every request"))
		return
	case !p.isServed():
		return
	}
	if was.Algorithm != is.Algorithm {
		restricts("changes alg from %s to %s at @, so tokens with the old one get 401", shown(was.Algorithm), shown(is.Algorithm))
	}
	if was.KeySource != is.KeySource {
		restricts("takes the keys for tokens from another place at @, so tokens of another provider may pass in place of the old ones")
	}
	if was.Header != is.Header {
		restricts("reads the token from the header %s in place of %s at @, so clients that send the old one get 401", shown(is.Header), shown(was.Header))
	}
	if was.Cookie != is.Cookie {
		restricts("reads the token from the cookie %s in place of %s at @, so clients that send the old one get 401", shown(is.Cookie), shown(was.Cookie))
	}
	for i := range is.Demands {
		c.demands(p.Is, was.Demands[i], is.Demands[i])
	}
}

// demands compares what one claim must hold. A token that passes by a newly listed value is meant to. One that
// passes with less than before, and nothing new, shows that a check is lost.
func (c *comparison) demands(e *effective.Endpoint, was, is effective.Demand) {
	isNew := func(value string) bool { return !slices.Contains(was.Values, value) }
	gainsAccess := func(held []string) bool { return !was.Accepts(held...) }
	needsLess := func(held []string) bool { return gainsAccess(held) && !slices.ContainsFunc(held, isNew) }
	losesAccess := func(held []string) bool { return !is.Accepts(held...) }
	changed := func(consequence string) Phrase {
		return phrase("changes the %s of auth/validator from %s to %s at @, so %s", is.Key, describeDemand(was), describeDemand(is), consequence)
	}

	isWeaker := slices.ContainsFunc(is.Least(), needsLess)
	switch {
	case isWeaker && is.Obstacle != "":
		c.add(e, api.ImpactCheckLost, is.Key, phrase("turns off the %s of auth/validator at @, because %s, so tokens without them get in", is.Key, is.Obstacle))
	case isWeaker && len(is.Values) == 0:
		c.add(e, api.ImpactCheckLost, is.Key, phrase("removes the %s of auth/validator from @, so tokens without %s get in", is.Key, describeDemand(was)))
	case isWeaker:
		c.add(e, api.ImpactCheckLost, is.Key, changed("tokens with fewer of them get in"))
	case slices.ContainsFunc(was.Least(), losesAccess):
		c.add(e, api.ImpactEndpointRestricted, "", changed("tokens without "+describeDemand(is)+" are refused"))
	case slices.ContainsFunc(is.Least(), gainsAccess):
		c.add(e, Widened, "", changed("more tokens get in"))
	case is.Obstacle != was.Obstacle && is.Obstacle != "":
		c.add(e, Changed, "", phrase("lists %s in auth/validator at @ without effect, because %s", is.Key, is.Obstacle))
	}
	if describeClaim(was) != describeClaim(is) && len(was.Values) > 0 && len(is.Values) > 0 {
		text := phrase("reads the %s from the claim %s in place of %s at @, so tokens without that claim get 403", is.Key, describeClaim(is), describeClaim(was))
		c.add(e, api.ImpactEndpointRestricted, "", text)
	}
}

func describeClaim(d effective.Demand) string {
	if d.IsNested {
		return shown(d.Claim) + " (nested)"
	}
	return shown(d.Claim)
}

func describeDemand(d effective.Demand) string {
	switch {
	case len(d.Values) == 0:
		return "none"
	case d.NeedsAll:
		return shown(strings.Join(d.Values, " and "))
	}
	return shown(strings.Join(d.Values, " or "))
}
