// Package requests finds the requests that gateways kept as server spans. It searches any
// jaegerapi.Store, so it also works over remote engines and over the view of some groups.
//
// Stores match attributes only by equality. A query therefore becomes one or more searches
// (branches.go, plan.go), whose results are checked against all its conditions here.
package requests

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
	"github.com/binnacle-project/binnacle/manager/internal/observe/useragent"
)

const (
	// DefaultLimit and MaxLimit are the default and the greatest RequestQuery.Limit.
	DefaultLimit, MaxLimit = 50, 500
	// maxPages bounds how often one search goes further back, and laterPage is the number of
	// traces that it then reads at once.
	maxPages, laterPage = 5, 500
)

// ErrQuery is wrapped by the errors of queries that make no sense.
var ErrQuery = errors.New("invalid query")

// Find returns the newest requests that match q. A zero Since or Until is no bound.
func Find(ctx context.Context, store jaegerapi.Store, q api.RequestQuery, declared ...api.Declaration) (api.RequestList, error) {
	return findSelected(ctx, store, q, nil, declared)
}

// findSelected is Find among the requests of an incident, unless those are nil.
func findSelected(ctx context.Context, store jaegerapi.Store, q api.RequestQuery, selected *harmfilter.Selected, declared []api.Declaration) (api.RequestList, error) {
	f, err := newFinder(store, q, declared)
	if err != nil {
		return api.RequestList{}, err
	}
	if selected == nil {
		err = f.find(ctx)
	} else {
		err = f.findAmong(ctx, selected)
	}
	if err != nil {
		return api.RequestList{}, fmt.Errorf("find requests: %w", err)
	}
	if f.found.StoppedAt.After(f.oldestWanted()) {
		f.warn("The search stopped at " + jaegerapi.StopText(f.found.StoppedAt) + ", so older requests may be missing. Add conditions, or end the range there.")
	} else {
		f.found.StoppedAt = time.Time{}
	}
	if len(f.found.Items) == 0 && (q.TraceID != "" || q.RequestID != "") {
		f.warn(jaegerapi.NotKept)
	}
	if len(f.found.Items) == 0 && q.Slow {
		f.warn("A request is slow if it takes three times as long as usual at its endpoint, at a node or a stock KrakenD. For other requests, search by a minimum duration.")
	}
	for _, why := range f.filter.Reason.Only {
		if len(f.found.Items) == 0 && !slices.Contains(reason.All, why.Describe()) {
			f.warn(fmt.Sprintf("This manager knows no reason %q; `binnacle traffic reasons` lists them.", why))
		}
	}
	if len(f.found.Items) == 0 && len(declared) > 0 && strings.Contains(fmt.Sprint(f.filter.Route, f.filter.Backend), "@") {
		f.warn("Traefik's spans name routers and services only with traceVerbosity: detailed. Otherwise search by group or path.")
	}
	return f.found, nil
}

var (
	reasonForm  = regexp.MustCompile(`^[a-z0-9_]+$`)
	traceIDForm = regexp.MustCompile(`^(?:([0-9a-f]{1,32})|[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2})$`)
)

// filterOf returns the filters of q.
func filterOf(q api.RequestQuery) (filter.Filter, error) {
	const lastStatus = 599
	params, err := q.FilterParams()
	if err != nil {
		return filter.Filter{}, err
	}
	f, err := filter.Parse(params)
	for _, status := range f.Status.Only {
		if status.Code > lastStatus {
			return f, fmt.Errorf("status %q: want a code such as 401, or a class such as 5xx", status)
		}
	}
	for _, why := range f.Reason.Only {
		if !reasonForm.MatchString(string(why)) { // newer nodes can have reasons that are not in the list
			return f, fmt.Errorf("reason %q: want an identifier such as %s; `binnacle traffic reasons` lists them", why, reason.UnknownKey)
		}
	}
	return f, err
}

