package otlp

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
)

// stall is the time of an export that has to wait long. Three of them take most of an interval.
const stall = 3 * time.Second

// slowReceiver has room for two requests, and takes some time for each export of metrics.
func slowReceiver(each time.Duration) *Receiver {
	return New(Options{Sink: SinkFuncs{}, MaxInFlight: 2, Sync: func() error {
		time.Sleep(each)
		return nil
	}})
}

// postEmpty sends an empty export of a node, and returns the status of the response.
func postEmpty(r *Receiver, sig signal) int {
	return postEmptyAs(r, sig, binnacle.Origin{Managed: true, Node: "n-1"})
}

func postEmptyAs(r *Receiver, sig signal, origin binnacle.Origin) int {
	req := httptest.NewRequest(http.MethodPost, "/v1/"+string(sig), strings.NewReader("{}"))
	req.Header.Set("Content-Type", mediaJSON)
	response := httptest.NewRecorder()
	r.HTTPHandler(func(context.Context, Sender) (binnacle.Origin, error) {
		return origin, nil
	}).ServeHTTP(response, req)
	return response.Code
}

// postBurst sends n exports of metrics at once, and counts the responses by status.
func postBurst(r *Receiver, n int) map[int]int {
	statuses := make([]int, n)
	var all sync.WaitGroup
	for i := range statuses {
		all.Go(func() { statuses[i] = postEmpty(r, metricsSignal) })
	}
	all.Wait()
	counts := map[int]int{}
	for _, status := range statuses {
		counts[status]++
	}
	return counts
}

func TestABurstWaitsWithinBounds(t *testing.T) {
	const ok, busy = http.StatusOK, http.StatusServiceUnavailable
	for _, c := range []struct {
		name           string
		each           time.Duration
		exports        int
		want           map[int]int
		wantOverloaded bool
	}{
		{"all may wait", 500 * time.Millisecond, 18, map[int]int{ok: 18}, false},
		{"too many would wait", 500 * time.Millisecond, 21, map[int]int{ok: 18, busy: 3}, false},
		{"some would wait too long", 4 * time.Second, 10, map[int]int{ok: 4, busy: 6}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := slowReceiver(c.each)
				if got := postBurst(r, c.exports); !maps.Equal(got, c.want) {
					t.Errorf("got the statuses %v; want %v", got, c.want)
				}
				if got := r.meters.busy.inFlight.Get(); got != uint64(c.want[busy]) {
					t.Errorf("got %d counted refusals; want %d", got, c.want[busy])
				}
				if got := r.IsOverloaded(); got != c.wantOverloaded {
					t.Errorf("got overloaded %v; want %v", got, c.wantOverloaded)
				}
			})
		})
	}
}

func TestOnlySendersWithoutASpoolCanLoseRefusedMetrics(t *testing.T) {
	for _, isNode := range []bool{false, true} {
		var got Refused
		r := New(Options{Sink: SinkFuncs{}, SoftMemory: 1, Refused: func(r Refused) { got = r }})
		r.admission.live = func() uint64 { return 2 }
		status := postEmptyAs(r, metricsSignal, binnacle.Origin{Managed: isNode})
		if status != http.StatusServiceUnavailable || !got.Retryable || got.LosesMetrics == isNode {
			t.Errorf("a node: %v: got status %d and %+v", isNode, status, got)
		}
	}
}

func TestSpansWaitOnlyWithoutAnOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := slowReceiver(stall)
		expect := func(when string, wantStatus int, wantWait time.Duration) {
			t.Helper()
			var burst sync.WaitGroup
			defer burst.Wait()
			burst.Go(func() { postBurst(r, 2) })
			synctest.Wait()
			began := time.Now()
			status := postEmpty(r, tracesSignal)
			if waited := time.Since(began); status != wantStatus || waited != wantWait {
				t.Errorf("%s: got status %d after %v; want %d after %v", when, status, waited, wantStatus, wantWait)
			}
		}
		expect("behind one burst", http.StatusOK, stall)
		postBurst(r, 1)
		postBurst(r, 1)
		expect("in an overload", http.StatusServiceUnavailable, 0)
	})
}
