package broker

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"
)

// AgentConfig is the block of async/amqp.
type AgentConfig struct {
	Queue
	Delivery
	Host string `json:"host"`
}

// Agent passes each message of a queue on to backends.
type Agent struct {
	consumer *Consumer
	workers  int
	timeout  time.Duration
	limit    *rate.Limiter
	next     proxy.Proxy
	log      *slog.Logger
}

// NewAgent returns an agent that calls next.
func NewAgent(c AgentConfig, a *config.AsyncAgent, next proxy.Proxy, log *slog.Logger) *Agent {
	consumer := NewConsumer(c.Host, ConsumerConfig{
		Queue: c.Queue, Delivery: c.Delivery, RoutingKey: []string{a.Consumer.Topic},
		MaxRetries: a.Connection.MaxRetries, Backoff: a.Connection.BackoffStrategy,
	}, log)
	consumer.tag = "krakend" // as operators know it from KrakenD
	limit := rate.NewLimiter(rate.Inf, 1)
	if r := a.Consumer.MaxRate; r > 0 {
		limit = rate.NewLimiter(rate.Limit(r), max(1, int(r)))
	}
	return &Agent{consumer: consumer, workers: a.Consumer.Workers, timeout: a.Consumer.Timeout, limit: limit, next: next, log: log}
}

// Connected reports whether messages can come.
func (a *Agent) Connected() bool { return a.consumer.link.channel.Load() != nil }

// Run works until ctx ends, and then finishes what it has begun.
func (a *Agent) Run(ctx context.Context) {
	link, cut := context.WithCancel(context.WithoutCancel(ctx))
	var workers, connection sync.WaitGroup
	connection.Go(func() { a.consumer.Run(link) })
	for range a.workers {
		workers.Go(func() { a.work(ctx) })
	}
	workers.Wait()
	cut() // after the last message was acknowledged
	connection.Wait()
}

func (a *Agent) work(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-a.consumer.messages:
			if a.limit.Wait(ctx) != nil {
				_ = a.consumer.refuse(m, true) // it goes back in any case
				return
			}
			a.pass(m)
		}
	}
}

// pass hands one message on. The broker keeps it until the backends have it.
func (a *Agent) pass(m amqp.Delivery) {
	ctx, cancel := context.WithTimeout(context.Background(), a.timeout)
	defer cancel()
	_, err := a.next(ctx, &proxy.Request{Params: map[string]string{}, Headers: map[string][]string{}, Body: io.NopCloser(bytes.NewReader(m.Body))})
	if err != nil {
		a.log.Warn("a message could not be passed on", "err", err)
		err = a.consumer.refuse(m, !a.consumer.conf.NackDiscard)
	} else {
		err = a.consumer.accept(m)
	}
	if err != nil {
		a.log.Warn("the message broker was not told what became of a message", "err", err)
	}
}
