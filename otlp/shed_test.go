package otlp

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func TestAnOverloadShedsSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stored int
		r := New(Options{
			Sink: SinkFuncs{Traces: func(context.Context, binnacle.Origin, *wire.Traces) (Result, error) {
				stored++
				return Result{}, nil
			}},
			Sync: func() error {
				time.Sleep(overloadedFor)
				return nil
			},
		})
		const span = `{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708"}]}]}]}`
		expect := func(when, path, body string, sharesQueue bool, wantStatus, wantStored int) {
			t.Helper()
			req := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
			req.Header.Set("Content-Type", mediaJSON)
			response := httptest.NewRecorder()
			r.HTTPHandler(func(context.Context, Sender) (binnacle.Origin, error) {
				return binnacle.Origin{Managed: true, Node: "n-1", SharesQueue: sharesQueue}, nil
			}).ServeHTTP(response, req)
			if response.Code != wantStatus || stored != wantStored {
				t.Errorf("%s: got status %d, and %d stored spans; want %d and %d", when, response.Code, stored, wantStatus, wantStored)
			}
		}
		expect("a slow export", "/v1/metrics", "{}", false, http.StatusOK, 0)
		expect("spans after one stall", "/v1/traces", span, false, http.StatusOK, 1)
		expect("another slow export", "/v1/metrics", "{}", false, http.StatusOK, 1)
		expect("spans that can wait", "/v1/traces", span, false, http.StatusTooManyRequests, 1)
		expect("spans before counts", "/v1/traces", span, true, http.StatusOK, 1)
		expect("metrics meanwhile", "/v1/metrics", "{}", false, http.StatusOK, 1)
		if deferred, dropped := r.meters.busy.overload.Get(), r.meters.shedSpans.Get(); deferred != 1 || dropped != 1 {
			t.Errorf("got %d deferred requests and %d dropped spans; want 1 of each", deferred, dropped)
		}
		time.Sleep(shedFor)
		expect("spans afterwards", "/v1/traces", span, false, http.StatusOK, 2)
	})
}

func TestABurstIsNoOverload(t *testing.T) {
	for _, c := range []struct {
		name string
		// For burst at the beginning of each interval, ten exports a second end after each has waited for wait.
		burst, wait time.Duration
		want        bool
	}{
		{"a burst for half of each interval", 5 * time.Second, 4 * time.Second, false},
		{"a steady flow of short waits", interval, slowExport / 2, false},
		{"a burst for most of each interval", 8 * time.Second, 2 * time.Second, true},
		{"a steady flow of long waits", interval, 2 * time.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const gap = 100 * time.Millisecond

				r := New(Options{Sink: SinkFuncs{}})
				wasOverloaded := false
				for elapsed := time.Duration(0); elapsed < 10*time.Minute; elapsed += gap {
					if inBurst := elapsed % interval; inBurst <= c.burst {
						r.overload.noteExport(metricsSignal, time.Now().Add(-min(c.wait, inBurst)))
					}
					wasOverloaded = wasOverloaded || r.IsOverloaded()
					time.Sleep(gap)
				}
				if wasOverloaded != c.want {
					t.Errorf("got overloaded %v; want %v", wasOverloaded, c.want)
				}
			})
		})
	}
}

// A slowBody takes a time for each of its bytes.
type slowBody struct{ io.Reader }

func (b slowBody) Read(p []byte) (int, error) {
	time.Sleep(overloadedFor / 2)
	return b.Reader.Read(p[:1])
}

func TestASlowSenderShedsNoSpans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{Sink: SinkFuncs{}})
		for range 5 {
			req := httptest.NewRequest(http.MethodPost, "/v1/metrics", slowBody{strings.NewReader("{}")})
			req.Header.Set("Content-Type", mediaJSON)
			response := httptest.NewRecorder()
			r.HTTPHandler(anyone).ServeHTTP(response, req)
			if response.Code != http.StatusOK || r.IsOverloaded() {
				t.Fatalf("got status %d and overloaded %v; want 200 and false", response.Code, r.IsOverloaded())
			}
		}
	})
}
