package tally

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// StoreFolder is the folder of the Store within the folder of the metrics.
const StoreFolder = "traffic"

// Others is the node, backend or route that stands for those which the Store has merged at its limit.
const Others = "(others)"

// Store is the store of traffic. See rowstore.DB.
type Store interface {
	Sum(context.Context, Selection) ([]Sum, error)
	// SeenSenders yields the groups and nodes of all stored traffic, and SeenKeys the other fields of some
	// signals. Both read only memory, and may repeat keys.
	SeenSenders() iter.Seq[Key]
	SeenKeys(...Signal) iter.Seq[Key]
	// Products yields the gateways that have stored counts within a range. It reads only memory, and may repeat them.
	Products(since, until time.Time) iter.Seq[Product]
	// SeenEndpoints returns the groups and endpoints of all requests, in no order.
	SeenEndpoints(context.Context) ([]Key, error)
	Created() time.Time
	// Damage returns when it was last repaired, and the earliest time of which a repair has lost counts. Both are
	// zero if none has.
	Damage() (repaired, since time.Time)
	// FirstExport returns the end of the first step that the stored exports of some gateways cover, or zero.
	FirstExport(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time
	Since() time.Time
	Elsewhere(since, until time.Time) [][2]time.Time
	Resolution(at time.Time) time.Duration
	Reported(selects func(binnacle.Group, binnacle.NodeID) bool) (whole, shown time.Time)
	IncompleteSince(binnacle.Group) time.Time
	// Interval returns the usual time between two exports of a sender, or 0 if that is not known.
	Interval(binnacle.NodeID) time.Duration
	// Addresses returns the addresses of all senders, by which the store attributes a refusal.
	Addresses() *addresses.Book
	// Deliveries says how far the exports of each gateway have arrived.
	Deliveries() []Delivery
	// Runs returns the processes of unmanaged gateways that have exported since a time, in no order.
	Runs(since time.Time) []Run
	// Unexpected counts the exports that Reported has not waited for. They can add to steps that it has called whole.
	Unexpected() uint64
	// Gaps returns the lasting gaps that overlap a range, whole and in no order. AddGap adds one.
	Gaps(since, until time.Time) []Gap
	AddGap(Gap) error
	// NoteStoredByPeer notes that another manager has stored telemetry at a time, which is then no absence.
	NoteStoredByPeer(at time.Time)
	Sync() error
	Snapshot(dir string) error
	// CopyHistory makes dir a store with the days and hours of this one, and with the steps of the last hour or two.
	CopyHistory(ctx context.Context, dir string, limits CopyLimits) (CopyLacks, error)
}

// CopyLimits bound the size of a copy. It leaves out the oldest hours to stay within both, and the oldest days only to
// stay within MaxBytes. It fails if it still exceeds one.
type CopyLimits struct{ MaxBytes, Room int64 }

// CopyLacks has the times before which a copy has left out hours and days. Each is zero if it has all.
type CopyLacks struct{ HoursBefore, DaysBefore time.Time }

// A Gap is a time whose counts are wrong for good. Its fields are those of api.UsageGap.
type Gap struct {
	Since, Until time.Time
	Cause        string
	Group        binnacle.Group
	Node         binnacle.NodeID
}

// Stored is a Metrics with a Store.
type Stored interface {
	// Traffic may return nil.
	Traffic() Store
}

// A Selection asks a Store for one signal, in each range between two edges.
type Selection struct {
	Signal Signal
	Edges  []time.Time
	// Selects chooses gateways. Sender gets their group, node and revision, and Place the other
	// fields. Both return those that tell sums apart, and whether the key is selected. With Latency,
	// all three may be called concurrently.
	Selects func(binnacle.Group, binnacle.NodeID) bool
	Sender  func(k Key, managed bool) (Key, bool)
	Place   func(Key) (Key, bool)
	// Nodes and Endpoints say that these functions need them.
	Nodes, Endpoints, Latency bool
	// Bounds, in seconds, keeps apart the sums of the histograms that have exactly these. Buckets asks for the
	// counts of their buckets. Neither goes with Latency.
	Bounds  []float64
	Buckets bool
}

// A Sum is traffic of one key in one range of a Selection. Several of them add up.
type Sum struct {
	Count
	Step    int
	Latency *histogram.FloatHistogram
	// HasBounds says that it was measured with Selection.Bounds. Buckets then has the count up to each
	// bound as it was sent, and last the count beyond them.
	HasBounds bool
	Buckets   []float64
}

// Store returns the store of traffic, or nil.
func (r Reader) Store() Store {
	if s, ok := r.Metrics.(Stored); ok && !r.OfService {
		return s.Traffic()
	}
	return nil
}

type withoutStoreKey struct{}

// WithoutStore returns a context whose queries leave out the series of the Store.
func WithoutStore(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutStoreKey{}, true)
}

