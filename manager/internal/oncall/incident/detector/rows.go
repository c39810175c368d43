package detector

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// maxCallees bounds the backends that are known for one route.
	maxCallees = 32
	// calleeFor is how long a route may go without calling one of its backends.
	calleeFor = 10 * time.Minute
)

// A report holds the requests of one export.
type report struct {
	at             time.Time // of its arrival, and then of its round
	since, until   time.Time // of its requests
	seconds        float64   // of its group's time
	group          *group
	node, revision *profile // either may be nil
	rows           []row
	isLate         bool
}

// A row counts requests that are alike. Any of its pointers may be nil.
type row struct {
	endpoint, consumer *profile
	backend            *profile // is to blame
	symptom            *harm.Symptom
	owner              *cause
	n                  float64
	octave             float32 // the mean of log2(seconds), if the requests are slow
	excused            bool    // its endpoint takes it for the work of strangers
	status             int16   // of the response
}

// unmatched reports whether the requests had no route. Most such come from scanners, so they are no
// part of any subject.
func (r *row) unmatched() bool { return r.symptom != nil && r.symptom.Reason == reason.NoRoute }

// unrecognized reports whether the gateway rejected the requests' credentials, and knows no consumer.
func (r *row) unrecognized() bool {
	return r.symptom != nil && r.consumer == nil && r.symptom.OfCredentials()
}

// failsOtherwiseThan reports whether a symptom is a failure, and the requests fail for another reason.
func (r *row) failsOtherwiseThan(s *harm.Symptom) bool {
	return r.symptom != nil && r.symptom != s && r.symptom.Class == harm.Failed && s.Class == harm.Failed
}

// ofStrangers reports whether a row's symptom is taken for the work of strangers at present. A consumer
// can lose service at an endpoint to which strangers have come.
func (r *row) ofStrangers() bool {
	return r.owner == nil && (r.excused || r.endpoint.suspects(r.symptom)) && (r.consumer == nil || r.consumer.suspects(r.symptom))
}

// each calls do for the subjects of a row, apart from its group. harmed says whether the row's
// symptom, if any, counts there.
func (p *report) each(r *row, do func(p *profile, harmed bool)) {
	for _, s := range [...]*profile{p.node, p.revision, r.endpoint, r.consumer} {
		if s != nil {
			do(s, true)
		}
	}
	if r.endpoint != nil {
		for _, c := range r.endpoint.route.callees {
			do(c.backend, c.backend == r.backend)
		}
	}
}

// selects reports whether a row has requests of s, and whether its symptom counts there.
func (p *report) selects(s *harm.Subject, r *row) (selected, harmed bool) {
	switch {
	case s.Node != "" && (p.node == nil || p.node.Subject.Node != s.Node),
		s.Revision != 0 && (p.revision == nil || p.revision.Subject.Revision != s.Revision),
		s.Route != "" && (r.endpoint == nil || r.endpoint.Subject.Route != s.Route || r.endpoint.Subject.Method != s.Method),
		s.Consumer != "" && (r.consumer == nil || r.consumer.Subject.Consumer != s.Consumer),
		r.unmatched():
		return false, false
	case s.Backend == "", r.backend != nil && r.backend.Subject.Backend == s.Backend:
		return true, true
	}
	selected = r.endpoint != nil && r.endpoint.route.callee(s.Backend) != nil
	return selected, selected && r.unrecognized()
}

// routeCalls holds the calls of the endpoints with one route. Calls do not tell their methods apart.
type routeCalls struct {
	endpoints []*profile
	callees   []callee
	// lastFailure is the call that is to blame when a circuit breaker is open.
	lastFailure tally.Key
	lastFailed  time.Time
}

// hasStoppedCalling reports whether the route's last calls to a backend have failed, and a report has none. For
// a gateway that reports no reasons, that is how an open circuit breaker looks.
func (r *routeCalls) hasStoppedCalling(p *report) bool {
	c := r.callee(r.lastFailure.Backend)
	return c != nil && c.last.Before(p.at) && c.last.Sub(r.lastFailed) < time.Minute
}

