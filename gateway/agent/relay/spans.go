package relay

import (
	"context"
	"errors"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
)

const (
	spanInterval = nodetiming.SpanInterval
	countsDelay  = nodetiming.CountsDelay
	// backlogRest is how many times as long as a spooled request took the next one waits, at least. A
	// manager that slows down thus gets fewer of them.
	backlogRest = 3
)

// spanDelivery is the state of sendSpans.
type spanDelivery struct {
	failures int
	// retryAt is the end of the backoff. liveAt and paceAt are when the next request from memory and from
	// a spool is due.
	retryAt, liveAt, paceAt time.Time
}

// sendSpans sends spans until ctx ends. Its requests run beside those with counts.
func (r *Relay) sendSpans(ctx context.Context) {
	r.failedSpans.open(r.Log)
	r.otherSpans.open(r.Log)
	var d spanDelivery
	for ctx.Err() == nil {
		now := time.Now()
		until := r.sendNextSpans(ctx, &d, now)
		r.trimSpanSpools()
		until = timerange.EarlierSet(until, r.failedSpans.syncIfDue(now))
		until = timerange.EarlierSet(until, r.otherSpans.syncIfDue(now))
		waitUntil(ctx, until, r.spans.filled)
	}
}

// sendNextSpans makes at most one request. It returns when to call it again, or the zero time if only a new
// export gives it work.
func (r *Relay) sendNextSpans(ctx context.Context, d *spanDelivery, now time.Time) (until time.Time) {
	if now.Before(d.retryAt) {
		_ = r.spoolSpans() // The spool counts its errors, and the spans stay in memory.
		return d.retryAt
	}
	if counts, _, ok, _ := r.queue.oldest(); ok && now.Sub(counts.received) > countsDelay {
		return now.Add(countsDelay)
	}

	exports, size := r.spans.size()
	if exports > 0 && (size >= maxJoined || !now.Before(d.liveAt)) {
		e, ok := r.spans.take()
		if left, _ := r.spans.size(); left == 0 {
			d.liveAt = now.Add(spanInterval)
		}
		if ok && !r.deliverSpans(ctx, d, e) {
			r.spans.putBack(e)
		}
		return now
	}
	if exports > 0 {
		until = d.liveAt
	}

	from := r.failedSpans
	old, ok := from.oldest()
	if !ok {
		from = r.otherSpans
		old, ok = from.oldest()
	}
	spooledCounts, _ := r.spool.size()
	switch {
	case !ok:
		return until
	case spooledCounts > 0 || r.Node() == "":
		return timerange.EarlierSet(until, now.Add(countsDelay))
	case now.Before(d.paceAt):
		return timerange.EarlierSet(until, d.paceAt)
	case old.node != r.Node(): // as in sendCounts
		r.refused.Inc()
		from.done(old)
	case r.deliverSpans(ctx, d, old.export):
		from.done(old)
		d.paceAt = time.Now().Add(max(backlogPause(len(old.body)), backlogRest*time.Since(now)))
	}
	return now
}

// deliverSpans is deliver for spans.
func (r *Relay) deliverSpans(ctx context.Context, d *spanDelivery, e export) bool {
	e.isApart = true
	wait, err := r.send(ctx, e)
	_, isPermanent := errors.AsType[*permanentError](err)
	switch {
	case err == nil:
		if d.failures > 0 {
			r.Log.Info("resumed sending spans to the manager", "failures", d.failures)
		}
		d.failures = 0
		r.sent.Inc()
		return true
	case isPermanent:
		r.refused.Inc()
		r.Log.Warn("the manager permanently rejected spans; dropping them", "received", e.received, "err", err)
		return true
	case ctx.Err() != nil, errors.Is(err, errNotMember):
		d.retryAt = time.Now().Add(notMemberPause)
		return false
	}
	if d.failures == 0 {
		r.Log.Warn("could not send spans to the manager; buffering them", "err", err)
	}
	d.retryAt = time.Now().Add(max(wait, r.Pause(d.failures)))
	d.failures++
	return false
}

// spoolSpans moves the spans in memory to their spools.
func (r *Relay) spoolSpans() error {
	node := r.Node()
	if exports, _ := r.spans.size(); exports > 0 && (node == "" || r.otherSpans.get() == nil) {
		return errNoSpool
	}
	for e, ok := r.spans.take(); ok; e, ok = r.spans.take() {
		failed, other := splitFailures(e)
		if len(failed.body) > 0 {
			if err := r.failedSpans.put(failed, node); err != nil {
				r.spans.putBack(e)
				return err
			}
		}
		if len(other.body) > 0 {
			if err := r.otherSpans.put(other, node); err != nil {
				r.spans.putBack(other)
				return err
			}
		}
	}
	return nil
}

// trimSpanSpools drops the oldest spans until all spools together are within their bound.
func (r *Relay) trimSpanSpools() {
	for _, s := range []*lazySpool{r.otherSpans, r.failedSpans} {
		for r.Info().SpooledBytes > r.SpoolBytes {
			old, ok := s.oldest()
			if !ok {
				break
			}
			s.done(old)
			s.m.dropped.Inc()
		}
	}
}