// ReadsStore reports whether ctx is not from WithoutStore.
func ReadsStore(ctx context.Context) bool { return ctx.Value(withoutStoreKey{}) == nil }

// besideStore returns the context for the series that are added to the counts of the store.
func (r Reader) besideStore(ctx context.Context) context.Context {
	if r.Store() == nil || !r.storedSince().IsZero() {
		return ctx
	}
	return WithoutStore(ctx)
}

// storedSince returns the time before which the store is not read. A remote engine has what has expired
// in the store, and what was before the store, even if this manager has never seen that.
func (r Reader) storedSince() time.Time {
	store := r.Store()
	if _, remote := r.Metrics.(Sources); !remote || store == nil || !r.pinned.IsZero() {
		return r.pinned
	}
	since := store.Since()
	knowsWhatItLacks := since.Equal(store.Created()) && store.Elsewhere(time.Unix(0, 0), since) != nil
	if knowsWhatItLacks {
		return time.Time{}
	}
	return since.Truncate(Step)
}

// Resolution returns the length of the finest steps that can be read from a time on.
func (r Reader) Resolution(at time.Time) time.Duration {
	if r.Store() == nil {
		return Step
	}
	if since := r.storedSince(); at.Before(since) {
		at = since
	}
	return r.Store().Resolution(at)
}

// Gaps returns the lasting gaps that overlap the part of a range which is read from the store.
func (r Reader) Gaps(since, until time.Time) []Gap {
	if r.Store() == nil {
		return nil
	}
	from := r.storedSince()
	gaps := slices.DeleteFunc(r.Store().Gaps(since, until), func(g Gap) bool { return !g.Until.After(from) })
	for i := range gaps {
		if gaps[i].Since.Before(from) {
			gaps[i].Since = from
		}
	}
	return gaps
}

// FirstExportSlack is how long before the first export a range may begin without lacking anything. That export
// has the requests since its gateway started.
const FirstExportSlack = time.Minute

// FirstExport returns when the data of some gateways begins. It is zero if they have none, or if a remote engine or
// an earlier store may have more.
func (r Reader) FirstExport(selects func(binnacle.Group, binnacle.NodeID) bool) time.Time {
	store := r.Store()
	if _, isRemote := r.Metrics.(Sources); isRemote || store == nil {
		return time.Time{}
	}
	first := store.FirstExport(selects)
	if first.IsZero() || len(store.Elsewhere(time.Unix(0, 0), first)) > 0 {
		return time.Time{}
	}
	return first
}

// StoreHas reports whether the store has all traffic of a range.
func (r Reader) StoreHas(since, until time.Time) bool { return len(r.elsewhere(since, until)) == 0 }

// elsewhere returns the parts of a range that the store does not have.
func (r Reader) elsewhere(since, until time.Time) [][2]time.Time {
	from := r.storedSince()
	switch {
	case r.Store() == nil || !until.After(from):
		return [][2]time.Time{{since, until}}
	case since.Before(from):
		return append(r.Store().Elsewhere(from, until), [2]time.Time{since, from})
	}
	return r.Store().Elsewhere(since, until)
}

// Selects reports whether q counts a gateway.
func (q *Query) Selects(g binnacle.Group, id binnacle.NodeID) bool {
	return q.Group.Has(g) && q.Node.Has(id) && !(dialect.IsProxy(g) && q.ofCluster())
}

// ofCluster reports whether q would add a proxy's requests to those of the gateways behind it.
func (q *Query) ofCluster() bool {
	return q.By&(ByGroup|ByNode|ByEndpoint) == 0 && q.Group.Only == nil && q.Node.Only == nil && q.Route.Only == nil && !q.Calls
}

