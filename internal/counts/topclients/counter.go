// Package topclients finds the clients with the most requests in bounded memory. A worker
// counts requests in a Counter. The agent and the manager combine the resulting rankings
// with Merge, which keeps track of how far each count may be off.
//
// Source: Metwally, Agrawal and El Abbadi, "Efficient Computation of Frequent and Top-k
// Elements in Data Streams" (Space-Saving); Agarwal et al., "Mergeable Summaries".
package topclients

import (
	"hash/maphash"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"sync"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// An address hashes to one of the sets of a table, and takes one of its slots. So a
	// table holds 512 clients in 24 KiB, and a request looks at no more than eight.
	sets, slots = 64, 8
	// maxShards bounds a Counter at 768 KiB.
	maxShards = 32
)

// Counter counts requests by API key, or else by client address. It is safe for concurrent use.
type Counter struct {
	seed maphash.Seed // random, so that clients cannot choose their set
	// A request picks a shard at random. Picking by address would send a flood from one
	// client through one lock.
	shards []shard
}

type shard struct {
	mu    sync.Mutex // guards table
	table table
}

// table runs the Space-Saving algorithm in each of its sets.
type table [sets][slots]slot

// slot is one client. Its true count is between upper-inherited and upper.
type slot struct {
	key              string // the name of an API key, or empty
	address          [16]byte
	upper, inherited uint64
}

// NewCounter returns an empty Counter.
func NewCounter() *Counter {
	return &Counter{seed: maphash.MakeSeed(), shards: make([]shard, min(2*runtime.GOMAXPROCS(0), maxShards))}
}

// AddKey counts one request by the name of its API key, if that is not empty.
func (c *Counter) AddKey(key string, client netip.Addr) {
	address := client.As16()
	set := maphash.Comparable(c.seed, address) % sets
	if key != "" {
		set = maphash.String(c.seed, key) % sets
	}
	s := &c.shards[rand.IntN(len(c.shards))]
	s.mu.Lock()
	add(&s.table[set], key, address)
	s.mu.Unlock()
}

// add counts a client in set. A new client replaces the one with the fewest requests.
func add(set *[slots]slot, key string, address [16]byte) {
	least := &set[0]
	for i := range set {
		s := &set[i]
		if s.key == key && (key != "" || s.address == address) {
			s.upper++
			return
		}
		if s.upper < least.upper {
			least = s
		}
	}
	*least = slot{key: key, address: address, upper: least.upper + 1, inherited: least.upper}
}

// Take returns the top clients since the last call, at most limit, and resets the Counter.
func (c *Counter) Take(limit int) api.ClientRanking {
	rankings := make([]api.ClientRanking, len(c.shards))
	var t table
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		t, s.table = s.table, table{}
		s.mu.Unlock()
		rankings[i] = t.ranking()
	}
	return Merge(limit, rankings...)
}

// ranking lists the clients of t, unsorted.
func (t *table) ranking() (r api.ClientRanking) {
	for i := range t {
		for _, s := range t[i] {
			if s.upper == 0 {
				continue
			}
			r.Total += s.upper
			r.MaxUnlisted = max(r.MaxUnlisted, s.inherited) // the count of the client that it replaced
			r.Items = append(r.Items, api.ClientCount{Key: s.key, Address: netip.AddrFrom16(s.address), Count: s.upper - s.inherited, Error: s.inherited})
		}
	}
	return r
}
