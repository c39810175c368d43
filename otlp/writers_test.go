package otlp

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// eventList keeps events in memory.
type eventList struct {
	mu   sync.Mutex
	list []api.Event
}

func (l *eventList) Append(_ context.Context, e api.Event) (api.Event, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, e)
	return e, nil
}

// Two senders of one identity are told of, once; a restart and its stragglers are not.
func TestTwoSendersOfOneIdentity(t *testing.T) {
	began := time.Now().Add(-time.Hour)
	at := func(minutes int) pcommon.Timestamp {
		return pcommon.NewTimestampFromTime(began.Add(time.Duration(minutes) * time.Minute))
	}
	for _, tt := range []struct {
		name   string
		starts []int // of each request, which comes a minute after the one before
		told   int
	}{
		{"one sender", []int{0, 0, 0, 0, 0, 0}, 0},
		{"started again and again", []int{0, 0, 2, 3, 4, 5, 6}, 0},
		{"the old one sends while the new one begins", []int{0, 0, 2, 0, 2, 0, 2, 2, 2}, 0},
		{"two senders", []int{0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1}, 1},
	} {
		told := &eventList{}
		r := newRig(t, Options{Events: told}, anyone)
		for i, start := range tt.starts {
			md := pmetric.NewMetrics()
			rm := md.ResourceMetrics().AppendEmpty()
			rm.Resource().Attributes().PutStr("service.name", "quay")
			rm.Resource().Attributes().PutStr("service.instance.id", "quay-1")
			m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
			m.SetName("ships")
			m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			p := m.Sum().DataPoints().AppendEmpty()
			p.SetStartTimestamp(at(start))
			p.SetTimestamp(at(i + 3))
			got, err := wire.FromPdata(md)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := r.store(t.Context(), metricsSignal, &attribution{isNode: func(binnacle.NodeID) bool { return false }, writers: r.writers}, &metricsBatch{m: *got}); err != nil {
				t.Fatal(err)
			}
		}
		if len(told.list) != tt.told {
			t.Errorf("%s: told %+v; want %d events", tt.name, told.list, tt.told)
		}
		for _, e := range told.list {
			if e.Kind != events.OTLPIdentityConflict || !strings.Contains(e.Message, "service.instance.id") {
				t.Errorf("%s: told %+v; want what to set", tt.name, e)
			}
		}
	}
}
