// Package loginlimit limits failed attempts by remote network. Logins and enrollment
// use it, and decide what counts as a failure and how to refuse.
package loginlimit

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Failures keeps a token bucket for each network. Successes do not count, because a
// thousand clients may share one address. It is safe for concurrent use.
type Failures struct {
	burst, maxNetworks int
	refill             rate.Limit

	mu      sync.Mutex // guards buckets
	buckets map[netip.Prefix]*rate.Limiter
}

// NewFailures allows each network burst failures in a row, and then one per interval.
// It tracks at most maxNetworks.
func NewFailures(burst int, interval time.Duration, maxNetworks int) *Failures {
	return &Failures{burst: burst, maxNetworks: maxNetworks, refill: rate.Every(interval), buckets: map[netip.Prefix]*rate.Limiter{}}
}

// Allow reports whether peer may make another attempt.
func (f *Failures) Allow(peer netip.Addr, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	bucket := f.buckets[Network(peer)]
	return bucket == nil || bucket.TokensAt(now) >= 1
}

// Record counts one failure of peer.
func (f *Failures) Record(peer netip.Addr, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := Network(peer)
	bucket := f.buckets[key]
	if bucket == nil {
		if len(f.buckets) >= f.maxNetworks {
			f.evictLocked(now)
		}
		bucket = rate.NewLimiter(f.refill, f.burst)
		f.buckets[key] = bucket
	}
	bucket.AllowN(now, 1)
}

// Len returns the number of tracked networks.
func (f *Failures) Len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.buckets)
}

// evictLocked drops the buckets that have refilled, or all if the table is still full.
// So memory stays bounded, but a flood from thousands of networks is not stopped.
func (f *Failures) evictLocked(now time.Time) {
	for key, bucket := range f.buckets {
		if bucket.TokensAt(now) >= float64(f.burst) {
			delete(f.buckets, key)
		}
	}
	if len(f.buckets) >= f.maxNetworks {
		clear(f.buckets)
	}
}

// Network returns the unit of rate limiting: an IPv4 address, or an IPv6 /64, which
// usually has a single owner.
func Network(a netip.Addr) netip.Prefix {
	bits := 32
	if a = a.Unmap().WithZone(""); a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits) // the zero Prefix for an invalid address
	return p
}
