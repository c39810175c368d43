package deploycheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/mistakes"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// This file has the findings that need traffic.

// uses has the endpoints with requests, by their identities.
type uses map[string]api.EndpointUse

func newUses(h api.UseHistory) uses {
	all := uses{}
	for _, e := range h.Endpoints {
		all[route.Identity(e.Endpoint)] = e
	}
	return all
}

// of returns the use of an endpoint of a file, or the zero value.
func (u uses) of(name string) (e api.EndpointUse) {
	for _, id := range slices.Backward(identitiesOf(name)) {
		if found, ok := u[id]; ok {
			e = found
		}
	}
	return e
}

func describeUse(e api.EndpointUse) string {
	text := plural(e.Requests, "request")
	if e.Rejected == e.Requests {
		text += " (all with a 4xx status)"
	}
	switch age := time.Since(e.LastRequest); {
	case e.LastRequest.IsZero():
		return text
	case age < 5*time.Hour: // The steps of older requests are hours or days.
		return text + ", the last at about " + e.LastRequest.UTC().Format("2006-01-02 15:04 UTC")
	}
	return text + ", the last on " + e.LastRequest.UTC().Format(time.DateOnly)
}

func listOf(endpoints []string) string { return changes.Phrase{}.For(endpoints) }

// about returns a finding that is shown together with others of the same phrase.
func about(endpoint string, level Level, kind string, p changes.Phrase) Finding {
	endpoints := []string{endpoint}
	return Finding{Level: level, Kind: kind, Subject: endpoint, Text: p.For(endpoints), Endpoints: endpoints, phrase: p}
}

// removals returns the endpoints that the new file lacks, the busiest first.
func (c *check) removals() (found []Finding) {
	served := endpointsOf(c.now)
	verb := "lacks"
	var existed endpointSet
	// An old file without endpoints is the wrong one, and must not excuse what the new one lacks.
	if c.old != nil && len(c.old.Endpoints) > 0 {
		verb = "removes"
		existed = endpointsOf(c.old)
		for _, p := range changes.Pairs(c.old, c.now) {
			served.add(p.Was.Name)
		}
	}
	for _, e := range c.History.Endpoints {
		wasGone := existed != nil && !existed.has(e.Endpoint)
		if served.has(e.Endpoint) || wasGone {
			continue
		}
		found = append(found, Finding{
			Level: Harm, Kind: api.ImpactEndpointRemoved, Subject: e.Endpoint, Requests: e.Requests, LastRequest: e.LastRequest,
			Text: fmt.Sprintf("%s %s, which had %s", verb, e.Endpoint, describeUse(e)),
		})
	}
	if c.old == nil {
		return found
	}
	skipped := c.skipped()
	for _, e := range c.old.Endpoints {
		switch {
		case served.has(e.Name), c.uses.of(e.Name).Requests > 0:
		case slices.Contains(skipped, e.Name):
			found = append(found, about(e.Name, Unknown, api.ImpactEndpointRemoved, changes.Phrase{Before: "removes ", After: ", whose requests skip_paths hides"}))
		default:
			found = append(found, about(e.Name, c.unproven(), api.ImpactEndpointRemoved, changes.Phrase{Before: "removes ", After: withoutRequests}))
		}
	}
	return found
}

const withoutRequests = ", of which the manager has no requests"

// unused returns the endpoints that nobody calls. One that the change adds is not among them.
func (c *check) unused() (found []Finding) {
	if c.History.Days == 0 {
		return nil
	}
	existed := endpointsOf(c.running())
	skipped := c.skipped()
	for _, e := range c.now.Endpoints {
		if existed.has(e.Name) && c.uses.of(e.Name).Requests == 0 && !slices.Contains(skipped, e.Name) {
			found = append(found, about(e.Name, Note, kindUnused, changes.Phrase{Before: "has ", After: withoutRequests}))
		}
	}
	return found
}

