package engine

import (
	"container/list"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	ratelimit "github.com/krakend/krakend-ratelimit/v3"
)

// bucketQuota bounds the clients that the rate limits of all generations remember.
type bucketQuota struct {
	max, stores, used atomic.Int64
}

// allows reports whether a store with n clients may add one. Each store can always have
// its share, so that a flood at one endpoint resets no limit of another. The total
// therefore stays below twice max.
func (q *bucketQuota) allows(n int) bool {
	return q.used.Load() < q.max.Load() || int64(n) < max(1, q.max.Load()/q.stores.Load())
}

// clientBuckets holds the token buckets of one endpoint's clients. When it is full, it
// forgets the client that has been away longest. It keeps hashes, because clients choose
// the length of their keys.
type clientBuckets struct {
	quota    *bucketQuota
	rate     float64
	capacity uint64
	ttl      time.Duration
	seed     maphash.Seed

	mu     sync.Mutex // guards what follows
	byHash map[uint64]*list.Element
	recent list.List // of *clientBucket, most recently used first
}

type clientBucket struct {
	*ratelimit.TokenBucket
	hash uint64
	seen time.Time
}

func (q *bucketQuota) newStore(rate float64, capacity uint64, ttl time.Duration) *clientBuckets {
	q.stores.Add(1)
	return &clientBuckets{quota: q, rate: rate, capacity: capacity, ttl: ttl, seed: maphash.MakeSeed(), byHash: map[uint64]*list.Element{}}
}

// close returns the store's part of the quota. The store must not be used afterwards.
func (s *clientBuckets) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quota.used.Add(-int64(len(s.byHash)))
	s.quota.stores.Add(-1)
}

// of returns the bucket of a client.
func (s *clientBuckets) of(client string) ratelimit.Limiter {
	hash, now := maphash.String(s.seed, client), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 16 { // more than a request adds, and few enough to delay none
		if oldest := s.recent.Back(); oldest == nil || now.Sub(oldest.Value.(*clientBucket).seen) <= s.ttl {
			break
		}
		s.forgetOldestLocked()
	}
	e := s.byHash[hash]
	if e == nil {
		if !s.quota.allows(len(s.byHash)) {
			s.forgetOldestLocked()
		}
		e = s.recent.PushFront(&clientBucket{TokenBucket: ratelimit.NewTokenBucket(s.rate, s.capacity), hash: hash})
		s.byHash[hash] = e
		s.quota.used.Add(1)
	}
	s.recent.MoveToFront(e)
	bucket := e.Value.(*clientBucket)
	bucket.seen = now
	return bucket
}

func (s *clientBuckets) forgetOldestLocked() {
	delete(s.byHash, s.recent.Remove(s.recent.Back()).(*clientBucket).hash)
	s.quota.used.Add(-1)
}
