package deploys

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// This file reads deploys from the event log. A list decodes only the deploys that it returns.

// A head has what is needed to select a deploy, as one of its events says.
type head struct {
	id, event        uint64
	group            binnacle.Group
	started, renewed time.Time
	// next is the start of the next deploy of its group, or zero. Only a list sets it.
	next time.Time
}

// An index remembers the head of each event. It is safe for concurrent use.
type index struct {
	mu      sync.Mutex
	byEvent map[uint64]head
}

// update returns the newest head of each deploy, by its ID. list must have all events of deploys, the newest last.
func (x *index) update(list []api.Event) map[uint64]head {
	x.mu.Lock()
	defer x.mu.Unlock()
	byEvent := make(map[uint64]head, len(list))
	byDeploy := map[uint64]head{}
	for _, e := range list {
		h, isKnown := x.byEvent[e.ID]
		if !isKnown {
			d, ok := deployOf(e)
			if !ok {
				continue
			}
			h = head{id: d.ID, event: e.ID, group: d.Group, started: d.Started, renewed: d.Renewed}
		}
		byEvent[e.ID] = h
		byDeploy[h.id] = h
	}
	x.byEvent = byEvent
	return byDeploy
}

// A selection chooses deploys. Its zero value chooses all.
type selection struct {
	// since and until choose those that have started or were renewed within them.
	since, until time.Time
	// has may be nil.
	has func(head) bool
	// limit chooses only the newest, unless it is 0.
	limit int
}

func (s selection) chooses(h head) bool {
	isWithin := !timerange.Later(h.started, h.renewed).Before(s.since) && (s.until.IsZero() || !h.started.After(s.until))
	return isWithin && (s.has == nil || s.has(h))
}

// List returns the deploys that have started or were renewed within a range, the newest first. A zero time does
// not bound the range.
func (w *Watcher) List(ctx context.Context, since, until time.Time) ([]api.Deploy, error) {
	return w.list(ctx, selection{since: since, until: until})
}

func (w *Watcher) list(ctx context.Context, s selection) ([]api.Deploy, error) {
	return w.records.list(ctx, s, *w.pending.Load())
}

// Records reads the deploys that an event log has. It is safe for concurrent use.
type Records struct {
	events *events.Log
	index  index
}

// NewRecords returns a reader of the deploys in log.
func NewRecords(log *events.Log) *Records { return &Records{events: log} }

// Latest returns the last deploy of each group, the newest first.
func (r *Records) Latest(ctx context.Context) ([]api.Deploy, error) {
	return r.list(ctx, selection{has: func(h head) bool { return h.next.IsZero() }}, nil)
}

// list returns the newest first. pending has the deploys that are being judged.
func (r *Records) list(ctx context.Context, s selection, pending map[uint64]api.Deploy) (list []api.Deploy, _ error) {
	all, err := r.events.List(ctx, events.Filter{Kind: eventPrefix, Brief: true})
	if err != nil {
		return nil, err
	}
	endings, err := r.readEndings(ctx)
	if err != nil {
		return nil, err
	}
	next := map[binnacle.Group]time.Time{}
	newestFirst := func(a, b head) int { return cmp.Compare(b.id, a.id) }
	for _, h := range slices.SortedFunc(maps.Values(r.index.update(all)), newestFirst) {
		current, isPending := pending[h.id]
		h.renewed = timerange.Later(h.renewed, current.Renewed)
		h.next = next[h.group]
		next[h.group] = h.started
		if !s.chooses(h) {
			continue
		}
		e, isKept := r.events.Get(h.event)
		d, ok := deployOf(e)
		if !isKept || !ok {
			continue
		}
		if isPending && isOpen(d) && isOpen(current) && d.Result == current.Result {
			current.Decided = d.Decided
			d = current
		}
		d.Aftermath = aftermathOf(d, endings[d.ID], h.next, time.Now())
		list = append(list, d)
		if len(list) == s.limit {
			break
		}
	}
	return list, nil
}
