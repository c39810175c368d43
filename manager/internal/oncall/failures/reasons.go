package failures

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// LastingChange is how long another reason must have replaced the leading one before that is a change. Reasons that
// alternate faster belong to one fault.
const LastingChange = time.Minute

// A Reason is one way in which requests have failed.
type Reason struct {
	Symptom harm.Symptom
	// Backend is the one to blame, or "".
	Backend binnacle.BackendID
	// Status is what the clients got.
	Status int
	// N counts the requests, or their calls if those tell the reason.
	N float64
}

// Fits reports whether the detector can have seen the failures as a symptom.
func (r *Reason) Fits(s harm.Symptom) bool {
	knowsCall := r.Symptom.Reason != reason.BackendStatus || r.Symptom.Status != r.Status
	if knowsCall {
		return s == r.Symptom || s.SameCall(&r.Symptom)
	}
	return s.Matches(r.Status, r.Symptom.Reason)
}

// reasons returns why the requests have failed, the most frequent reason first.
func (c *Counts) reasons(ignoresConverted bool) (list []Reason) {
	add := func(response, call tally.Key, n float64) {
		r := Reason{harm.SymptomOf(response, call), response.Backend, response.Status, n}
		i := slices.IndexFunc(list, func(o Reason) bool { return o.Symptom == r.Symptom && o.Backend == r.Backend })
		if i < 0 {
			list = append(list, r)
		} else {
			list[i].N += n
		}
	}
	// leading has, for each backend whose calls explain its responses, the most frequent of those.
	leading := map[binnacle.BackendID]tally.Key{}
	for _, r := range merged(c.responses) {
		hasCalls := slices.ContainsFunc(c.calls, func(call tally.Count) bool { return call.Backend == r.Backend })
		_, isKnown := leading[r.Backend]
		switch {
		case !hasCalls || !tally.IsExplainedByCalls(r):
			add(r.Key, tally.Key{Reason: r.Reason}, r.N)
		case !isKnown:
			leading[r.Backend] = r.Key
		}
	}
	for _, call := range c.calls {
		response, explains := leading[call.Backend]
		isPassedOn := isClientStatus(call.Status) && c.Converted == 0
		if !explains || isPassedOn || (isClientStatus(call.Status) && ignoresConverted) || (call.Status == 0 && !response.Derived) {
			continue
		}
		switch {
		case call.Status != 0:
			response.Reason = reason.BackendStatus
		case response.Reason == reason.BackendStatus, response.Reason == reason.Unknown:
			response.Reason = reason.NoResponse
		}
		call.Reason = response.Reason
		add(response, call.Key, call.N)
	}
	slices.SortFunc(list, func(a, b Reason) int {
		return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.Symptom.Reason, b.Symptom.Reason), cmp.Compare(a.Symptom.Status, b.Symptom.Status))
	})
	return list
}

// merged adds up the responses that differ only in their endpoints and times. The most frequent come first.
func merged(responses []tally.Count) (list []tally.Count) {
	for _, r := range responses {
		r.Key = tally.Key{Backend: r.Backend, Status: r.Status, Reason: r.Reason, Derived: r.Derived}
		if i := slices.IndexFunc(list, func(o tally.Count) bool { return o.Key == r.Key }); i >= 0 {
			list[i].N += r.N
		} else {
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b tally.Count) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(a.Reason, b.Reason)) })
	return list
}

// A mix counts failures by symptom.
type mix map[harm.Symptom]float64

// add adds a multiple of some reasons. An open circuit breaker only follows from the others, with or without a reason.
func (m mix) add(reasons []Reason, times float64) {
	for _, r := range reasons {
		if why := r.Symptom.Reason; why != reason.BreakerOpen && why != reason.Unknown {
			m[r.Symptom] += times * r.N
		}
	}
}

// shareOf returns all failures, and those of them with a symptom.
func (m mix) shareOf(s harm.Symptom) (r harm.Ratio) {
	for _, n := range m {
		r.Requests += n
	}
	r.Harmed = m[s]
	return r
}

// changeIn returns when the reason of most failures last gave way to others for good, or zero. reasons has those of
// each step.
func changeIn(steps []Step, reasons [][]Reason) (at time.Time) {
	// A reason has given way if it has less than this share since.
	const minorShare = 0.1

	before, after := mix{}, mix{}
	for _, list := range reasons {
		after.add(list, 1)
	}
	best := float64(endEvidence)
	end := steps[len(steps)-1].Until
	for i := 1; i < len(steps) && end.Sub(steps[i].Since) >= LastingChange; i++ {
		before.add(reasons[i-1], 1)
		after.add(reasons[i-1], -1)
		for s := range before {
			was, is := before.shareOf(s), after.shareOf(s)
			hasGivenWay := was.Share() > harm.Majority && is.Share() < minorShare
			if evidence := was.Differs(is); hasGivenWay && evidence > best {
				best, at = evidence, steps[i].Since
			}
		}
	}
	return at
}