type callee struct {
	backend *profile
	last    time.Time
}

func (r *routeCalls) callee(id binnacle.BackendID) *callee {
	for i := range r.callees {
		if r.callees[i].backend.Subject.Backend == id {
			return &r.callees[i]
		}
	}
	return nil
}

// A splitter turns an export into rows. Its zero value is ready to use.
type splitter struct {
	*judge
	report *report

	endpoints map[*profile]*served
	order     []*served
	rows      []row
	// long has the calls that can have made a request slow, and failed those that failed, in order of their routes.
	long   []*tally.Timed
	failed []*tally.Count
	// passedOn counts the responses that have a backend's 4xx.
	passedOn map[refusal]float64
}

// A refusal is a 4xx of a backend at a route.
type refusal struct {
	route   string
	backend binnacle.BackendID
	status  int
}

// served holds the requests of one endpoint in one export.
type served struct {
	endpoint *profile
	// rows has the requests with a symptom, and good counts the others. Dealing moves them to the report.
	rows       []row
	good       float64
	all, empty float64 // of those that succeeded
	slow, logs float64
	latency    [][]tally.Bucket
}

// split sets the rows of a report from its export. consumers has the reports that came with it.
func (s *splitter) split(x *tally.Export, p *report, consumers []*usage.Report) {
	// A shorter call cannot be most of a slow request, which takes at least minSlowdown.
	const minLongCall = 50 * time.Millisecond

	if s.endpoints == nil {
		s.endpoints, s.passedOn = map[*profile]*served{}, map[refusal]float64{}
	}
	clear(s.endpoints)
	clear(s.passedOn)
	s.report = p
	s.order = s.order[:0]
	s.rows = s.rows[:0]
	s.long = s.long[:0]
	s.failed = s.failed[:0]
	for i := range x.Responses {
		s.addResponse(&x.Responses[i])
	}
	for i := range x.Calls {
		c := &x.Calls[i]
		if r := p.group.routes[c.Route]; r != nil && s.called(r, c.Backend) != nil && len(c.Latency) > 0 && c.Latency[len(c.Latency)-1].Index > tally.BucketOf(minLongCall) {
			s.long = append(s.long, c)
		}
	}
	slices.SortStableFunc(s.long, func(a, b *tally.Timed) int { return cmp.Compare(a.Route, b.Route) })
	for i := range x.FailedCalls {
		c := &x.FailedCalls[i]
		s.failed = append(s.failed, c)
		if r := p.group.routes[c.Route]; r != nil && !c.Reason.Is(reason.NotTheBackend) && (c.Status == 0 || c.Status >= http.StatusInternalServerError) {
			r.lastFailure = c.Key
			r.lastFailed = p.at
		}
	}
	slices.SortStableFunc(s.failed, func(a, b *tally.Count) int { return cmp.Compare(a.Route, b.Route) })
	for _, c := range x.Irregular {
		if c.Reason == reason.BackendStatus && c.Status < http.StatusInternalServerError {
			s.passedOn[refusal{c.Route, c.Backend, c.Status}] += c.N
		}
	}
	for _, c := range x.Irregular {
		s.addIrregular(c, s.callBehind(&c))
	}
	for _, e := range s.order {
		s.addSlow(e)
	}
	for _, u := range consumers {
		s.deal(u)
	}
	for _, e := range s.order {
		for _, r := range e.rows {
			s.emit(r, nil, r.n)
		}
		s.emit(row{endpoint: e.endpoint}, nil, e.good)
	}
	p.rows = slices.Clone(s.rows)
}

// of returns the requests of an endpoint. Those without one, or beyond the bound, are served together.
func (s *splitter) of(method, path string) *served {
	p := s.endpoint(s.report.group, method, path)
	e := s.endpoints[p]
	if e == nil {
		if len(s.order) < cap(s.order) {
			e = s.order[:len(s.order)+1][len(s.order)]
		}
		if e == nil {
			e = new(served)
		}
		*e = served{endpoint: p, rows: e.rows[:0], latency: e.latency[:0]}
		s.endpoints[p], s.order = e, append(s.order, e)
	}
	return e
}

