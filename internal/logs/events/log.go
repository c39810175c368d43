// Package events is the cluster's event log. An event is durable before Append
// returns, and IDs only rise. The log keeps a bounded number of events and drops the
// oldest. Events about nodes that come and go are counted separately from the others.
//
// It does not interpret events: the features append them, and the manager serves the
// log and its stream. A counter per kind feeds metrics and annotations.
package events

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const (
	// DefaultKeep is the number of events kept: some weeks of a busy cluster,
	// in about 5 MB of memory.
	DefaultKeep = 10_000
	// MaxEventBytes bounds one event as stored.
	MaxEventBytes = 64 << 10

	prefix = "events/"
	// maxConflicts is how often a batch is tried again because another manager was faster.
	maxConflicts = 20
	// batchMax is the number of events stored in one transaction. With as many
	// deletions of old ones it stays within state.MaxTxnOps.
	batchMax = state.MaxTxnOps / 2
	// batchBytes keeps a batch within the bytes of a transaction.
	batchBytes = state.MaxValueBytes
)

// Options say where the log is kept.
type Options struct {
	Store *state.Store
	// Keep is the number of events kept, and again of those about nodes that come and
	// go; 0 means DefaultKeep.
	Keep int
	// NodeName returns a node's name, or "". It may be nil.
	NodeName func(binnacle.NodeID) string
	Log      *slog.Logger
	// Metrics receives binnacle_events_*; nil means a private set.
	Metrics *metrics.Set
}

// Log is an open event log. It is safe for concurrent use and needs no closing:
// it ends with its Store. Every manager of a group may append.
type Log struct {
	store    *state.Store
	follower *state.Follower
	keep     int
	name     func(binnacle.NodeID) string
	log      *slog.Logger
	set      *metrics.Set

	// writer is a lock, held by the Append that stores the pending events.
	writer chan struct{}

	mu      sync.Mutex // guards what follows
	waiting []*pending
	events  []record // the stored events, oldest first
	last    uint64   // the highest id ever given
	subs    map[chan api.Event]struct{}
	counted map[binnacle.Group]bool // whose counters are there
	dropped *metrics.Counter
}

type pending struct {
	event api.Event
	// stored is the event as the log keeps it, without its ID.
	stored record
	bytes  []byte
	done   chan struct{} // closed when err and event.ID are set
	err    error
}

// Open reads the log from o.Store.
func Open(ctx context.Context, o Options) (*Log, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.Keep <= 0 {
		o.Keep = DefaultKeep
	}
	l := &Log{
		store:    o.Store.Unfenced(),
		follower: o.Store.Follow(prefix),
		keep:     o.Keep,
		name:     o.NodeName,
		log:      o.Log.With("component", "events"),
		set:      o.Metrics,
		writer:   make(chan struct{}, 1),
		subs:     make(map[chan api.Event]struct{}),
		counted:  make(map[binnacle.Group]bool),
		dropped:  o.Metrics.NewCounter(`binnacle_events_dropped_total`),
	}
	o.Metrics.NewGauge(`binnacle_events_subscribers`, func() float64 {
		l.mu.Lock()
		defer l.mu.Unlock()
		return float64(len(l.subs))
	})
	l.beginCountingLocked("")
	if err := l.load(ctx); err != nil {
		return nil, fmt.Errorf("open the event log: %w", err)
	}
	return l, nil
}

func key(id uint64) string { return fmt.Sprintf("%s%020d", prefix, id) }

var kindRE = regexp.MustCompile(`^[a-z][a-z0-9]*(\.[a-z][a-z0-9_]*)+$`)

// Append stores e under a new id, and returns it with ID, Time and NodeName filled
// in (those that are set stay). When it returns nil the event is durable, shown by
// List and on its way to the subscribers.
//
// Concurrent appends share one write. If ctx ends first, the event may still be
// stored.
func (l *Log) Append(ctx context.Context, e api.Event) (api.Event, error) {
	return l.AppendCompressed(ctx, e, nil)
}

// AppendCompressed is Append for an event with large data, which the log keeps compressed. brief is a short form
// of that data, for Filter.Brief. Without it, nothing is compressed.
func (l *Log) AppendCompressed(ctx context.Context, e api.Event, brief json.RawMessage) (api.Event, error) {
	if !kindRE.MatchString(e.Kind) {
		return e, fmt.Errorf("append event: kind %q is not of the form subject.what", e.Kind)
	}
	if e.Time.IsZero() {
		e.Time = time.Now().UTC()
	}
	l.nameNode(&e)
	e.ID = 0 // the key holds the ID
	b, err := json.Marshal(e)
	if err != nil {
		return e, fmt.Errorf("append event %s: %w", e.Kind, err)
	}
	if len(b) > MaxEventBytes {
		return e, fmt.Errorf("append event %s: it has %d bytes, the limit is %d", e.Kind, len(b), MaxEventBytes)
	}
	p := &pending{event: e, stored: record{Event: e}, bytes: b, done: make(chan struct{})}
	if err := p.compress(brief); err != nil {
		return e, fmt.Errorf("append event %s: %w", e.Kind, err)
	}
	l.mu.Lock()
	l.waiting = append(l.waiting, p)
	l.mu.Unlock()
	for {
		select {
		case <-p.done:
			return p.result()
		default:
		}
		select {
		case <-p.done:
			return p.result()
		case <-ctx.Done():
			return e, fmt.Errorf("append event %s: %w", e.Kind, ctx.Err())
		case l.writer <- struct{}{}:
			// Others' events are in the batch: one caller's end is not theirs.
			l.storeBatch(context.WithoutCancel(ctx))
			<-l.writer
		}
	}
}

