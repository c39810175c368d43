package apikeys

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Rates limits the requests of each key. Only valid keys get a bucket, and a full bucket is
// dropped within a minute of traffic. It is safe for concurrent use.
type Rates struct {
	limit rate.Limit
	burst int

	mu      sync.Mutex // guards what follows
	buckets map[string]*rate.Limiter
	swept   time.Time
}

// NewRates returns buckets that hold the requests of one second.
func NewRates(perSecond float64) *Rates {
	return &Rates{limit: rate.Limit(perSecond), burst: int(min(max(perSecond, 1), 1e9)), buckets: map[string]*rate.Limiter{}}
}

func (r *Rates) allow(digest string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.swept) >= time.Minute {
		r.swept = now
		maps.DeleteFunc(r.buckets, func(_ string, b *rate.Limiter) bool { return b.TokensAt(now) >= float64(r.burst) })
	}
	b := r.buckets[digest]
	if b == nil {
		b = rate.NewLimiter(r.limit, r.burst)
		r.buckets[digest] = b
	}
	return b.AllowN(now, 1)
}
