package engine

import (
	"errors"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

var errFallbackRate = errors.New("this node has no valid lease and is at its fallback rate")

// limiter is the fallback rate of a node whose lease has ended: a token bucket
// that holds the requests of one second and is full at first, so that a node
// at or below its rate notices nothing when the limit comes in.
// It is safe for concurrent use.
type limiter struct {
	rate    float64
	bucket  *rate.Limiter
	limited *metrics.Counter
	log     *slog.Logger
	warned  sync.Once
}

// newLimiter returns a limiter, or nil (no limit) for more than one request per
// nanosecond. It also does for a rate that is not a positive number, because no lease,
// license or error may stop a node from serving.
func newLimiter(perSecond float64, limited *metrics.Counter, log *slog.Logger) *limiter {
	if math.IsNaN(perSecond) || perSecond <= 0 || perSecond > float64(time.Second) {
		return nil
	}
	return &limiter{rate: perSecond, bucket: rate.NewLimiter(rate.Limit(perSecond), max(1, int(perSecond))), limited: limited, log: log}
}

// allow takes a token. If there is none, it returns the time until the next,
// between a nanosecond and a day.
func (l *limiter) allow() (wait time.Duration, ok bool) {
	if l.bucket.Allow() {
		return 0, true
	}
	nanos := (1 - l.bucket.Tokens()) / l.rate * float64(time.Second)
	return time.Duration(min(max(math.Ceil(nanos), 1), float64(24*time.Hour))), false
}

// handler refuses what exceeds the rate with 429. Requests for health are
// neither refused nor counted: a load balancer must not take a limited node
// for a dead one.
func (l *limiter) handler(health []string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if slices.Contains(health, r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		wait, ok := l.allow()
		if ok {
			next.ServeHTTP(w, r)
			return
		}
		l.limited.Inc()
		l.warned.Do(func() {
			l.log.Warn("rejecting requests above the fallback rate until a manager grants a lease", "requests_per_second", l.rate)
		})
		telemetry.SetErrorType(w, binnacle.ErrorTypeLimit)
		telemetry.SetFailure(w, failure.Failure{Reason: reason.RateLimit, Err: errFallbackRate})
		seconds := int64((wait + time.Second - 1) / time.Second)
		w.Header().Set("Retry-After", strconv.FormatInt(seconds, 10))
		http.Error(w, errFallbackRate.Error(), http.StatusTooManyRequests)
	})
}

// SetLimit puts the fallback rate, in requests per second, in front of all
// endpoints; nil takes it away. It takes effect with the next request, also
// while a configuration is being built, and stays over swaps. The same rate
// again changes nothing, so that it cannot be used to fill the bucket.
//
// A rate that is not a positive number is no limit: nothing that a lease says
// stops a node from serving.
//
// Without a limit a request passes no code of it: the handler chain is chosen
// here. With one, a request over the rate gets 429 and Retry-After, counts in
// binnacle_gateway_limited_total, and has error.type binnacle.limit in
// telemetry.
func (e *Engine) SetLimit(rate *float64) {
	e.entry.Lock()
	defer e.entry.Unlock()
	var l *limiter
	if rate != nil {
		if e.limit != nil && e.limit.rate == *rate {
			return
		}
		l = newLimiter(*rate, e.limited, e.log)
	}
	if l == e.limit { // both nil
		return
	}
	e.limit = l
	if s := e.current.Load(); s != nil {
		e.current.Store(&serving{s.generation, s.generation.handler(l)})
	}
	if l == nil {
		e.log.Info("the fallback rate limit is lifted")
	} else { // no warning, since every new node begins so
		e.log.Info("the node has no valid lease from a manager, so the fallback rate limit is in effect", "requests_per_second", l.rate)
	}
}
