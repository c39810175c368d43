package changes

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file compares what pages of other origins may do. The gateway still serves their requests, and only the
// browser refuses the responses, so no traffic shows such a loss.

func (c *comparison) browsers() {
	for _, p := range c.pairs {
		if !p.isServed() {
			continue
		}
		if isOpenToPages(p.Is) {
			for _, origin := range missingOrigins(p.Is.CORS, p.Was.CORS) {
				c.addAbout(origin, p.Is, Widened, "", phrase("allows %s in security/cors for @", describeOrigin(origin)))
			}
		}
		if isOpenToPages(p.Was) {
			c.browserLosses(p)
		}
	}
}

func isOpenToPages(e *effective.Endpoint) bool {
	return e.CORS != nil && e.CORS.AllowsMethod && (e.CORS.AnswersPreflights || !e.NeedsPreflight())
}

// hasPolicy reports whether the service or some endpoint has one.
func hasPolicy(f *effective.File) bool {
	isCovered := func(e *effective.Endpoint) bool { return e.CORS != nil }
	return f.Blocks[effective.CORSBlock] != nil || slices.ContainsFunc(f.Endpoints, isCovered)
}

// missingOrigins returns the origins of one policy that another, which may be nil, does not allow.
func missingOrigins(of, in *effective.Policy) (missing []string) {
	for _, origin := range of.Origins {
		if in == nil || !blocks.AllowsOrigin(in.Origins, origin) {
			missing = append(missing, shown(origin))
		}
	}
	return missing
}

func describeOrigin(origin string) string {
	if origin == "*" {
		return "every origin"
	}
	return "the origin " + origin
}

// describeLostOrigin says which pages are locked out. left is the new policy, or nil.
func describeLostOrigin(origin string, left *effective.Policy) Phrase {
	const maxNamed = 3

	if origin != "*" {
		return phrase("no longer allows the origin %s in security/cors for @, so browsers refuse the responses to its pages", origin)
	}
	if left == nil {
		return phrase("no longer has security/cors for @, so browsers refuse the responses to all pages of other origins")
	}
	var named []string
	for _, kept := range left.Origins[:min(len(left.Origins), maxNamed)] {
		named = append(named, shown(kept))
	}
	if more := len(left.Origins) - maxNamed; more > 0 {
		named = append(named, words.Plural(more, "more origin"))
	}
	return phrase("allows only %s in place of every origin in security/cors for @, so browsers refuse the responses to pages of other origins", words.And(named))
}

func (c *comparison) browserLosses(p Pair) {
	lose := func(kind, subject, format string, args ...any) {
		c.addAbout(subject, p.Is, kind, "", phrase(format, args...))
	}
	was, is := p.Was.CORS, p.Is.CORS
	for _, origin := range missingOrigins(was, is) {
		c.addAbout(origin, p.Is, api.ImpactOriginLost, "", describeLostOrigin(origin, is))
	}
	if is == nil {
		return
	}
	if !is.AllowsMethod {
		lose(api.ImpactCORSMethodLost, p.Is.Method(), "no longer allows the method %s in security/cors for @, so browsers cannot send it", p.Is.Method())
		return
	}

	switch {
	case !was.AllowsCredentials || is.AllowsCredentials:
	case is.AllowsAllOrigins():
		lose(api.ImpactCORSAccessLost, "credentials", "allows the origin * in security/cors for @, which browsers refuse for requests with credentials")
	default:
		lose(api.ImpactCORSAccessLost, "credentials", "no longer allows credentials in security/cors for @, so browsers refuse the responses to requests with cookies")
	}
	for _, name := range was.Readable.Without(nil) {
		// For a request with credentials, * is the name of a header.
		needsName := was.AllowsCredentials && is.AllowsCredentials && name != effective.Unlisted
		if !is.Readable.Has(name) || (needsName && !is.Readable[name]) {
			lose(api.ImpactCORSAccessLost, shown(name), "no longer exposes %s in security/cors for @, which scripts then cannot read", describeHeader(name))
		}
	}

	if !was.AnswersPreflights {
		return
	}
	var sent []string
	for _, name := range p.Was.PageHeaders().Without(nil) {
		if was.Sendable.Has(name) {
			sent = append(sent, name)
		}
	}
	if !is.AnswersPreflights && (len(sent) > 0 || p.Was.NeedsPreflight() || was.AllowsPrivateNetwork) {
		lose(api.ImpactCORSAccessLost, "preflights", "no longer answers preflights with a 2xx status for @, so browsers send no request that needs one")
		return
	}
	if was.AllowsPrivateNetwork && !is.AllowsPrivateNetwork {
		lose(api.ImpactCORSAccessLost, "private_network", "no longer has allow_private_network in security/cors for @, so public pages cannot call a private address")
	}
	for _, name := range sent {
		if !is.Sendable.Has(name) {
			lose(api.ImpactCORSHeaderLost, shown(name), "no longer allows %s in security/cors for @, which browsers then cannot send", describeHeader(name))
		}
	}
}

func describeHeader(name string) string { return describeNames("header", []string{name})[0] }