func (s *splitter) addResponse(c *tally.Timed) {
	if c.Outcome == binnacle.Limited { // the license's fallback rate has its own line in the summary
		return
	}
	e := s.of(c.Method, c.Route)
	if e.endpoint != nil && c.Backend != "" {
		s.called(e.endpoint.route, c.Backend)
	}
	e.good += c.N
	if e.endpoint == nil || c.Outcome != binnacle.OK {
		return
	}
	e.all += c.N
	if c.Status == http.StatusSwitchingProtocols { // a WebSocket lasts for as long as its client likes
		return
	}
	e.latency = append(e.latency, c.Latency)
	e.endpoint.Latency.await(c.Latency, s.report.at.Sub(cmp.Or(e.endpoint.First, s.report.at)))
	if limit := e.endpoint.Latency.Limit; limit > 0 {
		n, logs := harm.Slower(c.Latency, limit)
		e.slow, e.logs = e.slow+n, e.logs+logs
	}
}

// called notes that a route calls a backend, and returns that or nil.
func (s *splitter) called(r *routeCalls, id binnacle.BackendID) *profile {
	if c := r.callee(id); c != nil {
		c.last = s.report.at
		return c.backend
	}
	r.callees = slices.DeleteFunc(r.callees, func(c callee) bool { return s.report.at.Sub(c.last) > calleeFor })
	if id == "" || len(r.callees) >= maxCallees {
		return nil
	}
	p := s.profile(s.report.group, harm.Subject{Backend: id})
	if p != nil {
		r.callees = append(r.callees, callee{p, s.report.at})
	}
	return p
}

// callBehind returns the failed call that best explains some requests, or zero. Not all calls have a route.
func (s *splitter) callBehind(c *tally.Count) (call tally.Count) {
	if c.Backend == "" {
		return call
	}
	for _, route := range [...]string{c.Route, ""} {
		for i := sort.Search(len(s.failed), func(i int) bool { return s.failed[i].Route >= route }); i < len(s.failed) && s.failed[i].Route == route; i++ {
			k := *s.failed[i]
			if k.Status != c.Status { // Calls whose status has reached clients explain no other.
				k.N -= s.passedOn[refusal{c.Route, k.Backend, k.Status}]
			}
			fits := k.Backend == c.Backend && (c.Reason == reason.Incomplete || (k.Reason == c.Reason && reason.Explains(k.Status, c.Status)))
			if fits && (k.Status == c.Status || (k.N > call.N && call.Status != c.Status)) {
				call = k
			}
		}
	}
	return call
}

// addIrregular gives requests their symptom. call is the failed call behind them, or zero.
func (s *splitter) addIrregular(c, call tally.Count) {
	e := s.of(c.Method, c.Route)
	r := row{endpoint: e.endpoint, n: c.N, status: int16(c.Status)}
	if e.endpoint != nil {
		rt := e.endpoint.route
		switch {
		case c.Reason == reason.BreakerOpen && (c.Backend == "" || c.Backend == rt.lastFailure.Backend):
			call.Key = rt.lastFailure
			c.Backend = rt.lastFailure.Backend
		case c.Derived && c.Backend == "" && (c.Reason == reason.Unknown || c.Reason == reason.Incomplete) && rt.hasStoppedCalling(s.report):
			// The requests go on under the symptom with which they began to fail.
			call.Key = rt.lastFailure
			c.Backend = rt.lastFailure.Backend
			rt.lastFailed = s.report.at
			if c.Reason == reason.Unknown {
				c.Reason = call.Reason
			}
		case c.Reason == "" && len(rt.callees) == 1:
			c.Backend = rt.callees[0].backend.Subject.Backend
		}
		r.backend = s.called(rt, c.Backend)
	}
	r.symptom = s.intern(harm.SymptomOf(c.Key, call.Key))
	if c.Empty {
		e.empty += c.N
	}
	e.rows = append(e.rows, r)
	e.good = max(0, e.good-c.N)
}

