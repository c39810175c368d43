package forward

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	mathrand "math/rand/v2"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/state/diskqueue"
)

const (
	firstBackoff = time.Second
	maxBackoff   = 30 * time.Second
	// maxBroken is after how many answers 500, some three minutes, the request
	// itself is suspected.
	maxBroken = 12
	// maxBrokenHalf takes its place for the halves of a request that breaks the remote.
	maxBrokenHalf = 3
	// maxStrained is after how many strained answers a request is halved.
	maxStrained = 2
	// probeName names the point or span that tests whether the remote takes anything.
	probeName = "binnacle_forward_probe"
)

// deliver sends a request until the remote has taken it or refused it for good.
// The verdict is yes if any of it was taken, no if none was, and later if ctx ended
// or the queue dropped the record, which ends at next.
//
// Engines refuse a whole request for one bad point, or for its size. Such a request
// is therefore halved, until the loss is confined to the resources at fault.
func (l *lane) deliver(ctx context.Context, r record, next diskqueue.Position, patience int) answer {
	a := l.insist(ctx, r.body, next, patience)
	if a.verdict == later {
		return a
	}
	patience = maxBroken
	if a.verdict == broke {
		a.verdict, patience = no, maxBrokenHalf
	}
	if a.verdict != yes {
		if halves := halve(l.signal, r); halves != nil {
			first := l.deliver(ctx, halves[0], next, patience)
			if first.verdict == later {
				return first
			}
			second := l.deliver(ctx, halves[1], next, patience)
			if second.verdict == no {
				return first
			}
			return second
		}
	}
	l.count(r, a)
	return a
}

// insist repeats a request for as long as that may help. The verdicts yes, no and
// later are those of deliver. Only a request that can be halved ends as strained.
//
// A 500 may mean that the remote is ill, or that this request breaks it and would
// block the queue for ever. After patience such answers a probe tells which. If the
// request is at fault, the verdict is broke.
func (l *lane) insist(ctx context.Context, body []byte, next diskqueue.Position, patience int) answer {
	strains, backoff := 0, max(firstBackoff, l.carried)
	for l.carried = 0; ctx.Err() == nil; backoff = min(2*backoff, maxBackoff) {
		a := l.remote.post(ctx, l.signal, body)
		if a.verdict == broke {
			if patience--; patience <= 0 && l.remote.post(ctx, l.signal, probe(l.signal)).verdict == yes {
				// Once more, since the remote may have recovered just now.
				if a = l.remote.post(ctx, l.signal, body); a.verdict == broke {
					return a
				}
			}
		}
		if a.verdict == yes || a.verdict == no {
			return a
		}
		if ctx.Err() != nil {
			break
		}
		l.status.answered(a)
		l.meters.retries.Inc()
		if backoff == firstBackoff {
			l.log.Warn("forwarding fails, will try again", "err", a.err)
		}
		select {
		case <-time.After(max(a.wait, backoff/2+mathrand.N(backoff/2))):
		case <-ctx.Done():
		}
		if l.dropped(next) {
			break
		}
		if a.verdict == strained {
			if strains++; strains == maxStrained && halve(l.signal, record{body: body}) != nil {
				l.carried = min(2*backoff, maxBackoff)
				return a
			}
		}
	}
	return answer{verdict: later}
}

// dropped reports whether the queue has given up the record that ends at next.
func (l *lane) dropped(next diskqueue.Position) bool {
	_, oldest, err := l.queue.Peek()
	return errors.Is(err, io.EOF) || oldest.Compare(next) > 0
}

// count books a request that will not be sent again.
func (l *lane) count(r record, a answer) {
	rejected, why := min(a.rejected, int(r.items)), a.message
	if a.verdict == no {
		rejected, why = int(r.items), a.err.Error()
	}
	if rejected > 0 {
		l.log.Warn("the remote refused what was forwarded", "items", rejected, "of", r.items, "err", why)
		l.status.lost("the engine refused them: " + why)
	}
	l.meters.refused.Add(rejected)
	l.meters.sent.Add(int(r.items) - rejected)
}

// probe returns a request that every working engine takes. An empty one would
// not do: engines accept it without touching their storage.
func probe(s signal) []byte {
	now := pcommon.NewTimestampFromTime(time.Now())
	if s == metricsSignal {
		md := pmetric.NewMetrics()
		m := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName(probeName)
		p := m.SetEmptyGauge().DataPoints().AppendEmpty()
		p.SetTimestamp(now)
		p.SetIntValue(1)
		body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(md) // never fails
		return pack(body)
	}
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", binnacle.ServiceManager)
	span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	var id pcommon.TraceID
	rand.Read(id[:])
	span.SetTraceID(id)
	span.SetSpanID(pcommon.SpanID(id[:8]))
	span.SetName(probeName)
	span.SetStartTimestamp(now)
	span.SetEndTimestamp(now)
	body, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // never fails
	return pack(body)
}