// normalize checks the other conditions of q, and spells their values as spans do.
func normalize(q *api.RequestQuery) error {
	q.Limit = min(cmp.Or(q.Limit, DefaultLimit), MaxLimit)
	q.Path, _, _ = strings.Cut(q.Path, "?")
	switch reason.Kind(q.Kind) {
	case "", served:
	case reason.Failed, reason.Rejected, reason.Abandoned:
		q.Failed = true
	default:
		return fmt.Errorf("kind %q: want served, rejected, failed or abandoned", q.Kind)
	}
	if err := cmp.Or(checkResults("result", q.Result), checkResults("call_result", q.CallResult)); err != nil {
		return err
	}
	if q.MaxDuration != 0 && q.MaxDuration < q.MinDuration {
		return fmt.Errorf("no request is longer than %v and shorter than %v", q.MinDuration, q.MaxDuration)
	}
	if q.Client != "" {
		addr, err := netip.ParseAddr(q.Client)
		if err != nil {
			return fmt.Errorf("client %q: want an IP address", q.Client)
		}
		q.Client = addr.Unmap().String()
	}
	if q.TraceID != "" {
		m := traceIDForm.FindStringSubmatch(strings.ToLower(q.TraceID))
		if m == nil {
			return fmt.Errorf("trace id %q: want 32 hexadecimal digits, or the value of a traceresponse header", q.TraceID)
		}
		q.TraceID = fmt.Sprintf("%032s", m[1]+m[2])
	}
	return nil
}

// finder is one query while it is being answered.
type finder struct {
	api.RequestQuery
	filter   filter.Filter
	store    jaegerapi.Store
	declared []api.Declaration
	found    api.RequestList
	matched  int // how many requests have matched, also if they are not among the newest
	// also is a further condition, or nil.
	also func(request) bool
}

func newFinder(store jaegerapi.Store, q api.RequestQuery, declared []api.Declaration) (*finder, error) {
	selected, err := filterOf(q)
	if err = cmp.Or(err, normalize(&q)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrQuery, err)
	}
	return &finder{RequestQuery: q, filter: selected, store: store, declared: declared, found: api.RequestList{Items: []api.KeptRequest{}}}, nil
}

func (f *finder) find(ctx context.Context) error {
	if f.TraceID != "" {
		var id pcommon.TraceID
		if _, err := hex.Decode(id[:], []byte(f.TraceID)); err != nil {
			return err
		}
		a, err := f.store.ByID(ctx, []pcommon.TraceID{id}, time.Time{}, time.Time{})
		f.take(a)
		return err
	}
	return f.eachSearch(func(t tags) error { return f.search(ctx, t) })
}

