package forward

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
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
	// maxStrained is after how many retrySmaller answers a request is halved.
	maxStrained = 2
	// probeName names the point, span or log record that tests whether the remote takes anything.
	probeName = "binnacle_forward_probe"
)

// deliver sends a request until the remote accepts or permanently refuses it. The
// verdict is accepted if any of it was stored, and permanentError if none was. It is
// retryLater if ctx ended or the queue dropped the record, which ends at next.
//
// Engines refuse a whole request for one bad point, or for its size. Such a request
// is therefore halved, until the loss is confined to the resources at fault.
func (l *lane) deliver(ctx context.Context, r record, next diskqueue.Position, errorBudget int) answer {
	a := l.postWithRetries(ctx, r.body, next, errorBudget)
	if a.verdict == retryLater {
		return a
	}
	errorBudget = maxBroken
	if a.verdict == serverError {
		a.verdict, errorBudget = permanentError, maxBrokenHalf
	}
	if a.verdict != accepted {
		if halves := halve(l.signal, r); halves != nil {
			first := l.deliver(ctx, halves[0], next, errorBudget)
			if first.verdict == retryLater {
				return first
			}
			second := l.deliver(ctx, halves[1], next, errorBudget)
			if second.verdict == permanentError {
				return first
			}
			return second
		}
	}
	l.count(r, a)
	return a
}

// postWithRetries repeats a request for as long as that may help. It returns the
// verdicts of deliver, or retrySmaller for a request that can be halved.
//
// A 500 may mean that the remote is unhealthy, or that this request breaks it and
// would block the queue forever. After errorBudget such responses, a probe decides which.
// If the request is at fault, the verdict is serverError.
func (l *lane) postWithRetries(ctx context.Context, body []byte, next diskqueue.Position, errorBudget int) answer {
	backoff := retry.Backoff{First: firstBackoff, Max: maxBackoff, Jitter: 0.5}
	strains, failures := 0, l.carried
	for l.carried = 0; ctx.Err() == nil; failures++ {
		a := l.remote.post(ctx, l.signal, body)
		if a.verdict == serverError {
			if errorBudget--; errorBudget <= 0 && l.remote.post(ctx, l.signal, probe(l.signal)).verdict == accepted {
				// Once more, since the remote may have recovered just now.
				if a = l.remote.post(ctx, l.signal, body); a.verdict == serverError {
					return a
				}
			}
		}
		if a.verdict == accepted || a.verdict == permanentError {
			return a
		}
		if ctx.Err() != nil {
			break
		}
		l.status.answered(a)
		l.meters.retries.Inc()
		if failures == 0 {
			l.log.Warn("forwarding failed; will retry", "err", a.err)
		}
		select {
		case <-time.After(max(a.wait, backoff.Delay(failures))):
		case <-ctx.Done():
		}
		if l.dropped(next) {
			break
		}
		if a.verdict == retrySmaller {
			if strains++; strains == maxStrained && halve(l.signal, record{body: body}) != nil {
				l.carried = failures + 1
				return a
			}
		}
	}
	return answer{verdict: retryLater}
}

// dropped reports whether the queue has given up the record that ends at next.
func (l *lane) dropped(next diskqueue.Position) bool {
	_, oldest, err := l.queue.Peek()
	return errors.Is(err, io.EOF) || oldest.Compare(next) > 0
}

// count books a request that will not be sent again.
func (l *lane) count(r record, a answer) {
	rejected, why := min(a.rejected, int(r.items)), a.message
	if a.verdict == permanentError {
		rejected, why = int(r.items), a.err.Error()
	}
	if rejected > 0 {
		l.log.Warn("the remote engine refused forwarded telemetry", "items", rejected, "of", r.items, "err", why)
		l.status.lost("the remote engine rejected the data: " + why)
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
	if s == logsSignal {
		ld := plog.NewLogs()
		rl := ld.ResourceLogs().AppendEmpty()
		rl.Resource().Attributes().PutStr("service.name", binnacle.ServiceManager)
		record := rl.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
		record.SetTimestamp(now)
		record.Body().SetStr(probeName)
		body, _ := new(plog.ProtoMarshaler).MarshalLogs(ld) // never fails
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
