package broker

import (
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

const (
	// The pause before a failed message is requeued doubles from minPause to maxPause.
	minPause = 100 * time.Millisecond
	maxPause = 10 * time.Second
	// maxPauses bounds the failed messages that are remembered.
	maxPauses = 1 << 16
)

// pauses counts the failures of messages. It knows them by their bodies,
// because classic queues do not count deliveries. It is safe for concurrent use.
type pauses struct {
	mu       sync.Mutex
	failures map[uint64]int
}

// next returns how long to hold a message that has just failed.
func (p *pauses) next(m amqp.Delivery) time.Duration {
	if !m.Redelivered {
		return minPause
	}
	key := xxhash.Sum64(m.Body)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures == nil || len(p.failures) >= maxPauses {
		p.failures = map[uint64]int{}
	}
	p.failures[key]++
	return retry.Backoff{First: minPause, Max: maxPause}.Delay(p.failures[key])
}