// addSlow blames an endpoint's slow requests on the backends whose calls took most of that time.
func (s *splitter) addSlow(e *served) {
	// If no call was slow by itself, one that took this part of the limit is to blame.
	const mostOfLimit = 0.7

	left := min(e.slow, e.good)
	if left == 0 || e.endpoint.Latency.Limit == 0 {
		return
	}
	r := row{endpoint: e.endpoint, symptom: s.intern(harm.Symptom{Class: harm.Slow}), octave: float32(e.logs / e.slow)}
	e.good -= left
	path := e.endpoint.Subject.Route
	calls := s.long[sort.Search(len(s.long), func(i int) bool { return s.long[i].Route >= path }):]
	calls = calls[:sort.Search(len(calls), func(i int) bool { return calls[i].Route > path })]
	for _, part := range [...]float64{1, mostOfLimit} {
		for _, c := range calls {
			n, _ := harm.Slower(c.Latency, part*e.endpoint.Latency.Limit)
			if part < 1 {
				taken, _ := harm.Slower(c.Latency, e.endpoint.Latency.Limit)
				n -= taken
			}
			if r.n = min(n, left); r.n > 0 && c.Outcome == binnacle.OK {
				r.backend = s.called(e.endpoint.route, c.Backend)
				left -= r.n
				e.rows = append(e.rows, r)
			}
		}
	}
	r.backend, r.n = nil, left
	e.rows = append(e.rows, r)
}

// deal gives requests to the consumers that a report of usage has for them. The export decides how
// many there are, because a request that ends between the two is in only one of them.
func (s *splitter) deal(u *usage.Report) {
	for i := range u.Rows {
		used := &u.Rows[i]
		to := u.Endpoints[used.Endpoint]
		e := s.endpoints[s.report.group.endpoint(to.Method, to.Route)]
		if e == nil || e.endpoint == nil {
			continue
		}
		consumer := s.consumer(s.report.group, u.Consumers[used.Consumer])
		var good float64
		for _, result := range used.Results {
			if result.Reason == "" && !tally.IsRedirect(result.Status) {
				good += float64(result.N)
				continue
			}
			s.take(e, consumer, float64(result.N), func(r *row) bool { return r.symptom.Reason == result.Reason && int(r.status) == result.Status })
		}
		if e.slow > 0 {
			late := min(good, float64(used.Above(e.endpoint.Latency.Limit)))
			good -= s.take(e, consumer, late, func(r *row) bool { return r.symptom.Class == harm.Slow })
		}
		n := min(good, e.good)
		e.good -= n
		s.emit(row{endpoint: e.endpoint}, consumer, n)
		// Usage does not tell empty responses apart, so they have consumers only if most are empty.
		s.take(e, consumer, good-n, func(r *row) bool { return r.symptom.Class == harm.Empty && e.empty >= e.all/2 })
	}
}

// take moves up to n requests that match to a consumer, and returns their number.
func (s *splitter) take(e *served, consumer *profile, n float64, match func(*row) bool) (taken float64) {
	for i := range e.rows {
		if r := &e.rows[i]; taken < n && match(r) {
			part := math.Min(r.n, n-taken)
			s.emit(*r, consumer, part)
			r.n, taken = r.n-part, taken+part
		}
	}
	return taken
}

func (s *splitter) emit(r row, consumer *profile, n float64) {
	if n > 0 {
		r.consumer, r.n = consumer, n
		s.rows = append(s.rows, r)
	}
}

// holdLatency passes on the durations of the last export, apart from those of harmed endpoints.
func (s *splitter) holdLatency() {
	for _, e := range s.order {
		for _, buckets := range e.latency {
			if !e.endpoint.harmed.Equal(s.report.at) {
				e.endpoint.Latency.hold(s.report.node, buckets)
			}
		}
	}
}
