package otlp

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// spanBacklog has no room for spans until a time.
type spanBacklog struct{ until time.Time }

func (b spanBacklog) IsFull(signal string) bool {
	return signal == "traces" && time.Now().Before(b.until)
}

func (b spanBacklog) AwaitRoom(ctx context.Context, _ string) error {
	select {
	case <-time.After(time.Until(b.until)):
		return nil
	case <-ctx.Done():
		return Retry(errors.New("no room"), time.Second)
	}
}

func TestSpansWaitForTheBacklogWithoutDelayingCounts(t *testing.T) {
	const inFlight, senders = 2, 10

	// A protocol returns functions that report whether an export was taken.
	type protocol func(*testing.T, *Receiver) (sendSpans, sendCounts func() bool)
	overHTTP := func(_ *testing.T, r *Receiver) (sendSpans, sendCounts func() bool) {
		sendSpans = func() bool { return postEmpty(r, tracesSignal) == http.StatusOK }
		sendCounts = func() bool { return postEmpty(r, metricsSignal) == http.StatusOK }
		return sendSpans, sendCounts
	}
	overGRPC := func(t *testing.T, r *Receiver) (sendSpans, sendCounts func() bool) {
		srv := r.GRPCServer(anyone)
		cc := serveInMemory(t, srv.Serve, srv.Stop).dialGRPC(t, 1<<20)
		sendSpans = func() bool {
			_, err := ptraceotlp.NewGRPCClient(cc).Export(t.Context(), ptraceotlp.NewExportRequest())
			return err == nil
		}
		sendCounts = func() bool {
			_, err := pmetricotlp.NewGRPCClient(cc).Export(t.Context(), pmetricotlp.NewExportRequest())
			return err == nil
		}
		return sendSpans, sendCounts
	}

	for name, connect := range map[string]protocol{"HTTP": overHTTP, "gRPC": overGRPC} {
		for _, fullFor := range []time.Duration{backlogWait / 2, time.Minute} {
			t.Run(name+" "+fullFor.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					began := time.Now()
					r := New(Options{
						Sink: SinkFuncs{}, Backlog: spanBacklog{began.Add(fullFor)},
						MaxInFlight: inFlight, MaxBytes: 1 << 20, Budget: membudget.New(4 << 20),
					})
					sendSpans, sendCounts := connect(t, r)
					var all sync.WaitGroup
					defer all.Wait()
					for range senders {
						all.Go(func() {
							isTaken := sendSpans()
							if waited := time.Since(began); isTaken != (fullFor < backlogWait) || waited != min(fullFor, backlogWait) {
								t.Errorf("spans: got taken %v after %v", isTaken, waited)
							}
						})
						synctest.Wait()
					}
					if isTaken := sendCounts(); !isTaken || time.Since(began) > 0 {
						t.Errorf("counts: got taken %v after %v; want them taken at once", isTaken, time.Since(began))
					}
				})
			})
		}
	}
}

func TestThoseWhoWaitForTheBacklogAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{Sink: SinkFuncs{}, Backlog: spanBacklog{time.Now().Add(time.Minute)}, MaxInFlight: 1})
		var all sync.WaitGroup
		defer all.Wait()
		for range waitersPerTurn + 3 {
			all.Go(func() { postEmpty(r, tracesSignal) })
			synctest.Wait()
		}
		if got := r.meters.busy.backlog.Get(); got != 3 {
			t.Errorf("%d requests were refused at once; want 3", got)
		}
	})
}
