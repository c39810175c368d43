package rowstore

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// A Reader sees the store as it was at one moment. It is not safe for concurrent use.
type Reader struct {
	db       *DB
	ctx      context.Context
	it       *pebble.Iterator
	meta     meta
	dirty    [numTiers][]int64 // the starts of dirty periods, in order
	attrSets []*AttrSet
	names    map[string][]*AttrSet
	bySignal map[tally.Signal][]string
	running  int // how many processes have their streams in memory
	cutovers cutovers
	merges   merges
	saved    uint64 // see DB.saved
	decoder  blockDecoder
	// firstSerial leaves out the blocks of earlier exports. Only those of minutes have one.
	firstSerial uint64
}

func (db *DB) newReaderLocked(ctx context.Context) (*Reader, error) {
	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte{keyRollupCheckpoint}, UpperBound: []byte{keyBlock + 1}})
	r := &Reader{
		db: db, ctx: ctx, it: it,
		meta: db.meta, cutovers: db.cutovers, merges: db.merges, saved: db.saved, running: len(db.awake),
		attrSets: db.attrSets.byID, names: maps.Clone(db.attrSets.byName), bySignal: maps.Clone(db.attrSets.bySignal),
	}
	for p := range db.dirty {
		r.dirty[p.tier] = append(r.dirty[p.tier], p.start)
	}
	for _, starts := range r.dirty {
		slices.Sort(starts)
	}
	return r, err
}

func (r *Reader) close() { _ = r.it.Close() } // It repeats the error of a read.

// Senders returns the aggregates, and the processes that may have rows from one time to another.
func (r *Reader) Senders(from, to int64) map[uint32]*Sender {
	r.db.mu.Lock()
	defer r.db.mu.Unlock()
	all := map[uint32]*Sender{}
	for _, p := range r.db.processes {
		if p != nil && (p.isAggregate() || (p.oldest-traffic.Minute <= to && p.Newest+traffic.Minute >= from)) {
			all[p.id] = new(p.Sender)
		}
	}
	return all
}

// Sampled returns the part of a range that can have samples.
func (r *Reader) Sampled(mint, maxt int64) (_, _ int64) {
	const furthest = traffic.Hour // The metrics store refuses samples from further in the future.
	oldest := max(r.DetailSince()+traffic.Slack+1, r.db.Oldest())
	newest := max(r.meta.alive, time.Now().UnixMilli()) + furthest
	return max(mint, oldest), min(maxt, newest)
}

// Read calls f with a reader, and again after each repair that f has shown to be necessary.
func (db *DB) Read(ctx context.Context, f func(*Reader) error) error {
	for {
		err := db.readOnce(ctx, f)
		if err == nil || !db.dir.NeedsRepair() || !db.repair() {
			return err
		}
	}
}

func (db *DB) readOnce(ctx context.Context, f func(*Reader) error) error {
	return db.use(func() error {
		db.mu.Lock()
		r, err := db.newReaderLocked(ctx)
		db.mu.Unlock()
		if err != nil {
			return err
		}
		defer r.close()
		return f(r)
	})
}

// Err returns an error once the context of the read has ended.
func (r *Reader) Err() error { return r.ctx.Err() }

// Metrics returns the attribute sets by the name of their metric. The caller must not change them.
func (r *Reader) Metrics() map[string][]*AttrSet { return r.names }

// AttrSetOf returns the attribute set of a row that is no heartbeat.
func (r *Reader) AttrSetOf(x *Row) *AttrSet { return r.attrSets[x.attrSet] }

// Cutovers returns all cutovers, in order.
func (r *Reader) Cutovers() []Cutover { return r.cutovers }

// DetailSince returns the time before which minutes have expired.
func (r *Reader) DetailSince() int64 { return r.meta.kept[detailKept] }

// Resolution returns the length of the finest steps that are kept of a time.
func (r *Reader) Resolution(at int64) int64 { return r.meta.resolution(at) }

// EachUsed calls f with the attribute sets of a metric that may have samples from mint on. It is
// exact only to the day.
func (r *Reader) EachUsed(name string, mint int64, f func(*AttrSet)) {
	r.db.mu.Lock()
	defer r.db.mu.Unlock()
	for _, s := range r.names[name] {
		if s.usedOn+traffic.Day+sparse.MaxAge.Milliseconds() > mint && !s.isOthers {
			f(s)
		}
	}
}
