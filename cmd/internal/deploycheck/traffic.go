package deploycheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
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

// removals returns the endpoints that the new file lacks, the busiest first.
func (in *Input) removals(u uses) (found []Finding) {
	verb := "lacks"
	if in.Old != nil {
		verb = "removes"
	}
	for _, e := range in.History.Endpoints {
		wasGone := in.Old != nil && !in.Old.has(e.Endpoint)
		if in.New.has(e.Endpoint) || wasGone {
			continue
		}
		found = append(found, Finding{
			Level: Harm, Kind: api.ImpactEndpointRemoved, Subject: e.Endpoint, Requests: e.Requests, LastRequest: e.LastRequest,
			Text: fmt.Sprintf("%s %s, which had %s", verb, e.Endpoint, describeUse(e)),
		})
	}
	if in.Old == nil {
		return found
	}
	for _, name := range in.Old.names {
		if !in.New.has(name) && u.of(name).Requests == 0 {
			text := "removes " + name + ", of which the manager has no requests"
			found = append(found, Finding{Level: in.unproven(), Kind: api.ImpactEndpointRemoved, Subject: name, Text: text})
		}
	}
	return found
}

// unused returns the endpoints that nobody calls. One that the change adds is not among them.
func (in *Input) unused(u uses) (found []Finding) {
	if in.History.Days == 0 {
		return nil
	}
	for _, name := range in.New.names {
		isAdded := in.Old != nil && !in.Old.has(name)
		if !isAdded && u.of(name).Requests == 0 {
			found = append(found, Finding{Level: Note, Kind: kindUnused, Subject: name, Text: "has " + name + ", of which the manager has no requests"})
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
func (in *Input) timeouts(u uses) (found []Finding) {
	isShorter := map[string]bool{}
	if in.Old != nil {
		for _, t := range configdiff.ShorterTimeouts(in.Old.Source.JSON, in.New.Source.JSON) {
			isShorter[t.Endpoint] = true
		}
	}
	for _, t := range configdiff.Timeouts(in.New.Source.JSON) {
		e := u.of(t.Endpoint)
		certain, perhaps := slowerThan(t.Limit, e)
		limits := fmt.Sprintf("limits %s to a %s of %v", t.Endpoint, t.Key, t.Limit)
		f := Finding{Level: Note, Kind: api.ImpactTimeoutExceeded, Subject: t.Endpoint, Requests: certain}
		switch {
		case certain > 0 && perhaps > 0:
			f.Text = fmt.Sprintf("%s, which at least %d of its %s exceeded", limits, certain, plural(e.Requests, "request"))
		case certain > 0:
			f.Text = fmt.Sprintf("%s, which %d of its %s exceeded", limits, certain, plural(e.Requests, "request"))
		case isShorter[t.Endpoint] && perhaps > 0:
			f.Text = fmt.Sprintf("%s, which up to %d of its %s may have exceeded; the gateway's buckets are too wide to tell", limits, perhaps, plural(e.Requests, "request"))
		case isShorter[t.Endpoint] && !in.hasEnoughHistory() && e.Requests == 0:
			f.Text = limits + ", and the manager has no requests to compare that with"
		case isShorter[t.Endpoint] && !in.hasEnoughHistory():
			f.Text = fmt.Sprintf("%s, which none of its %s exceeded", limits, plural(e.Requests, "request"))
		default:
			continue
		}
		mayBeNew := in.Old == nil || isShorter[t.Endpoint]
		switch {
		case mayBeNew && configdiff.CutsOffTooMany(float64(certain), float64(e.Requests)):
			f.Level = Harm
		case isShorter[t.Endpoint] && configdiff.CutsOffTooMany(float64(certain+perhaps), float64(e.Requests)):
			f.Level = Unknown
		case isShorter[t.Endpoint]:
			f.Level = in.unproven()
		}
		found = append(found, f)
	}
	return found
}
