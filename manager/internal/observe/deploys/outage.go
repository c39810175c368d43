package deploys

import (
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A busy endpoint shows an outage in the last exports of the old processes, and blame.go calls that shared. A quiet
// one may not. This file looks at the last requests instead, however old they are, and at the last calls to the
// backend. That is less proof, so a deploy that needs this excuse does not pass.

// unorderedLooks is how many looks before a success can hold a failure that came after it. An export does not order
// its requests, the store spreads it over two looks, and replicas export at different moments.
const unorderedLooks = 2

// excuseOutage excuses the failures of an endpoint if they go on from before the deploy.
func (e *evidence) excuseOutage(endpoint string) {
	fresh := failuresOf(e.serving.rows[endpoint])
	if why := e.earlierOutage(endpoint, fresh); why != "" {
		e.excuse(endpoint, failed, why)
		e.hasOutage = true
	}
}

// earlierOutage says why the failures of an endpoint are those of an earlier outage, or returns "".
func (t *trial) earlierOutage(endpoint string, fresh []tally.Count) string {
	isTotal := t.failsFromTheStart(endpoint)
	stages := append([]stage{t.past.old}, t.past.between...)
	backend := mostBlamed(fresh)
	for i, s := range stages {
		// goesOn reports whether the stage ends with an outage that the later stages have not seen end.
		goesOn := func(subject rowOf, isAlike func(old, fresh tally.Key) bool) bool {
			end := t.streakOf(s, subject)
			hasEnded := slices.ContainsFunc(stages[i+1:], func(next stage) bool { return t.ends(end, t.streakOf(next, subject)) })
			// Failures that came with the processes of an unjudged deploy can be its harm, which its rollback cannot have.
			mayBeHarm := i > 0 && !t.restoresBaseline() && (end.lastSuccess.IsZero() || !isTotal)
			return end.isOutage(isTotal) && !hasEnded && !mayBeHarm && areMostlyAlike(end.failures, fresh, isAlike)
		}
		if goesOn(requestsTo(endpoint), failsAlike) {
			return whyOutage
		}
		if backend != "" && goesOn(callsTo(backend), causes) && t.failsAsWhole(s, backend) && !t.outlasts(endpoint, s, backend) {
			return whyBackendOutage + binnacle.Line(string(backend)) + " failed before the deploy"
		}
	}
	return ""
}

// failsFromTheStart reports whether the first requests of the new processes to an endpoint have all failed.
func (t *trial) failsFromTheStart(endpoint string) bool {
	var failures float64
	for _, look := range t.new {
		c := look[endpoint]
		if successesOf(c) > 0 {
			break
		}
		failures += c.bad[failed]
	}
	return failures >= minBad
}

// successesOf leaves out rejected requests, which show nothing about a backend.
func successesOf(c counts) float64 { return max(0, c.requests-c.bad[failed]-c.bad[rejected]) }

// rowOf selects the requests to one endpoint or the calls to one backend. It returns nil if a step has none.
type rowOf func(step) *tally.Row

func requestsTo(endpoint string) rowOf {
	return func(s step) *tally.Row { return s.requests[endpoint] }
}

func callsTo(backend binnacle.BackendID) rowOf {
	return func(s step) *tally.Row { return s.calls[backend] }
}

// A streak is the failures with which a stage ends.
type streak struct {
	// lastSuccess and began are the beginnings of steps. They are zero without a success or without a failure.
	lastSuccess, began time.Time
	// certain counts the failures in the steps after the last success. unordered has the requests in the steps around
	// that success, and earlier those of all other steps.
	certain            float64
	unordered, earlier counts
	failures           []tally.Count
}

func (t *trial) streakOf(s stage, subject rowOf) (end streak) {
	var soundTail float64 // the successes after the last failure
	for _, one := range slices.Backward(s.steps) {
		row := subject(one)
		if row == nil {
			continue
		}
		c := countsOf(row)
		if end.lastSuccess.IsZero() && successesOf(c) > 0 {
			end.lastSuccess = one.from
		}
		isBefore := !one.to.After(end.lastSuccess.Add(-unorderedLooks * t.look))
		hadEnded := soundTail*c.share(failed) >= minBad
		switch {
		case end.lastSuccess.IsZero():
			end.certain += c.bad[failed]
		case isBefore || hadEnded:
			end.earlier = end.earlier.plus(c)
			continue
		default:
			end.unordered = end.unordered.plus(c)
		}
		if c.bad[failed] > 0 {
			end.began = one.from
			end.failures = append(end.failures, failuresOf(row)...)
		}
		if end.began.IsZero() {
			soundTail += successesOf(c)
		}
	}
	return end
}

// isOutage reports whether the last three requests have failed. Failures among successes can have been the last
// ones. They count if they are unusual, and if isTotal says that nothing has succeeded since.
func (s streak) isOutage(isTotal bool) bool {
	expected := s.earlier.share(failed) * s.unordered.requests
	unusual := max(0, s.unordered.bad[failed]-expected-3*math.Sqrt(expected))
	return s.certain >= minBad || (isTotal && s.certain+unusual >= minBad)
}

// ends reports whether the streak of a later stage shows that an outage has ended.
func (t *trial) ends(outage, next streak) bool {
	if next.lastSuccess.IsZero() {
		return false
	}
	return next.began.IsZero() || next.lastSuccess.After(outage.began.Add(unorderedLooks*t.look))
}

// failsAsWhole reports whether the last calls of a stage show an outage of their backend. They do not if they are
// those of an endpoint that has always failed, while others were served.
func (t *trial) failsAsWhole(s stage, backend binnacle.BackendID) bool {
	if t.streakOf(s, callsTo(backend)).lastSuccess.IsZero() {
		return true
	}
	for endpoint := range sum(s.looks()) {
		end := t.streakOf(s, requestsTo(endpoint))
		if !end.lastSuccess.IsZero() && mostBlamed(end.failures) == backend {
			return true
		}
	}
	return false
}

// outlasts reports whether an endpoint still fails after its backend has served the new processes. The endpoints
// that are known to call the backend are those whose failures in a stage were blamed on it.
func (t *trial) outlasts(endpoint string, s stage, backend binnacle.BackendID) bool {
	for other := range sum(s.looks()) {
		if other == endpoint || mostBlamed(t.streakOf(s, requestsTo(other)).failures) != backend {
			continue
		}
		recovered := slices.IndexFunc(t.new, func(look traffic) bool { return successesOf(look[other]) > 0 })
		if recovered < 0 {
			continue
		}
		afterwards := sum(t.new[min(recovered+unorderedLooks+1, len(t.new)):])
		if afterwards[endpoint].bad[failed] > 0 {
			return true
		}
	}
	return false
}

// failuresOf returns the server errors and incomplete responses of a row, which may be nil.
func failuresOf(row *tally.Row) []tally.Count {
	if row == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(row.Failures), func(c tally.Count) bool {
		return c.Status >= http.StatusBadRequest && c.Status < http.StatusInternalServerError
	})
}

