// Package tokencache remembers what a gateway has learned from the signature of a token, so
// that a returning token needs no public-key operation. It does not decide whether a token
// is valid: its caller checks time, revocations and the key for each request.
package tokencache

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
)

// key names a token at one validator. It does not reveal the token.
type key struct {
	validator uint64
	sum       [sha256.Size]byte
}

// Cache holds values up to a total size. When it is full, it forgets those that have not
// been used since it was half full. Beyond a sixteenth of its size, it takes a token only the
// second time, so that tokens for a single request need no memory. It is safe for concurrent use.
type Cache[V any] struct {
	maxBytes int

	mu         sync.Mutex // guards what follows
	validators uint64
	recent     map[key]entry[V]
	earlier    map[key]entry[V]
	bytes      int              // of recent
	offered    *[1 << 15]uint32 // fingerprints of tokens that were not taken
}

type entry[V any] struct {
	value V
	bytes int
}

// New returns an empty cache. It allocates nothing before the first Add.
func New[V any](maxBytes int) *Cache[V] { return &Cache[V]{maxBytes: maxBytes} }

// Validator is the part of a cache that belongs to one validator.
type Validator[V any] struct {
	cache *Cache[V]
	id    uint64
}

// NewValidator returns a view that shares the size of c, and none of its values.
func (c *Cache[V]) NewValidator() *Validator[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.validators++
	return &Validator[V]{c, c.validators}
}

func (v *Validator[V]) key(token string) key { return key{v.id, sha256.Sum256([]byte(token))} }

// Get returns the value of a token.
func (v *Validator[V]) Get(token string) (value V, ok bool) {
	c, k := v.cache, v.key(token)
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.recent[k]
	if !ok {
		if e, ok = c.earlier[k]; ok {
			c.addLocked(k, e)
		}
	}
	return e.value, ok
}

// Add offers a value that takes so many bytes. One that takes over a hundredth of the cache is never kept.
func (v *Validator[V]) Add(token string, value V, bytes int) {
	c, k := v.cache, v.key(token)
	if bytes > c.maxBytes/100 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes < c.maxBytes/16 || c.offeredBeforeLocked(k) {
		c.addLocked(k, entry[V]{value, bytes})
	}
}

// offeredBeforeLocked records k, and reports whether it was recorded already.
func (c *Cache[V]) offeredBeforeLocked(k key) bool {
	if c.offered == nil {
		c.offered = new([1 << 15]uint32)
	}
	hash := binary.LittleEndian.Uint64(k.sum[:]) + k.validator
	slot, fingerprint := &c.offered[hash%uint64(len(c.offered))], uint32(hash>>32)
	before := *slot == fingerprint
	*slot = fingerprint
	return before
}

func (c *Cache[V]) addLocked(k key, e entry[V]) {
	if c.recent == nil || c.bytes+e.bytes > c.maxBytes/2 {
		c.earlier, c.recent, c.bytes = c.recent, make(map[key]entry[V], len(c.recent)), 0
	}
	c.bytes += e.bytes - c.recent[k].bytes
	c.recent[k] = e
}
