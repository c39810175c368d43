package traces

import (
	"sync"

	"github.com/binnacle-project/binnacle/internal/lru"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// blockCache is an LRU cache of stored blocks, limited in bytes.
type blockCache struct {
	max int64

	mu     sync.Mutex // guards recent
	recent lru.Cache[blockID, *block.Stored]
}

type blockID struct {
	p   partition
	seq uint32
}

func (c *blockCache) get(id blockID) *block.Stored {
	c.mu.Lock()
	defer c.mu.Unlock()
	o, _ := c.recent.Get(id)
	return o
}

func (c *blockCache) put(id blockID, o *block.Stored) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent.Put(id, o, o.Size())
	c.recent.Trim(c.max)
}

// drop forgets the blocks of a partition.
func (c *blockCache) drop(p partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range c.recent.Keys() {
		if id.p == p {
			c.recent.Remove(id)
		}
	}
}
