package broker

import (
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// The pause before a failed message is requeued doubles from minPause to maxPause.
	minPause = 100 * time.Millisecond
	maxPause = 10 * time.Second
	// maxPauses bounds the failed messages that are remembered.
	maxPauses = 1 << 16
)

// pauses remembers the last pause of failed messages. It knows them by their bodies,
// because classic queues do not count deliveries. It is safe for concurrent use.
type pauses struct {
	mu   sync.Mutex
	last map[uint64]time.Duration
}

// next returns how long to hold a message that has just failed.
func (p *pauses) next(m amqp.Delivery) time.Duration {
	if !m.Redelivered {
		return minPause
	}
	key := xxhash.Sum64(m.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil || len(p.last) >= maxPauses {
		p.last = map[uint64]time.Duration{}
	}
	p.last[key] = min(2*max(p.last[key], minPause), maxPause)
	return p.last[key]
}
