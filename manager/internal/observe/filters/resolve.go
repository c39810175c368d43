package filters

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// maxSuggestions bounds the unknown values of a request for which the nearest one is sought.
const maxSuggestions = 10

// A resolver checks the values of one request.
type resolver struct {
	*Catalog
	Typed
	ctx          context.Context
	caller       access.Principal
	reader       tally.Reader
	since, until time.Time
	readsCounts  bool

	suggestions int
	// failed says that some source of names could not be read. That does not fail the request, whose own
	// store may be well.
	failed bool
}

// Resolve returns the filters that the caller of ctx has meant, and a notice for each value that it has
// interpreted or does not know. The notices are not nil. A zero until means now.
//
// An interpreted value also stays, because a store may have it although the catalog does not.
func (c *Catalog) Resolve(ctx context.Context, typed Typed, since, until time.Time) (api.Filters, []api.QueryNotice) {
	return c.newResolver(ctx, since, until).resolve(typed)
}

// ResolveForCounts is Resolve for a query of the counts, in which a stock KrakenD has no ports.
func (c *Catalog) ResolveForCounts(ctx context.Context, typed Typed, since, until time.Time) (api.Filters, []api.QueryNotice) {
	r := c.newResolver(ctx, since, until)
	r.readsCounts = true
	return r.resolve(typed)
}

func (r *resolver) resolve(typed Typed) (api.Filters, []api.QueryNotice) {
	r.Typed = typed
	checkStored(r, r.Node, r.nodes())
	checkStored(r, r.Method, r.methods())
	r.resolveBackends()
	checkStored(r, r.Reason, r.reasons())
	r.resolveRoutes()
	if r.Configs != nil {
		check(r, filter.Revision, r.Revision, r.hasRevision, func() []string { return nil })
	}
	if r.Consumers != nil {
		check(r, filter.Consumer, r.Consumer, r.hasCalled, r.consumerNames)
	}
	return r.Encoded, r.Notices
}

func (c *Catalog) newResolver(ctx context.Context, since, until time.Time) *resolver {
	r := &resolver{Catalog: c, ctx: ctx, caller: feature.Caller(ctx), reader: tally.Reader{Metrics: c.Metrics}}
	r.until = cmp.Or(until, time.Now())
	r.since = cmp.Or(since, r.until.Add(-time.Hour))
	return r
}

// ResolveEncoded is Resolve for a route that reads its own parameters. It returns invalid filters as they are,
// and valid ones without their groups.
func (c *Catalog) ResolveEncoded(ctx context.Context, encoded api.Filters, since, until time.Time) (api.Filters, []api.QueryNotice) {
	typed, err := parse(string(encoded), Params)
	if err != nil {
		return encoded, []api.QueryNotice{}
	}
	return c.Resolve(ctx, typed, since, until)
}

// ResolveInGroup is ResolveForCounts for stored filters of one group. It returns them without that.
func (c *Catalog) ResolveInGroup(ctx context.Context, encoded api.Filters, g binnacle.Group, since time.Time) (api.Filters, []api.QueryNotice) {
	typed, err := parse(string(encoded), Params)
	if err != nil {
		return encoded, nil
	}
	typed.Group = filter.OfGroup(g)
	return c.ResolveForCounts(ctx, typed, since, time.Time{})
}

// values yields each value of a set, with filter.Not if it is excluded and otherwise with "".
func values[T comparable](set filter.Set[T]) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for i, v := range slices.Concat(set.Only, set.Not) {
			not := ""
			if i >= len(set.Only) {
				not = filter.Not
			}
			if !yield(not, v) {
				return
			}
		}
	}
}

// check adds a notice for each unknown value of a filter. isKnown must be quick, and may miss values that list has.
func check[T comparable](r *resolver, name string, set filter.Set[T], isKnown func(T) bool, list func() []string) {
	list = sync.OnceValue(list)
	for not, v := range values(set) {
		if text := fmt.Sprint(v); !isKnown(v) && !slices.Contains(list(), text) {
			r.unknown(not+name, name, text, func() string { return words.Nearest(bareName(text), slices.Values(list())) })
		}
	}
}

// bareName returns the first value of what may be a list with commas, without the scheme of a URL.
func bareName(text string) string {
	text, _, _ = strings.Cut(text, ",")
	if _, host, isURL := strings.Cut(text, "://"); isURL {
		return host
	}
	return text
}

func checkStored[T ~string](r *resolver, set filter.Set[T], d dimension) {
	isStored := func(v T) bool { return hasKey(d.stored, func(k tally.Key) bool { return d.of(k) == string(v) }) }
	check(r, d.name, set, isStored, d.all)
}

func hasKey(keys iter.Seq[tally.Key], matches func(tally.Key) bool) bool {
	for k := range keys {
		if matches(k) {
			return true
		}
	}
	return false
}

func (r *resolver) noteFailure(err error) { r.failed = r.failed || err != nil }

// unknown adds the notice of an unknown value. noun says what it should have been.
func (r *resolver) unknown(parameter, noun, value string, nearest func() string) {
	n := api.QueryNotice{Kind: api.NoticeUnknownValue, Parameter: parameter, Value: value}
	if r.suggestions < maxSuggestions {
		r.suggestions++
		n.Nearest = nearest()
	}
	n.Text = fmt.Sprintf("The %s %.200q is unknown: it is in no stored traffic or revision that you may see.", noun, value)
	if r.failed {
		n.Text = fmt.Sprintf("The %s %.200q was not found, but not all names could be read.", noun, value)
	}
	n.Text += didYouMean(n.Nearest)
	r.Notices = append(r.Notices, n)
}