// mostBlamed returns the backend of more than half of some failures, or "".
func mostBlamed(failures []tally.Count) binnacle.BackendID {
	var all float64
	blamed := map[binnacle.BackendID]float64{}
	for _, c := range failures {
		all += c.N
		blamed[c.Backend] += c.N
	}
	for backend, n := range blamed {
		if n > all/2 {
			return backend
		}
	}
	return ""
}

// areMostlyAlike reports whether more than half of the fresh failures are like one of the old.
func areMostlyAlike(old, fresh []tally.Count, isAlike func(old, fresh tally.Key) bool) bool {
	var all, alike float64
	for _, c := range fresh {
		all += c.N
		if slices.ContainsFunc(old, func(o tally.Count) bool { return isAlike(o.Key, c.Key) }) {
			alike += c.N
		}
	}
	return alike > all/2
}

// failsAlike reports whether two requests have failed in the same way. A gateway may not name the backend.
func failsAlike(old, fresh tally.Key) bool {
	isSameBackend := old.Backend == fresh.Backend || old.Backend == "" || fresh.Backend == ""
	return old.Status == fresh.Status && old.Reason == fresh.Reason && isSameBackend
}

// causes reports whether a call that failed like an old one explains a failed request.
func causes(call, request tally.Key) bool {
	return call.Reason == request.Reason || isIncomplete(request)
}
