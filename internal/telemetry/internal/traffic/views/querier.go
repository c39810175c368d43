package views

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// A Querier answers PromQL's questions from the rows of a store. It is safe for concurrent use.
type Querier struct {
	db       *rowstore.DB
	maxBytes int
}

// The memory of a query is estimated from these sizes.
const sampleBytes, bucketBytes = 16, 8

// NewQuerier returns a Querier whose queries each take at most the memory of maxSamples samples.
func NewQuerier(db *rowstore.DB, maxSamples int) *Querier {
	return &Querier{db: db, maxBytes: sampleBytes * maxSamples}
}

// A snapshot is the store as one query sees it.
type snapshot struct {
	*rowstore.Reader
	db         *rowstore.DB
	dependence *Dependence
	shared     *sharedViews // may be nil
}

func (qr *Querier) read(ctx context.Context, f func(snapshot) error) error {
	shared, _ := ctx.Value(sharedKey{}).(*sharedViews)
	return qr.db.Read(ctx, func(r *rowstore.Reader) error { return f(snapshot{r, qr.db, dependenceOf(ctx), shared}) })
}

// Names returns the metrics that the matchers can select.
func (qr *Querier) Names(matchers ...*labels.Matcher) []string {
	sent := qr.db.Names(func(name string) bool { return matchesName(matchers, name) })
	return append(sent, matchingNames(rollups, matchers)...)
}

// Exemplars returns the exemplars from start to end of the series that match one of the selectors.
func (qr *Querier) Exemplars(ctx context.Context, start, end int64, selectors ...[]*labels.Matcher) ([]exemplar.QueryResult, error) {
	return qr.db.Exemplars(ctx, start, end, func(sender *rowstore.Sender, s *rowstore.AttrSet) (labels.Labels, bool) {
		if !slices.ContainsFunc(selectors, func(ms []*labels.Matcher) bool { return matchesSeries(ms, sender, s) }) {
			return labels.EmptyLabels(), false
		}
		return join(sender.Labels, s.Labels), true
	})
}

// Store returns the store that qr reads.
func (qr *Querier) Store() *rowstore.DB { return qr.db }
