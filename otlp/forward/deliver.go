package forward

import (
	"context"
	"crypto/rand"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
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

// A delivery is one request on its way, with the halves that it may be split into.
type delivery struct {
	*sender
	next diskqueue.Position // behind the newest record that the request has items of
	// carried is the count of failures that the first half of a split request inherits.
	carried    int
	wasRetried bool
}

// An outcome is how a delivery has ended.
type outcome struct {
	// isFinal is false if a stop came first. The request is then sent after the next start.
	isFinal    bool
	wasRetried bool
}

// deliverAll delivers a request whose newest record ends at next. It is safe for concurrent use.
func (s *sender) deliverAll(ctx context.Context, r record, next diskqueue.Position) outcome {
	d := delivery{sender: s, next: next}
	a := d.deliver(ctx, r, maxBroken)
	if d.wasRetried {
		s.retrying.Add(-1)
	}
	isAnswered := a.verdict != retryLater
	if isAnswered {
		s.status.answered(a)
	}
	return outcome{isFinal: isAnswered || s.dropped(next), wasRetried: d.wasRetried}
}

// deliver sends a request until the remote accepts or permanently refuses it. The
// verdict is accepted if any of it was stored, and permanentError if none was. It is
// retryLater if the lane has stopped or the queue has dropped the request.
//
// Engines refuse a whole request for one bad point, or for its size. Such a request
// is therefore halved, until the loss is confined to the resources at fault.
func (d *delivery) deliver(ctx context.Context, r record, errorBudget int) answer {
	a := d.postWithRetries(ctx, r.body, errorBudget)
	if a.verdict == retryLater {
		return a
	}
	errorBudget = maxBroken
	if a.verdict == serverError {
		a.verdict, errorBudget = permanentError, maxBrokenHalf
	}
	if a.verdict != accepted {
		if halves := halve(d.signal, r); halves != nil {
			first := d.deliver(ctx, halves[0], errorBudget)
			if first.verdict == retryLater {
				return first
			}
			second := d.deliver(ctx, halves[1], errorBudget)
			if second.verdict == permanentError {
				return first
			}
			return second
		}
	}
	d.count(r, a)
	return a
}

// postWithRetries repeats a request for as long as that may help. It returns the
// verdicts of deliver, or retrySmaller for a request that can be halved.
//
// A 500 may mean that the remote is unhealthy, or that this request breaks it and
// would block the queue forever. After errorBudget such responses, a probe decides which.
// If the request is at fault, the verdict is serverError.
func (d *delivery) postWithRetries(ctx context.Context, body []byte, errorBudget int) answer {
	backoff := retry.Backoff{First: firstBackoff, Max: maxBackoff, Jitter: 0.5}
	strains, failures := 0, d.carried
	for d.carried = 0; ctx.Err() == nil; failures++ {
		a := d.remote.post(ctx, d.signal, body)
		if a.verdict == serverError {
			if errorBudget--; errorBudget <= 0 && d.remote.post(ctx, d.signal, probe(d.signal)).verdict == accepted {
				// Once more, since the remote may have recovered just now.
				if a = d.remote.post(ctx, d.signal, body); a.verdict == serverError {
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
		if !d.wasRetried {
			d.wasRetried = true
			d.retrying.Add(1)
		}
		d.status.answered(a)
		d.meters.retries.Inc()
		if failures == 0 {
			d.log.Warn("forwarding failed; will retry", "err", a.err)
		}
		select {
		case <-time.After(max(a.wait, backoff.Delay(failures))):
		case <-d.stopping:
			return answer{verdict: retryLater}
		}
		if d.dropped(d.next) {
			break
		}
		if a.verdict == retrySmaller {
			if strains++; strains == maxStrained && halve(d.signal, record{body: body}) != nil {
				d.carried = failures + 1
				return a
			}
		}
	}
	return answer{verdict: retryLater}
}

// count books a request that will not be sent again.
func (l *lane) count(r record, a answer) {
	rejected, why := min(a.rejected, int(r.items)), a.message
	if a.verdict == permanentError {
		rejected, why = int(r.items), a.err.Error()
	}
	if rejected > 0 {
		l.log.Warn("remote storage refused forwarded telemetry", "items", rejected, "of", r.items, "err", why)
		l.status.lost("remote storage rejected the data: " + why)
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