// eachSearch runs the searches of each branch, and its fallback if they match nothing.
func (f *finder) eachSearch(run func(tags) error) error {
	for _, branch := range f.branches() {
		before := f.matched
		searches, fallback := f.plan(branch)
		for i, t := range slices.Concat(searches, fallback) {
			if i == len(searches) && f.matched > before {
				break
			}
			if err := run(t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *finder) query(t tags) jaegerapi.Query {
	q := jaegerapi.Query{Service: t[tagService], Tags: t, End: f.Until, Limit: f.Limit, ExcludeService: binnacle.ServiceManager, OfGateways: true}
	q.Among = f.servicesOf("")
	delete(t, tagService)
	if t[tagKind] == "server" { // A call can be much shorter than its request.
		q.MinDuration, q.MaxDuration = f.MinDuration, f.MaxDuration
	}
	return q
}

// search reads the traces that have a span with the tags, newest first, until no older one can
// enter the result.
func (f *finder) search(ctx context.Context, t tags) error {
	q := f.query(t)
	for range maxPages {
		if q.Start = f.oldestWanted(); !q.End.IsZero() && !q.End.After(q.Start) {
			return nil
		}
		a, err := f.store.Find(ctx, q)
		if errors.Is(err, jaegerapi.ErrTooMuch) {
			f.stopAt(cmp.Or(a.StoppedAt, q.End, time.Now()))
			return nil
		} else if err != nil {
			return err
		}
		f.take(a)
		f.stopAt(a.StoppedAt)
		if len(a.Traces) < q.Limit {
			return nil
		}
		q.End, q.Limit = readDownTo(a.Traces, q.End).Add(-time.Nanosecond), laterPage
	}
	f.stopAt(q.End)
	return nil
}

// stopAt notes that a search has not read what began before a time, which may be zero.
func (f *finder) stopAt(t time.Time) { f.found.StoppedAt = timerange.Later(f.found.StoppedAt, t).UTC() }

// oldestWanted returns the time before which no request can enter the result.
func (f *finder) oldestWanted() time.Time {
	if len(f.found.Items) == f.Limit {
		return f.found.Items[f.Limit-1].Time
	}
	return f.Since
}

// readDownTo returns a time after which a search that ended at end has no more traces to give.
// Stores order traces by a matching span, which starts no later than the trace's newest one.
func readDownTo(traces []ptrace.Traces, end time.Time) time.Time {
	oldest := pcommon.Timestamp(math.MaxInt64)
	for _, td := range traces {
		var newest pcommon.Timestamp
		for _, s := range spansOf(td) {
			if end.IsZero() || !s.StartTimestamp().AsTime().After(end) {
				newest = max(newest, s.StartTimestamp())
			}
		}
		oldest = min(oldest, newest)
	}
	return oldest.AsTime()
}

// take adds the matching requests of an answer to the result.
func (f *finder) take(a jaegerapi.Answer) {
	items := f.found.Items
	for _, td := range a.Traces {
		for _, r := range f.requestsOf(td) {
			if f.matches(r) {
				f.matched++
				items = append(items, r.KeptRequest)
			}
		}
	}
	slices.SortFunc(items, func(a, b api.KeptRequest) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.TraceID, b.TraceID), cmp.Compare(a.SpanID, b.SpanID))
	})
	items = slices.CompactFunc(items, func(a, b api.KeptRequest) bool { return a.TraceID == b.TraceID && a.SpanID == b.SpanID })
	f.found.Items = items[:min(len(items), f.Limit)]
	for _, w := range a.Warnings {
		f.warn(w)
	}
}

func (f *finder) warn(text string) {
	if !slices.Contains(f.found.Warnings, text) {
		f.found.Warnings = append(f.found.Warnings, text)
	}
}

func (f *finder) matches(r request) bool {
	return r.meets(&f.filter) && is(f.RequestID, r.RequestID) && is(f.Client, r.Client) && is(f.Path, r.Path) &&
		(!f.Failed || r.Reason != "") && (!f.Slow || r.Slow) && is(f.Kind, r.Kind) && f.matchesResults(&r) &&
		r.Duration >= f.MinDuration.Seconds() && (f.MaxDuration == 0 || r.Duration <= f.MaxDuration.Seconds()) &&
		!r.Time.Before(f.Since) && (f.Until.IsZero() || !r.Time.After(f.Until)) && (f.also == nil || f.also(r)) &&
		(f.Program == "" || useragent.Parse(r.UserAgent).Is(f.Program))
}

// meets reports whether f selects r.
func (r *request) meets(f *filter.Filter) bool {
	isEndpoint := func(e filter.Endpoint) bool {
		return e.Matches(r.Method, r.Route) || e.Matches(r.Method, string(r.service))
	}
	isBackend := func(b binnacle.BackendID) bool {
		return b == r.Backend || slices.Contains(r.called, b) || slices.ContainsFunc(r.calls, func(call span) bool { return call.isTo(b) })
	}
	isReason := func(why reason.Reason) bool { return string(why) == r.Reason || why == r.countedAs }
	isRevision := func(n binnacle.Revision) bool { return n.String() == r.revision }
	return f.Group.Has(r.Group) && f.Node.Has(r.Node) && f.Revision.HasFunc(isRevision) &&
		f.Method.Has(r.Method) && f.Route.HasFunc(isEndpoint) && f.Backend.HasFunc(isBackend) &&
		f.Status.Has(r.Status) && f.Reason.HasFunc(isReason) && f.Consumer.Has(r.Consumer)
}

const served reason.Kind = "served"

// kindOf returns the RequestQuery.Kind of a request with a reason, which may be empty.
func kindOf(r reason.Reason) reason.Kind {
	if r == "" {
		return served
	}
	return r.Describe().Kind
}

// is reports whether a value meets a condition, which may be empty.
func is[T ~string](want, got T) bool { return want == "" || want == got }