// stored reads all steps of a query from a Store.
type stored struct {
	*reading
	store Store
	steps []*reading
	edges []time.Time
}

func (s stored) read(ctx context.Context) error {
	totals, explained, reasons := Responses, ExplainedResponses, s.Reasons || s.Blame
	if s.Calls {
		totals, explained = Calls, ExplainedCalls
	}
	sums, err := s.sums(ctx, totals, false)
	for _, sum := range sums {
		row := s.steps[sum.Step].row(sum.Key)
		row.Outcomes[sum.Outcome] += sum.N
		if sum.Outcome != binnacle.Limited {
			row.Latency = merge(row.Latency, sum.Latency)
		}
		// The other statuses of requests come with their reasons.
		if success := sum.Status > 0 && sum.Status < 400; success && s.AllStatuses || !success && s.Calls && reasons {
			row.Statuses[sum.Status] += sum.N
		}
	}
	if err != nil || !reasons {
		return err
	}
	if s.Calls && (s.needsEndpoint() || s.needsStatus()) {
		return s.deriveReasons(ctx)
	}
	sums, err = s.sums(ctx, explained, true)
	for _, sum := range sums {
		s.steps[sum.Step].addIrregular([]Count{sum.Count}, nil)
	}
	return err
}

// deriveReasons explains failed calls by their statuses, because reported reasons have neither
// those nor routes.
func (s stored) deriveReasons(ctx context.Context) error {
	type source struct {
		step int
		node binnacle.NodeID
	}
	reports := map[source]*Report{}
	for _, signal := range []Signal{Calls, StockTimeouts, StockCanceled} {
		sums, err := s.sums(ctx, signal, true)
		if err != nil {
			return err
		}
		for _, sum := range sums {
			from := source{sum.Step, sum.Node}
			if reports[from] == nil {
				reports[from] = new(Report)
			}
			reports[from].Add(signal, sum.Count)
		}
	}
	known, err := s.backendReasons(ctx)
	if err != nil {
		return err
	}
	for from, report := range reports {
		report.explainCalls(false)
		s.steps[from.step].addIrregular(known.sharpen(report.FailedCalls), nil)
	}
	return nil
}

// sums reads totals, or failures with what explains them. Callers must not change the result.
func (s stored) sums(ctx context.Context, signal Signal, failures bool) ([]Sum, error) {
	blame := failures && s.Blame && !s.Brief
	sel := Selection{
		Signal: signal, Edges: slices.Clone(s.edges), Selects: s.Selects,
		Nodes: s.needsNode() || blame, Endpoints: s.needsEndpoint(), Latency: s.Latency && !failures,
		Sender: func(k Key, managed bool) (Key, bool) {
			key := s.keyOf(k)
			if blame {
				key.Node = k.Node
			}
			return key, s.Revision.HasFunc(func(r binnacle.Revision) bool { return managed && r == k.Revision })
		},
		Place: func(k Key) (Key, bool) {
			lacksRoute := s.Calls && k.Route == "" && s.Route.Only != nil && s.Backend.Only == nil
			if lacksRoute || !s.selects(s.Calls, k) {
				return Key{}, false
			}
			key := s.keyOf(k)
			key.Outcome, key.Status = k.Outcome, k.Status
			if failures {
				key.Backend, key.ErrorType, key.Reason, key.Derived, key.Empty = k.Backend, k.ErrorType, k.Reason, k.Derived, k.Empty
			}
			return key, !(failures && signal == Calls && k.Outcome == binnacle.OK)
		},
	}
	for i, from := 0, s.storedSince(); i < len(sel.Edges) && sel.Edges[i].Before(from); i++ {
		sel.Edges[i] = from
	}
	id, err := json.Marshal([]any{signal, failures, s.edges, s.Query})
	if err != nil {
		return nil, err
	}
	return shared(ctx, s.reading, string(id), func() ([]Sum, error) { return s.store.Sum(ctx, sel) })
}

// A Product says whether the counts of a gateway are those of a stock KrakenD.
type Product struct {
	Group     binnacle.Group
	Node      binnacle.NodeID
	IsKrakenD bool
}