// nameNode replaces the node's ID with its name in the event's message.
func (l *Log) nameNode(e *api.Event) {
	if e.Node == "" || l.name == nil {
		return
	}
	if e.NodeName == "" {
		e.NodeName = l.name(e.Node)
	}
	if e.NodeName != "" {
		e.Message = strings.ReplaceAll(e.Message, string(e.Node), e.NodeName)
	}
}

// compress replaces the stored data by its brief and its packed form, if those are smaller.
func (p *pending) compress(brief json.RawMessage) error {
	if brief == nil {
		return nil
	}
	r := record{p.event, pack(p.event.Data)}
	r.Data = brief
	b, err := json.Marshal(r)
	if err == nil && len(b) < len(p.bytes) {
		p.stored = r
		p.bytes = b
	}
	return err
}

func (p *pending) result() (api.Event, error) {
	if p.err != nil {
		return p.event, fmt.Errorf("append event %s: %w", p.event.Kind, p.err)
	}
	return p.event, nil
}

// storeBatch stores as many pending events as fit into one transaction. The caller
// must be the only writer.
func (l *Log) storeBatch(ctx context.Context) {
	batch := l.nextBatch()
	if len(batch) == 0 {
		return
	}
	err := l.commit(ctx, batch)
	for tries := 0; errors.Is(err, state.ErrConflict) && tries < maxConflicts; tries++ {
		// Another manager used these IDs. Load its events and continue after them.
		if err = l.load(ctx); err == nil {
			err = l.commit(ctx, batch)
		}
	}
	for _, p := range batch {
		p.err = err
		close(p.done)
	}
}

func (l *Log) nextBatch() []*pending {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, size := 0, 0
	for n < min(len(l.waiting), batchMax) {
		size += len(l.waiting[n].bytes) + len(prefix) + 20
		if n > 0 && size > batchBytes {
			break
		}
		n++
	}
	batch := l.waiting[:n:n]
	l.waiting = l.waiting[n:]
	return batch
}

func (l *Log) commit(ctx context.Context, batch []*pending) error {
	l.mu.Lock()
	first := l.last + 1
	old := l.expiredLocked(batch)
	l.mu.Unlock()

	conds := []state.Cond{state.IfAbsent(key(first))} // ids have no gaps
	ops := make([]state.Op, 0, len(batch)+len(old))
	for i, p := range batch {
		p.event.ID = first + uint64(i)
		ops = append(ops, state.OpPut(key(p.event.ID), p.bytes))
	}
	for _, id := range old {
		ops = append(ops, state.OpDelete(key(id)))
	}
	if err := l.store.Txn(ctx, conds, ops); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range old {
		l.dropLocked(id)
	}
	for _, p := range batch {
		p.stored.ID = p.event.ID
		l.addLocked(p.stored)
		l.set.GetOrCreateCounter(counterOf(p.event.Kind, p.event.Group)).Inc()
	}
	return nil
}

// Filter selects events. Empty fields select all.
type Filter struct {
	// After selects events with a higher id.
	After uint64
	// Limit is the most to give; 0 means all. With After the oldest that match
	// are given, to page on; without it the newest.
	Limit int
	// Kind is a prefix, e.g. "rollout." or "rollout.completed".
	Kind  string
	Group binnacle.Group
	Node  binnacle.NodeID
	// Since and Until bound the time of events, both included.
	Since, Until time.Time
	// Services selects the events of some services, unless it is nil. Unlike Group, it can name the empty group.
	Services *filter.Groups
	// Brief asks for the brief data of compressed events, which costs no decoding.
	Brief bool
}

func (f Filter) match(e *api.Event) bool {
	return strings.HasPrefix(e.Kind, f.Kind) &&
		!e.Time.Before(f.Since) && (f.Until.IsZero() || !e.Time.After(f.Until)) &&
		(f.Group == "" || f.Group == e.Group) &&
		(f.Node == "" || f.Node == e.Node) &&
		(f.Services == nil || !f.Services.Narrows() || f.Services.HasAny(services.OfEvent(*e)))
}

// List returns the events that match, newest last. The caller owns the slice;
// the events' Data are shared and must not be changed.
func (l *Log) List(ctx context.Context, f Filter) ([]api.Event, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	out := []api.Event{}
	for _, r := range l.find(f) {
		if f.Brief {
			r.Packed = nil
		}
		out = append(out, l.whole(r))
	}
	return out, nil
}

func (l *Log) find(f Filter) (out []record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := sort.Search(len(l.events), func(i int) bool { return l.events[i].ID > f.After })
	if f.After > 0 || f.Limit <= 0 {
		for i := from; i < len(l.events) && (f.Limit <= 0 || len(out) < f.Limit); i++ {
			if f.match(&l.events[i].Event) {
				out = append(out, l.events[i])
			}
		}
		return out
	}
	for i := len(l.events) - 1; i >= from && len(out) < f.Limit; i-- {
		if f.match(&l.events[i].Event) {
			out = append(out, l.events[i])
		}
	}
	slices.Reverse(out)
	return out
}

// Get returns the event with an ID, and whether the log has it. Its Data must not be changed.
func (l *Log) Get(id uint64) (api.Event, bool) {
	var r record
	l.mu.Lock()
	i, found := l.indexLocked(id)
	if found {
		r = l.events[i]
	}
	l.mu.Unlock()
	return l.whole(r), found
}

func (l *Log) indexLocked(id uint64) (i int, found bool) {
	return slices.BinarySearchFunc(l.events, id, func(r record, id uint64) int { return cmp.Compare(r.ID, id) })
}
