package broker

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client"
	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
)

// AgentConfig is the block of async/amqp.
type AgentConfig struct {
	Queue
	Delivery
	Host string `json:"host"`
}

// Subscription is an agent's connection to its queue. It can outlive the agent, so that
// an exclusive or auto-deleted queue keeps its messages over a swap.
type Subscription struct {
	consumer *Consumer
	pauses   pauses
	start    func() // connects at its first call
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// NewSubscription returns a subscription that connects when its first agent runs.
func NewSubscription(c AgentConfig, a *config.AsyncAgent, log *slog.Logger) *Subscription {
	if c.PrefetchCount == 0 {
		c.PrefetchCount = min(max(defaultPrefetch, a.Consumer.Workers), math.MaxUint16)
	}
	consumer := NewConsumer(c.Host, ConsumerConfig{
		Queue: c.Queue, Delivery: c.Delivery, RoutingKey: []string{a.Consumer.Topic},
		MaxRetries: a.Connection.MaxRetries, Backoff: a.Connection.BackoffStrategy,
	}, log)
	consumer.tag = "krakend" // as operators know it from KrakenD
	ctx, cancel := context.WithCancel(context.Background())
	s := &Subscription{consumer: consumer, stop: cancel}
	s.start = sync.OnceFunc(func() { s.running.Go(func() { consumer.Run(ctx) }) })
	return s
}

// Restrict limits the certificates that the broker's address may name. It must be called
// before an agent runs.
func (s *Subscription) Restrict(a *node.Access) { s.consumer.link.access = a }

// Close ends the connection. The broker requeues the messages that were not acknowledged.
func (s *Subscription) Close() {
	s.stop()
	s.running.Wait()
}

// Agent passes each message of a queue on to backends.
type Agent struct {
	consumer         *Consumer
	pauses           *pauses
	connect, release func()
	workers          int
	timeout          time.Duration
	limit            *rate.Limiter
	next             proxy.Proxy
	log              *slog.Logger
}

// Agent returns an agent that passes the messages of s to next. It calls release when it
// has finished its last message.
func (s *Subscription) Agent(a *config.AsyncAgent, next proxy.Proxy, release func(), log *slog.Logger) *Agent {
	limit := rate.NewLimiter(rate.Inf, 1)
	if r := a.Consumer.MaxRate; r > 0 {
		limit = rate.NewLimiter(rate.Limit(r), max(1, int(r)))
	}
	return &Agent{
		consumer: s.consumer, pauses: &s.pauses, connect: s.start, release: release,
		workers: a.Consumer.Workers, timeout: a.Consumer.Timeout, limit: limit, next: next, log: log,
	}
}

// Connected reports whether messages can come.
func (a *Agent) Connected() bool { return a.consumer.link.channel.Load() != nil }

// Run works until ctx ends, and then finishes what it has begun.
func (a *Agent) Run(ctx context.Context) {
	defer a.release()
	a.connect()
	a.consumer.link.resume()
	var workers sync.WaitGroup
	for range a.workers {
		workers.Go(func() { a.work(ctx) })
	}
	workers.Wait()
}

func (a *Agent) work(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-a.consumer.messages:
			if a.limit.Wait(ctx) != nil {
				_ = m.Nack(false, true) // it goes back in any case
				return
			}
			if err := a.pass(m); err != nil {
				a.log.Warn("could not acknowledge or reject a message at the broker", "err", err)
			}
		}
	}
}

// pass hands one message on, and tells the broker the result. Without auto_ack the broker
// keeps the message until the backends have it.
func (a *Agent) pass(m amqp.Delivery) error {
	if err := a.consumer.begin(m); err != nil {
		return err
	}
	err := a.call(m.Body)
	if err == nil {
		return a.consumer.accept(m)
	}
	a.log.Warn("could not deliver a message", "err", err)
	if c := a.consumer.conf; c.AutoAck || c.NackDiscard {
		return a.consumer.refuse(m, false)
	}
	// The worker goes on with other messages. If the channel closes during the pause, the
	// broker requeues the message by itself.
	ch, tag := m.Acknowledger, m.DeliveryTag
	time.AfterFunc(a.pauses.next(m), func() { _ = ch.Nack(tag, false, true) })
	return nil
}

// call sends a message to the backends. With no-op or return_error_details, Lura reports
// their failure in the response and not as an error.
func (a *Agent) call(body []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), a.timeout)
	defer cancel()
	resp, err := a.next(ctx, &proxy.Request{Params: map[string]string{}, Headers: map[string][]string{}, Body: io.NopCloser(bytes.NewReader(body))})
	if err != nil || resp == nil {
		return err
	}
	if status := resp.Metadata.StatusCode; status >= http.StatusMultipleChoices {
		return fmt.Errorf("the backend responded with status %d", status)
	}
	for _, part := range resp.Data { // merging drops the statuses
		if e, ok := part.(client.NamedHTTPResponseError); ok && e.Code >= http.StatusMultipleChoices {
			return fmt.Errorf("a backend responded with status %d", e.Code)
		}
	}
	return nil
}
