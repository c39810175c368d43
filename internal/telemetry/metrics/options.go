package metrics

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/telemetry/masking"
)

// Forms in which explicit-bucket histograms are stored. Exponential histograms
// are always stored native: they have no classic form.
const (
	// Native stores one native histogram with custom buckets per point. The
	// query side serves the classic names as virtual series.
	Native = "native"
	// Classic stores _bucket{le}, _sum and _count series only.
	Classic = "classic"
	// Both stores native and classic series. It costs what classic costs.
	Both = "both"
)

// Options configure a Store. The zero value of a field means its default;
// only Dir is required.
type Options struct {
	// Dir is the data directory. It is created, and locked while open.
	Dir string

	// Retention is how long samples are kept (default 15 days). Blocks are
	// dropped whole, so data lives up to a tenth longer.
	Retention time.Duration
	// History, unless it is 0, moves the traffic of gateways to a store of its own, which keeps their
	// counts for that long and their samples for Retention. With Discard it keeps only counts: by ten
	// seconds for a day, and by hour and day for History.
	History time.Duration
	// Declared names the services that count as gateways. It may be nil.
	Declared dialect.Declared
	// Masking masks the labels that earlier versions have stored. It may be nil.
	Masking *masking.Series

	// Discard makes WriteMetrics translate and check samples for a Tap, and store
	// none. MaxSeries does not apply then; the limits of senders do.
	Discard bool
	// MaxBytes bounds the size of the stored blocks and the log together; the
	// oldest block goes first. 0 means no bound. The last two hours are kept
	// in memory and log and are never dropped for size.
	MaxBytes int64
	// MinFreeBytes is the space left on the disk below which writes are refused
	// as retryable (default 64 MiB; negative turns the check off).
	MinFreeBytes int64
	// DiskUsage returns the free and the total bytes of the disk of a folder. The default asks the system.
	DiskUsage func(dir string) (free, size uint64, err error)
	// OutOfOrder is how far behind the newest sample of all a sample may be
	// and still be stored (default 6 h, so that a node's spool can catch up).
	// Raising it costs memory and an extra log for late samples only.
	OutOfOrder time.Duration
	// MaxAhead is how far ahead of this machine's clock a sample may be
	// (default 5 min). One sample of the year 2100 would make every other
	// sample too old.
	MaxAhead time.Duration
	// Aged returns the time by which samples expire. It lags behind the present while the date
	// is in doubt. It may be nil, and needs History.
	Aged func() time.Time

	// Histograms is the stored form of explicit-bucket histograms: Native (the
	// default), Classic or Both.
	Histograms string

	// MaxSeries limits the series in memory (default 2,000,000). A point that would create
	// one more is rejected and counted. Existing series are unaffected.
	MaxSeries int
	// MemoryShort, if set, is polled by Run. While it returns true, the series in memory are the limit.
	MemoryShort func() bool
	// MaxSeriesPerInstance is the same for one instance (default 50,000).
	MaxSeriesPerInstance int
	// MaxSeriesUnmanaged limits the total series of senders without a certificate
	// (default MaxSeries/4). Each may hold up to twice the unused remainder, so some
	// room is always left for others. The manager's own series do not count.
	MaxSeriesUnmanaged int
	// MaxExemplars is the size of the ring of exemplars, which is kept in
	// memory and log (default 100,000; about 200 B each).
	MaxExemplars int

	// Query limits requests through Handler, and the cost of any one query.
	Query QueryLimits

	// Events receives an event from Run when a sender reaches a series limit. If it is
	// nil, that is only logged.
	Events Events
	// Rules returns the rules and alerts that Handler serves. It may be nil.
	Rules func() []*rules.Group
	// ReadmittedAt returns when a node that was forgotten while it ran got its new ID, or
	// the zero time. It may be nil.
	ReadmittedAt func(binnacle.NodeID) time.Time
	// Damaged takes reports of files that were damaged and put aside; nil leaves
	// them to the log.
	Damaged damage.Reporter
	// Log may be nil.
	Log *slog.Logger
	// Metrics receives the store's own counters; nil makes a private set.
	Metrics *vm.Set
}

// QueryLimits bound queries so that ingest and polls are left alone.
type QueryLimits struct {
	// MaxSamples is how many samples one query may hold in memory at once
	// (default 20,000,000; a histogram counts as several).
	MaxSamples int
	// Timeout ends a query (default 30 s).
	Timeout time.Duration
	// Concurrency is how many requests to Handler are worked on at once
	// (default 8). A quarter of them is kept for callers that have none running. 32 times
	// as many of each caller wait up to Timeout, and the rest get 503.
	Concurrency int
	// MaxSeries limits the series, label names or values in one response of the series
	// and label calls (default 50,000). A longer response is truncated, with a warning.
	MaxSeries int
}

// withDefaults returns o with every unset field at its default, or an error
// that names the field at fault.
func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" {
		return o, errors.New("metrics: Options.Dir is empty: name the data directory")
	}
	def(&o.Retention, 15*24*time.Hour)
	def(&o.MinFreeBytes, 64<<20)
	if o.DiskUsage == nil {
		o.DiskUsage = diskspace.Usage
	}
	def(&o.OutOfOrder, 6*time.Hour)
	def(&o.MaxAhead, 5*time.Minute)
	if o.Aged == nil {
		o.Aged = time.Now
	}
	def(&o.Histograms, Native)
	def(&o.MaxSeries, 2_000_000)
	def(&o.MaxSeriesPerInstance, 50_000)
	def(&o.MaxSeriesUnmanaged, max(o.MaxSeries/4, 1))
	def(&o.MaxExemplars, 100_000)
	def(&o.Query.MaxSamples, 20_000_000)
	def(&o.Query.Timeout, 30*time.Second)
	def(&o.Query.Concurrency, 8)
	def(&o.Query.MaxSeries, 50_000)
	def(&o.Log, slog.New(slog.DiscardHandler))
	def(&o.Metrics, vm.NewSet())

	switch o.Histograms {
	case Native, Classic, Both:
	default:
		return o, fmt.Errorf("metrics: histograms %q: want %s, %s or %s", o.Histograms, Native, Classic, Both)
	}
	for _, c := range []struct {
		name string
		v    int64
	}{
		{"retention", int64(o.Retention)},
		{"history", int64(o.History)},
		{"out-of-order window", int64(o.OutOfOrder)},
		{"allowance for clocks ahead", int64(o.MaxAhead)},
		{"series limit", int64(o.MaxSeries)},
		{"series limit per instance", int64(o.MaxSeriesPerInstance)},
		{"series limit for unmanaged senders", int64(o.MaxSeriesUnmanaged)},
		{"exemplar limit", int64(o.MaxExemplars)},
		{"query sample limit", int64(o.Query.MaxSamples)},
		{"query timeout", int64(o.Query.Timeout)},
		{"query concurrency", int64(o.Query.Concurrency)},
		{"query series limit", int64(o.Query.MaxSeries)},
	} {
		if c.v < 0 {
			return o, fmt.Errorf("metrics: %s is %d: it must be positive", c.name, c.v)
		}
	}
	if o.MaxBytes < 0 {
		return o, fmt.Errorf("metrics: size limit is %d bytes: it must be positive, or 0 for none", o.MaxBytes)
	}
	return o, nil
}

// def sets *p to v if it is unset.
func def[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}
