package tally

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"sort"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A Signal is one of the things that gateways count.
type Signal uint8

// The signals.
const (
	// Responses and Calls are the counts of the duration histograms.
	Responses Signal = iota
	Calls
	// FailedRequests and FailedCalls have the reasons that our gateway reports.
	FailedRequests
	FailedCalls
	// Incomplete counts the responses of merging endpoints that lack a part.
	Incomplete
	Empty
	// Canceled counts the calls that our gateway gave up, as it does when its client leaves.
	Canceled
	// StockTimeouts and StockCanceled count some of a stock KrakenD's calls without a response.
	StockTimeouts
	StockCanceled
	NumSignals
)

// The signals that only a Store has. It stores the numbers of all signals.
const (
	// NoSignal marks what is not counted.
	NoSignal Signal = 128 + iota
	// ExplainedResponses and ExplainedCalls are Report.Irregular and Report.FailedCalls.
	ExplainedResponses
	ExplainedCalls
	// AllResponses has no routes. What Responses lack of it had none.
	AllResponses
	// ServiceResponses are those of senders that are no gateways.
	ServiceResponses
)

// OfCalls reports whether s counts calls to backends, and not requests of clients.
func (s Signal) OfCalls() bool { return s == Calls || s == FailedCalls || s >= Canceled }

// counters names the signals that are counters, in OTLP and in the store.
var counters = [NumSignals]struct{ sent, stored string }{
	FailedRequests: {reason.MetricRequests, reason.SeriesRequests},
	FailedCalls:    {reason.MetricCalls, reason.SeriesCalls},
	Incomplete:     {"binnacle.gateway.response.incomplete", gatewayPrefix + "response_incomplete_total"},
	Empty:          {"binnacle.gateway.response.empty", "binnacle_gateway_response_empty_total"},
	Canceled:       {"binnacle.gateway.client.canceled", gatewayPrefix + "client_canceled_total"},
	StockTimeouts:  {"http.client.request.timedout.count", "http_client_request_timedout_count_total"},
	StockCanceled:  {"http.client.request.canceled.count", "http_client_request_canceled_count_total"},
}

// CounterOf returns the signal of a counter with a name in OTLP.
func CounterOf(name string) (Signal, bool) {
	for s := FailedRequests; s < NumSignals; s++ {
		if counters[s].sent == name {
			return s, true
		}
	}
	return 0, false
}

// Signals is a set of signals.
type Signals uint16

// With returns the set with s added.
func (set Signals) With(s Signal) Signals { return set | 1<<s }

// Has reports whether s is in the set.
func (set Signals) Has(s Signal) bool { return set&(1<<s) != 0 }

// A Report collects what one process has counted in some time, and explains it. The zero value
// is ready to use. A Report that is used again allocates nothing.
type Report struct {
	// Irregular has the failed requests, redirects and empty responses. FailedCalls has calls
	// by reason, and ErrorStatuses those with a status from 400 on or without a response.
	// Explain sets all three.
	Irregular, FailedCalls, ErrorStatuses []Count

	counts           [NumSignals][]Count
	routed, unrouted []Count // failed calls with a route, in its order, and without
	suspects         []Count
	turn             uint32 // varies the rounding in blame
}

// Add adds an increase. Responses and calls that went well may be left out.
func (r *Report) Add(s Signal, c Count) {
	if c.N > 0 && (s > Calls || c.Outcome != binnacle.OK || s == Responses && IsRedirect(c.Status)) {
		r.counts[s] = append(r.counts[s], c)
	}
}

// Explain turns what was added into the results, which are valid until the next call. sent has
// the signals that the process has ever sent; the reasons that it does not report are derived.
// calls reports whether a route calls a backend.
func (r *Report) Explain(sent Signals, calls func(binnacle.BackendID, string) bool) {
	r.explainCalls(sent.Has(FailedCalls))
	r.Irregular = r.Irregular[:0]
	for _, c := range r.counts[FailedRequests] {
		if c.Reason != "" {
			r.blame(c, calls)
		}
	}
	derive := !sent.Has(FailedRequests)
	for _, c := range r.counts[Responses] {
		if IsRedirect(c.Status) {
			r.Irregular = append(r.Irregular, c)
		}
		if isTranslated := c.Reason != ""; isTranslated && derive {
			c.Derived = true
			r.Irregular = append(r.Irregular, c)
			continue
		}
		c.Reason, c.Derived = reason.OfResponse(c.Status, c.ErrorType, c.Route != ""), true
		if derive && c.Reason != "" {
			c.Reason = cmp.Or(r.likeliestCause(c, calls), c.Reason)
			if !r.blameEachCall(c) {
				r.blame(c, calls)
			}
		}
	}
	for _, c := range r.counts[Incomplete] {
		c.Reason, c.Status, c.Derived = reason.Incomplete, http.StatusOK, true
		if derive {
			r.blame(c, calls)
		}
	}
	for _, c := range r.counts[Empty] {
		c.Status, c.Empty = http.StatusOK, true
		r.Irregular = append(r.Irregular, c)
	}
	for s := range r.counts {
		r.counts[s] = r.counts[s][:0]
	}
}

// Suspects returns the failed calls of the last Explain, with their routes where those are known.
func (r *Report) Suspects() []Count { return r.routed }

