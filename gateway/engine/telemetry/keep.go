package telemetry

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// defaultKeepRate is how many failed or slow requests a second are kept beyond the
	// sample. With one backend call each, that is about 20 KiB of spans a second.
	defaultKeepRate = 20
	// keepReserve is the time for which each class can save up the whole rate.
	keepReserve = 10 * time.Second
	// refillInterval spares most requests of a flood the sharing out of tokens.
	refillInterval = 50 * time.Millisecond
)

// reasonSlow stands for slow requests that were served in full.
const reasonSlow reason.Reason = "slow"

// keepClass is what shares the rate. Server errors stand apart, so that a backend's
// steady 404s do not push out its rare 500s.
type keepClass struct {
	reason      reason.Reason
	serverError bool
}

func classOf(r reason.Reason, status int) keepClass {
	if r == "" {
		r = reasonSlow
	}
	return keepClass{r, status >= http.StatusInternalServerError}
}

// keeper limits the requests that are kept beyond the sample. Each class has a token
// bucket, and the buckets that are not full share the rate equally. So a flood gets all
// of the rate that others leave, and none of what they need. It is safe for concurrent use.
type keeper struct {
	set *metrics.Set

	mu       sync.Mutex // guards what follows
	buckets  map[keepClass]*keepBucket
	refilled time.Time
}

type keepBucket struct {
	used    float64          // tokens that are missing; 0 is full
	dropped *metrics.Counter // nil until the first drop
}

func newKeeper(set *metrics.Set) *keeper {
	return &keeper{set: set, buckets: map[keepClass]*keepBucket{}}
}

// admit reports whether a request of class c is kept, and counts it if not. rate is in
// requests a second.
func (k *keeper) admit(c keepClass, rate float64, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if passed := now.Sub(k.refilled); passed >= refillInterval {
		k.refillLocked(rate * passed.Seconds())
		k.refilled = now
	}
	b := k.buckets[c]
	if b == nil {
		b = new(keepBucket)
		k.buckets[c] = b
	}
	if b.used+1 <= max(1, rate*keepReserve.Seconds()) {
		b.used++
		return true
	}
	if b.dropped == nil {
		b.dropped = k.set.GetOrCreateCounter(fmt.Sprintf(`binnacle_gateway_traces_dropped_total{reason=%q}`, c.reason))
	}
	b.dropped.Inc()
	return false
}

// refillLocked shares out tokens. What a bucket has no room for goes to the others.
func (k *keeper) refillLocked(tokens float64) {
	for tokens > 0 {
		wanting := 0
		for _, b := range k.buckets {
			if b.used > 0 {
				wanting++
			}
		}
		if wanting == 0 {
			return
		}
		share := tokens / float64(wanting)
		tokens = 0
		for _, b := range k.buckets {
			if b.used > 0 {
				tokens += max(0, share-b.used)
				b.used = max(0, b.used-share)
			}
		}
	}
}

// keeps reports whether a failed or slow request is kept although it is not sampled.
func (s *Scope) keeps(c keepClass, now time.Time) bool {
	return s.keepRate > 0 && len(s.t.spans) > 0 && s.t.sampleRatio() > 0 && s.t.keeper.admit(c, s.keepRate, now)
}
