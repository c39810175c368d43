package changes

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file compares rate limits and quotas. A limit that moves between an endpoint and the service is kept, if
// the gateway runs it there.

func (c *comparison) limits() {
	wasShared, isShared := c.old.Limits(), c.now.Limits()
	c.compareLimits(nil, "", wasShared, isShared, func(kind string) bool {
		lacksOwn := func(e *effective.Endpoint) bool { return e.Limits()[kind].PerSecond == 0 }
		return !slices.ContainsFunc(c.now.Endpoints, lacksOwn)
	})
	hasMovedUp := func(kind string) bool { return isShared[kind].PerSecond > 0 && wasShared[kind].PerSecond == 0 }
	for _, p := range c.pairs {
		if !p.isServed() {
			continue
		}
		c.compareLimits(p.Is, "", p.Was.Limits(), p.Is.Limits(), hasMovedUp)
		for _, call := range p.calls() {
			c.compareLimits(p.Is, "backend's ", call.was.Limits(), call.is.Limits(), func(string) bool { return false })
		}
	}
}

// compareLimits compares those of an endpoint, of one of its backends, or of the service if e is nil.
func (c *comparison) compareLimits(e *effective.Endpoint, whose string, was, is map[string]effective.Limit, hasMoved func(kind string) bool) {
	var lost []string
	for _, kind := range slices.Sorted(maps.Keys(was)) {
		if _, remains := is[kind]; !remains && !hasMoved(kind) {
			lost = append(lost, whose+kind)
		}
	}
	if len(lost) > 0 {
		cause := ""
		if slices.Contains(lost, effective.ClientLimit) && e != nil && e.LacksStrategy() {
			cause = "; client_max_rate needs the strategy ip, header or param"
		}
		text := phrase("removes the %s from @, so requests beyond it get through%s", strings.Join(lost, " and the "), cause)
		c.add(e, api.ImpactLimitLost, strings.Join(lost, ","), text)
	}
	for _, kind := range slices.Sorted(maps.Keys(is)) {
		c.compareLimit(e, whose+kind, was[kind], is[kind])
	}
}

// compareLimit compares a limit with its predecessor, which is the zero value if there was none.
func (c *comparison) compareLimit(e *effective.Endpoint, name string, was, is effective.Limit) {
	// No stored traffic shows how many requests come at once. Only a client's limit answers with 429, which the
	// verdict on a deploy counts as a rejection.
	stricter := NotJudged
	if name == effective.ClientLimit && e != nil {
		stricter = api.ImpactEndpointRestricted
	}
	switch {
	case was.PerSecond == 0:
		c.add(e, stricter, "", phrase("adds a %s to @, which refuses requests beyond %s%s", name, describeRate(is), describeBurst(name, is)))
		return
	case is.PerSecond > was.PerSecond:
		c.add(e, Widened, "", phrase("raises the %s from %s to %s at @%s", name, describeRate(was), describeRate(is), describeBurst(name, is)))
	case is.PerSecond < was.PerSecond:
		c.add(e, stricter, "", phrase("lowers the %s from %s to %s at @, so more requests can be refused%s", name, describeRate(was), describeRate(is), describeBurst(name, is)))
	}
	isSameRate := is.PerSecond == was.PerSecond
	switch {
	case is.Burst == 0 || was.Burst == 0:
	case is.Burst < was.Burst && is.PerSecond >= was.PerSecond:
		c.add(e, stricter, "", phrase("lowers the burst of the %s from %.0f to %.0f at @, so more simultaneous requests are refused", name, was.Burst, is.Burst))
	case is.Burst > was.Burst && isSameRate:
		c.add(e, Widened, "", phrase("raises the burst of the %s from %.0f to %.0f at @", name, was.Burst, is.Burst))
	}
	wasForgeable := was.ReadsForwardedFor() || (was.Strategy == "ip" && c.old.TrustsEveryPeer())
	isForgeable := is.ReadsForwardedFor() || (is.Strategy == "ip" && c.now.TrustsEveryPeer())
	isCountedAlike := was.Strategy == is.Strategy && was.Key == is.Key
	switch {
	case isCountedAlike:
	case isForgeable && !wasForgeable:
		c.add(e, api.ImpactLimitLost, name, phrase("counts the %s at @ by an address that clients can choose, so they can avoid it", name))
	default:
		c.add(e, stricter, "", phrase("counts the %s at @ by %s in place of %s, so other requests can be refused", name, describeKey(is), describeKey(was)))
	}
}

func describeBurst(name string, l effective.Limit) string {
	switch {
	case l.Burst == 0:
		return ""
	case l.Burst == 1 && l.PerSecond >= 2 && name == effective.ClientLimit:
		return "; it allows only 1 request at once, unless client_capacity says more"
	}
	return "; it allows " + words.Plural(int(min(l.Burst, math.MaxInt32)), "request") + " at once"
}

func describeKey(l effective.Limit) string {
	if l.Strategy == "" {
		return "tier"
	}
	return shown(strings.TrimSpace(l.Strategy + " " + l.Key))
}

func describeRate(l effective.Limit) string {
	per := func(unit time.Duration, name string) string {
		return strconv.FormatFloat(math.Round(l.PerSecond*unit.Seconds()*100)/100, 'f', -1, 64) + " " + name
	}
	switch {
	case math.IsInf(l.PerSecond, 1):
		return "a rate that is set elsewhere"
	case l.PerSecond >= 1:
		return per(time.Second, "a second")
	case l.PerSecond*time.Minute.Seconds() >= 1:
		return per(time.Minute, "a minute")
	}
	return per(time.Hour, "an hour")
}