// slowerThan counts the served requests that have certainly taken longer than a limit, and those in the bucket
// that holds it. A stock KrakenD has wide buckets.
func slowerThan(limit time.Duration, e api.EndpointUse) (certain, perhaps uint64) {
	for _, b := range e.Durations {
		switch {
		case b.Over >= limit.Seconds():
			certain += b.Requests
		case b.UpTo == 0 || b.UpTo > limit.Seconds():
			perhaps += b.Requests
		}
	}
	return certain, perhaps
}

// timeouts returns those that served requests have exceeded. With the old file, only a shorter one is harm.
func (c *check) timeouts() (found []Finding) {
	var shorter []changes.Pair
	if c.old != nil {
		shorter = changes.ShorterTimeouts(c.old, c.now)
	}
	skipped := c.skipped()
	isShorter := map[*effective.Endpoint]bool{}
	for _, p := range shorter {
		isShorter[p.Is] = true
		if !mistakes.LacksTime(p.Is) { // That is a fault, whatever the traffic is.
			found = append(found, c.shorterTimeout(p, slices.Contains(skipped, p.Was.Name))...)
		}
	}
	for _, e := range c.now.Endpoints {
		use := c.uses.of(e.Name)
		certain, _ := slowerThan(e.Timeout().Limit, use)
		if isShorter[e] || certain == 0 || mistakes.LacksTime(e) {
			continue
		}
		f := exceeded(e, use)
		isTooShort := configdiff.CutsOffTooMany(float64(certain), float64(use.Requests))
		if isTooShort && (c.old == nil || len(c.old.Endpoints) == 0) {
			f.Level = Harm
		}
		if isTooShort && e.Timeout().IsInherited {
			c.doubt("requests took longer than a top-level timeout of the file; if the gateways have a variable such as KRAKEND_TIMEOUT, write its value into the file")
		}
		found = append(found, f)
	}
	return found
}

func limitPhrase(e *effective.Endpoint, rest string) changes.Phrase {
	t := e.Timeout()
	return changes.Phrase{Before: "limits ", After: fmt.Sprintf(" to a %s of %v%s", t.Key, t.Limit, rest)}
}

// exceeded returns a note on an endpoint whose timeout some requests have certainly exceeded.
func exceeded(e *effective.Endpoint, use api.EndpointUse) Finding {
	certain, perhaps := slowerThan(e.Timeout().Limit, use)
	count := fmt.Sprint(certain)
	if perhaps > 0 {
		count = "at least " + count
	}
	rest := fmt.Sprintf(", which %s of its %s exceeded", count, plural(use.Requests, "request"))
	return Finding{Level: Note, Kind: api.ImpactTimeoutExceeded, Subject: e.Name, Requests: certain, Text: limitPhrase(e, rest).For([]string{e.Name})}
}

// shorterTimeout returns a finding, unless enough traffic shows that no request needs the time that an endpoint loses.
func (c *check) shorterTimeout(p changes.Pair, isSkipped bool) []Finding {
	use := c.uses.of(p.Was.Name)
	certain, perhaps := slowerThan(p.Is.Timeout().Limit, use)
	finding := func(rest string) Finding {
		return about(p.Is.Name, Note, api.ImpactTimeoutExceeded, limitPhrase(p.Is, rest))
	}
	var f Finding
	switch {
	case certain > 0:
		f = exceeded(p.Is, use)
	case perhaps > 0:
		f = finding(fmt.Sprintf(", which up to %d of its %s may have exceeded; the gateway's buckets are too wide to tell", perhaps, plural(use.Requests, "request")))
	case use.Requests == 0:
		f = finding(", and the manager has no requests to compare that with")
	case !c.hasEnoughHistory():
		f = finding(", which no stored request exceeded")
	default:
		return nil
	}
	switch {
	case configdiff.CutsOffTooMany(float64(certain), float64(use.Requests)):
		f.Level = Harm
	case configdiff.CutsOffTooMany(float64(certain+perhaps), float64(use.Requests)), isSkipped:
		f.Level = Unknown
	default:
		f.Level = c.unproven()
	}
	return []Finding{f}
}
