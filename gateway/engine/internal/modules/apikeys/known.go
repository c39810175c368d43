package apikeys

import (
	"sync"
	"sync/atomic"
)

// maxKnown bounds the keys that are remembered, which take about 200 bytes each.
const maxKnown = 50_000

// knownKeys remembers whose keys a worker has seen, by their digests. When such a key has expired or was
// removed, its requests are those of a customer who has lost access, and not those of a stranger.
// It grants nothing. It is safe for concurrent use.
type knownKeys struct {
	names sync.Map
	added atomic.Int64
}

// holder returns the name of a client, or the last one that its key had.
func (k *knownKeys) holder(c Client) string {
	stored, _ := k.names.Load(c.sent)
	last, _ := stored.(string)
	if c.Name == "" || c.Name == last {
		return last
	}
	if k.added.Add(1)%maxKnown == 0 {
		k.names.Clear()
	}
	k.names.Store(c.sent, c.Name)
	return c.Name
}
