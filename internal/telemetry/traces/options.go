package traces

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// Options configures a Store. Zero values take the defaults named here.
type Options struct {
	// Dir is the store's own directory, created if it is missing. Required.
	Dir string
	// Retention is how long spans are kept after they arrive, plus up to an hour.
	// Default 7 days.
	Retention time.Duration
	// Aged returns the time by which spans expire. It may be nil, which stands for the present.
	Aged func() time.Time
	// MaxBytes limits the size on disk by dropping the oldest hours. 0 means no
	// limit.
	MaxBytes int64
	// Room returns the free bytes of the disk beyond those below which the caller refuses spans. It is negative if the
	// caller does. Without MaxBytes, the oldest hours are dropped before that happens. It may be nil.
	Room func() int64
	// MinFreeBytes is the space left on the disk below which writes are
	// refused as retryable. Default 64 MiB; negative turns the check off.
	MinFreeBytes int64
	// CacheBytes bounds the blocks kept in memory for reading. The index gets half as much again. Default 64 MiB.
	CacheBytes int64
	// ReadBytes bounds the memory of one read. Its answer has up to a quarter of that. Default and at most 1 GiB.
	ReadBytes int64
	// Queries is how many requests Handler serves at once. As many again may wait,
	// and the rest are refused as retryable. Default 4.
	Queries int
	// Sampling decides which traces are kept. Default all.
	Sampling Sampling

	// Damaged receives reports of quarantined files. If it is nil, they are only
	// logged.
	Damaged damage.Reporter

	Log     *slog.Logger
	Metrics *metrics.Set

	fs  vfs.FS           // for tests; nil is the disk
	now func() time.Time // for tests; nil is time.Now
}

// maxReadBytes allows an answer of about 200,000 spans, which is what a browser can draw.
const maxReadBytes = 1 << 30

func (o Options) withDefaults() Options {
	if o.Retention <= 0 {
		o.Retention = 7 * 24 * time.Hour
	}
	if o.MinFreeBytes == 0 {
		o.MinFreeBytes = 64 << 20
	}
	if o.CacheBytes <= 0 {
		o.CacheBytes = 64 << 20
	}
	if o.Queries <= 0 {
		o.Queries = 4
	}
	o.Sampling = o.Sampling.withDefaults()
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.fs == nil {
		o.fs = vfs.Default
	}
	if o.now == nil {
		o.now = time.Now
	}
	if o.Aged == nil {
		o.Aged = o.now
	}
	o.ReadBytes = min(cmp.Or(o.ReadBytes, maxReadBytes), maxReadBytes)
	return o
}
