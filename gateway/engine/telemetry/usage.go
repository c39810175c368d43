package telemetry

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// SetConsumer records the verified consumer of the request that w answers. name is kept until
// the next export.
func SetConsumer(w http.ResponseWriter, name string) {
	if rec := recorderOf(w); rec != nil {
		rec.consumer = name
	}
}

// ExpectConsumers says that the configuration of s can name consumers. Call it while that is built.
func (s *Scope) ExpectConsumers() { s.hasConsumers = true }

// openCounter begins the reports of c at once, so that the manager misses even a process that is soon lost.
func (t *Telemetry) openCounter(c *usage.Counter) {
	if c.Open() {
		t.usage.Hurry() // Both counters are exported together.
	}
}

// countConsumer counts a finished request that has a consumer.
func (s *Scope) countConsumer(rec *recorder, o outcome, took time.Duration, end time.Time) {
	if rec.consumer == "" || s.t.usage == nil {
		return
	}
	if binnacle.OutcomeOf(o.status, o.errorType) == binnacle.Limited {
		took = -1
	}
	s.t.usage.Add(usage.Request{Consumer: rec.consumer, Endpoint: rec.route.endpoint, Status: o.status, Reason: rec.failure.Reason, End: end, Took: took})
}

// usageExporter hands the reports of two Counters to the agent's relay. Each request is in one report
// only, so it keeps those that the relay has not taken. The mutex of its pipeline guards it.
type usageExporter struct {
	counter   *usage.Counter
	verdicts  *usage.Counter
	url       string
	transport http.RoundTripper
	pending   [][]byte
}

// export does nothing if x is nil.
func (x *usageExporter) export(ctx context.Context) error {
	if x == nil {
		return nil
	}
	x.pending = slices.Concat(x.pending, x.counter.Take(), x.verdicts.Take())
	return x.sendPending(ctx)
}

// close is the last export.
func (x *usageExporter) close(ctx context.Context) error {
	if x == nil {
		return nil
	}
	x.pending = slices.Concat(x.pending, x.counter.Close(), x.verdicts.Close())
	return x.sendPending(ctx)
}

func (x *usageExporter) sendPending(ctx context.Context) error {
	size := 0
	for _, report := range x.pending {
		size += len(report)
	}
	for len(x.pending) > 0 {
		// The oldest of too many are dropped, and the manager notices their gap.
		if size <= usage.MaxBytes {
			if err := x.send(ctx, x.pending[0]); err != nil {
				return fmt.Errorf("export the usage of consumers: %w", err)
			}
		}
		size -= len(x.pending[0])
		x.pending[0], x.pending = nil, x.pending[1:]
	}
	return nil
}

func (x *usageExporter) send(ctx context.Context, report []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, x.url, bytes.NewReader(report))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", usage.MediaType)
	resp, err := x.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return nil
}

// full receives when the counter should be exported before its time. x may be nil.
func (x *usageExporter) full() <-chan struct{} {
	if x == nil {
		return nil
	}
	return x.counter.Full()
}