func (r *Report) explainCalls(reported bool) {
	r.FailedCalls, r.ErrorStatuses, r.routed, r.unrouted = r.FailedCalls[:0], r.ErrorStatuses[:0], r.routed[:0], r.unrouted[:0]
	for _, c := range r.counts[Calls] {
		if c.Status == 0 || c.Status >= 400 {
			r.ErrorStatuses = append(r.ErrorStatuses, c)
		}
		c.Reason, c.Derived = reason.OfCall(c.Status, c.ErrorType), true
		if c.Reason == reason.NoResponse && c.ErrorType == "" {
			r.takeUnanswered(&c, StockTimeouts, reason.BackendTimeout)
			r.takeUnanswered(&c, StockCanceled, reason.ClientGaveUp)
		}
		if c.Reason != "" && c.N > 0 {
			r.routed = append(r.routed, c)
		}
	}
	if reported {
		r.FailedCalls = append(r.FailedCalls, r.counts[FailedCalls]...)
		r.narrowReported()
	} else {
		r.FailedCalls = append(r.FailedCalls, r.routed...)
	}
	for _, c := range r.counts[Canceled] {
		c.Reason = reason.ClientGaveUp
		r.routed = append(r.routed, c)
	}
	slices.SortFunc(r.routed, func(a, b Count) int {
		return cmp.Or(cmp.Compare(a.Route, b.Route), cmp.Compare(a.Backend, b.Backend))
	})
	for i := 0; i < len(r.routed) && r.routed[i].Route == ""; i++ {
		r.unrouted = append(r.unrouted, r.routed[i])
	}
}

// narrowReported makes suspects of the reported calls, which have no route. Where the histogram
// shows the same failure of the same backend, that has the routes.
func (r *Report) narrowReported() {
	r.suspects = r.suspects[:0]
	for _, c := range r.FailedCalls {
		before := len(r.suspects)
		for i := range r.routed {
			if seen := &r.routed[i]; seen.Reason == c.Reason && seen.Backend == c.Backend {
				r.suspects = append(r.suspects, *seen)
			}
		}
		if len(r.suspects) == before {
			r.suspects = append(r.suspects, c)
		}
	}
	r.routed, r.suspects = r.suspects, r.routed
}

// takeUnanswered moves from c the calls that another counter of a stock KrakenD explains.
func (r *Report) takeUnanswered(c *Count, s Signal, why reason.Reason) {
	for i := range r.counts[s] {
		known := &r.counts[s][i]
		if n := min(c.N, known.N); n > 0 && known.Backend == c.Backend && known.Route == c.Route {
			part := Count{c.Key, n}
			part.Reason = why
			r.routed = append(r.routed, part)
			c.N, known.N = c.N-n, known.N-n
		}
	}
}

// callsOf returns the failed calls that are known to be of a route.
func (r *Report) callsOf(route string) []Count {
	if route == "" {
		return nil
	}
	rest := r.routed[sort.Search(len(r.routed), func(i int) bool { return r.routed[i].Route >= route }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].Route > route })]
}

// likeliestCause returns the most frequent reason among the failed calls that can have caused
// the status of f, or "".
func (r *Report) likeliestCause(f Count, called func(binnacle.BackendID, string) bool) (best reason.Reason) {
	r.suspects = append(r.suspects[:0], r.callsOf(f.Route)...)
	for _, c := range r.unrouted {
		if called(c.Backend, f.Route) {
			r.suspects = append(r.suspects, c)
		}
	}
	calls, most := r.suspects, 0.0
	for _, c := range calls {
		n := 0.0
		for _, same := range calls {
			if same.Reason == c.Reason && same.Reason != reason.ClientGaveUp && reason.Explains(same.Status, f.Status) {
				n += same.N
			}
		}
		if n > most || n == most && c.Reason < best {
			best, most = c.Reason, n
		}
	}
	return best
}

// blameEachCall gives each of the failed responses f the reason of a call among the suspects of likeliestCause. It
// reports false, and adds nothing, unless those have several reasons and are exactly as many.
func (r *Report) blameEachCall(f Count) bool {
	r.suspects = slices.DeleteFunc(r.suspects, func(c Count) bool {
		return c.Reason == reason.ClientGaveUp || !reason.Explains(c.Status, f.Status)
	})
	var all float64
	var hasOtherReason bool
	for _, c := range r.suspects {
		all += c.N
		hasOtherReason = hasOtherReason || c.Reason != f.Reason
	}
	if !hasOtherReason || all != f.N {
		return false
	}
	for _, c := range r.suspects {
		f.Reason, f.Backend, f.N = c.Reason, c.Backend, c.N
		r.Irregular = append(r.Irregular, f)
	}
	return true
}

// blame adds f to the results, divided among the backends whose calls failed for its reason.
// Any failed call can leave a response incomplete.
func (r *Report) blame(f Count, calls func(binnacle.BackendID, string) bool) {
	r.suspects = r.suspects[:0]
	all := 0.0
	for _, list := range [...][]Count{r.callsOf(f.Route), r.unrouted} {
		for i := range list {
			c := &list[i]
			fits := c.Reason == f.Reason || f.Reason == reason.Incomplete && c.Reason != reason.ClientGaveUp
			if fits && c.Backend != "" && (c.Route != "" || calls(c.Backend, f.Route)) {
				r.suspects, all = append(r.suspects, *c), all+c.N
			}
		}
	}
	if len(r.suspects) == 0 {
		r.Irregular = append(r.Irregular, f)
		return
	}
	// Shares are whole requests. Single failures go to each suspect in turn.
	r.turn += 0x9e3779b9
	odd, total := float64(r.turn)/(1<<32), f.N
	var seen, given float64
	for i, c := range r.suspects {
		seen += c.N
		due := min(math.Floor(total*seen/all+odd), total)
		if i == len(r.suspects)-1 {
			due = total
		}
		f.Backend, f.N, given = c.Backend, due-given, due
		if f.N > 0 {
			r.Irregular = append(r.Irregular, f)
		}
	}
}
