package gate

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A consumer can be too small a part of the traffic for any other comparison, so each is watched.

const (
	// minRefused is the number of refusals from which a lockout can fail a gate.
	minRefused = 5
	// usuallyRefused is the share of refusals up to which a consumer counts as being served.
	usuallyRefused = 0.5
	// The endpoints of a consumer are also judged together: all, and those that the revision names.
	allEndpoints, namedEndpoints = "", "*"
)

// Use is what one consumer has sent to one endpoint. The bad requests were refused.
type Use struct {
	Consumer, Endpoint        string
	Canary, Control, Baseline Counts
	// Reason is that of a refusal on the canary.
	Reason reason.Reason
}

// lockout is a Use of which the canary has served nothing, with its e-value.
type lockout struct {
	Use
	evidence float64
}

// subjects returns the uses that were being served, and the sums for each consumer.
func subjects(uses []Use, c Changes) []Use {
	sums := map[[2]string]Use{}
	for _, u := range uses {
		scopes := []string{u.Endpoint, allEndpoints}
		if c.names(u.Endpoint) {
			scopes = append(scopes, namedEndpoints)
		}
		for _, scope := range scopes {
			sum := sums[[2]string{u.Consumer, scope}]
			sums[[2]string{u.Consumer, scope}] = Use{
				u.Consumer, scope, sum.Canary.plus(u.Canary), sum.Control.plus(u.Control), sum.Baseline.plus(u.Baseline), cmp.Or(sum.Reason, u.Reason),
			}
		}
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(sums)), func(u Use) bool {
		return u.Control.Requests+u.Baseline.Requests == 0 || max(u.Control.Share(), u.Baseline.Share()) > usuallyRefused
	})
}

// JudgeLockouts adds the consumers to a verdict. One of whom the canary serves nothing holds the
// step, and fails it once chance is ruled out. It returns their names, the most evident first.
func (g *State) JudgeLockouts(v *api.Verdict, uses []Use, c Changes) (consumers []string) {
	all := subjects(uses, c)
	var found []lockout
	for _, u := range all {
		if u.Canary.Bad < 2 || u.Canary.Bad < u.Canary.Requests {
			continue
		}
		if e := fixedEvidence(u.Canary, u.Control.plus(u.Baseline)); e >= suspectEvidence+math.Log(float64(len(all))) {
			found = append(found, lockout{u, e})
		}
	}
	if len(found) == 0 {
		g.LockoutLooks = 0
		return nil
	}
	// Of equal evidence, a single endpoint says the most.
	slices.SortFunc(found, func(a, b lockout) int {
		return cmp.Or(cmp.Compare(b.evidence, a.evidence), cmp.Compare(b.Endpoint, a.Endpoint), cmp.Compare(a.Consumer, b.Consumer))
	})
	seen := map[string]bool{}
	for _, l := range found {
		if !seen[l.Consumer] {
			seen[l.Consumer], consumers = true, append(consumers, l.Consumer)
		}
	}
	g.LockoutLooks++
	worst := found[0]
	text := worst.describe(len(consumers))
	switch certain := worst.evidence >= math.Log(float64(len(all))/budgetConsumers) && worst.Canary.Bad >= minRefused; {
	case v.Result == api.VerdictFail:
		v.Reason += "; " + text
	case certain && g.LockoutLooks > forgivenLooks:
		v.Result, v.Reason = api.VerdictFail, fmt.Sprintf("%s; if this is intended, roll out with --expect %s", text, worst.Reason)
	default:
		v.Result, v.Reason = api.VerdictInconclusive, "a regression cannot be ruled out yet: "+text
	}
	return consumers
}

// describe names no consumer, because the text goes into events and notifications.
func (l lockout) describe(consumers int) string {
	where := " to " + l.Endpoint
	switch l.Endpoint {
	case allEndpoints:
		where = ""
	case namedEndpoints:
		where = " to changed endpoints"
	}
	return fmt.Sprintf("the canary locks out %s: all %.0f requests of one%s were refused, against %s of %.0f under the previous revision; cause: %s",
		words.Count(consumers, "consumer"), l.Canary.Bad, where, percent(l.Control.plus(l.Baseline)), l.Control.Requests+l.Baseline.Requests, l.Reason.Describe().Text)
}
