package changes

import (
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file compares what backends receive, and whether they can trust it.

func (c *comparison) inputs() {
	switch was, is := c.old.TrustsEveryPeer(), c.now.TrustsEveryPeer(); {
	case is && !was:
		text := phrase("makes the router of @ trust every peer, so clients can choose the address that backends and limits see")
		c.add(nil, api.ImpactCheckLost, "trusted_proxies", text)
	case was && !is:
		c.add(nil, Changed, "", phrase("makes the router of @ trust fewer peers, so clients behind any other proxy share its address"))
	case c.now.TrustsPrivatePeers() && !c.old.TrustsPrivatePeers():
		text := phrase("makes the router of @ trust the peers in all private networks, and no public proxy, as it lists no trusted_proxies")
		c.add(nil, api.ImpactCheckLost, "trusted_proxies", text)
	}
	identities := identityHeaders(c.old, c.now)
	for _, p := range c.pairs {
		if p.isServed() {
			c.forwarding(p)
			c.forgeries(p, identities)
		}
	}
	for _, o := range c.owners() {
		if o.isNew && !o.isBackend {
			c.newForgeries(o.endpoint, identities)
		}
	}
}

// newForgeries notes the trusted headers that clients can set at a new endpoint. Its backend may not read them there.
func (c *comparison) newForgeries(e *effective.Endpoint, identities map[identityHeader]bool) {
	claimed := e.ClaimHeaders()
	for _, call := range e.Calls {
		for _, name := range trustedBy(call, identities) {
			if _, isSet := claimed[name]; !isSet && e.Headers(call).Has(name) {
				c.add(e, Widened, "", phrase("forwards the client's own %s at the new @, which the same host gets from tokens elsewhere", shown(name)))
			}
		}
	}
}

// An inputList collects headers and parameters over the backends of an endpoint.
type inputList struct{ headers, parameters []string }

func (l *inputList) add(from, to *effective.Endpoint, was, is *effective.Call) {
	l.headers = append(l.headers, from.Headers(was).Without(to.Headers(is))...)
	l.parameters = append(l.parameters, from.Parameters(was).Without(to.Parameters(is))...)
}

// describe returns the inputs for a sentence and for a topic. Both are empty if there are none.
func (l *inputList) describe() (text, topic string) {
	parts := slices.Concat(describeNames("header", l.headers), describeNames("parameter", l.parameters))
	return words.And(parts), strings.Join(slices.Concat(unique(l.headers), unique(l.parameters)), ",")
}

func unique(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func describeNames(noun string, names []string) (parts []string) {
	for _, name := range unique(names) {
		if name != effective.Unlisted {
			parts = append(parts, "the "+noun+" "+shown(name))
		}
	}
	if slices.Contains(names, effective.Unlisted) {
		parts = append(parts, "unlisted "+noun+"s")
	}
	return parts
}

func (c *comparison) forwarding(p Pair) {
	var lost, gained inputList
	var cause string
	for _, call := range p.calls() {
		lost.add(p.Was, p.Is, call.was, call.is)
		gained.add(p.Is, p.Was, call.is, call.was)
		if slices.Contains(slices.Concat(call.is.Config.HeadersToPass, call.is.Config.QueryStringsToPass), effective.Unlisted) {
			cause = "; in the list of a backend, * is no wildcard"
		}
	}
	if slices.Contains(lost.headers, effective.ContentType) {
		if !p.Was.ExpectsBody() {
			lost.headers = slices.DeleteFunc(lost.headers, func(name string) bool { return name == effective.ContentType })
			c.add(p.Is, Changed, "", phrase("stops forwarding Content-Type at @, which matters only for requests with a body"))
		} else if len(p.Was.Config.HeadersToPass) == 0 && len(p.Is.Config.HeadersToPass) > 0 {
			cause += "; a first input_headers has to list Content-Type"
		}
	}
	if text, topic := lost.describe(); text != "" {
		c.add(p.Is, api.ImpactForwardingLost, topic, phrase("no longer forwards %s at @, so a backend gets less of each request%s", text, cause))
	}
	if text, _ := gained.describe(); text != "" {
		c.add(p.Is, Widened, "", phrase("also forwards %s at @", text))
	}
}

// An identityHeader is one in which a host gets a claim of a token. The host cannot tell at which endpoint a request arrived.
type identityHeader struct{ host, name string }

func identityHeaders(files ...*effective.File) map[identityHeader]bool {
	all := map[identityHeader]bool{}
	for _, f := range files {
		for _, e := range f.Endpoints {
			for name := range e.ClaimHeaders() {
				for _, call := range e.Calls {
					for _, host := range call.Hosts {
						h := identityHeader{spelling.Host(host), name}
						all[h] = all[h] || e.Headers(call).Has(name)
					}
				}
			}
		}
	}
	return all
}

// forgeries finds the headers that a backend trusts, and that clients can now set themselves.
func (c *comparison) forgeries(p Pair, identities map[identityHeader]bool) {
	wasClaimed, isClaimed := p.Was.ClaimHeaders(), p.Is.ClaimHeaders()
	for _, call := range p.calls() {
		was, is := p.Was.Headers(call.was), p.Is.Headers(call.is)
		for _, name := range slices.Sorted(maps.Keys(wasClaimed)) {
			switch claim, isSet := isClaimed[name]; {
			case !was.Has(name) || !is.Has(name):
			case !isSet:
				text := phrase("no longer sets %s from the token at @, but still forwards it, so clients can choose its value", shown(name))
				c.add(p.Is, api.ImpactProtectionLost, name, text)
			case claim != wasClaimed[name]:
				c.add(p.Is, NotJudged, "", phrase("puts the claim %s in place of %s into %s at @", shown(claim), shown(wasClaimed[name]), shown(name)))
			}
		}
		for _, name := range slices.Sorted(maps.Keys(isClaimed)) {
			switch _, wasSet := wasClaimed[name]; {
			case wasSet:
			case is.Has(name):
				c.add(p.Is, Changed, "", phrase("sets %s from the token at @", shown(name)))
			default:
				c.add(p.Is, Changed, "", phrase("sets %s from the token at @, but does not forward it to every backend", shown(name)))
			}
		}
		for _, name := range trustedBy(call.is, identities) {
			_, isSet := isClaimed[name]
			if is.Has(name) && !isSet && !was.Has(name) {
				text := phrase("forwards the client's own %s at @, so clients can forge a header that the same host gets from tokens elsewhere", shown(name))
				c.add(p.Is, api.ImpactProtectionLost, name, text)
			}
		}
	}
}

// trustedBy returns the headers in which one of a backend's hosts gets claims.
func trustedBy(call *effective.Call, identities map[identityHeader]bool) (names []string) {
	for _, host := range call.Hosts {
		host = spelling.Host(host)
		for h, isDelivered := range identities {
			if isDelivered && h.host == host {
				names = append(names, h.name)
			}
		}
	}
	return unique(names)
}
