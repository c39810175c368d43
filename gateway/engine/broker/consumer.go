package broker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// defaultPrefetch bounds the messages in memory if prefetch_count is not set. Without a
// bound the broker would send its whole queue.
const defaultPrefetch = 256

// Delivery are the keys that say how messages come.
type Delivery struct {
	PrefetchCount int  `json:"prefetch_count"`
	PrefetchSize  int  `json:"prefetch_size"`
	AutoAck       bool `json:"auto_ack"`
	NoLocal       bool `json:"no_local"`
	NackDiscard   bool `json:"nack_discard"`
}

// ConsumerConfig is the block of backend/amqp/consumer.
type ConsumerConfig struct {
	Queue
	Delivery
	RoutingKey []string `json:"routing_key"`
	MaxRetries int      `json:"max_retries"`
	Backoff    string   `json:"backoff_strategy"`
}

// Consumer hands out the messages of a queue.
type Consumer struct {
	conf     ConsumerConfig
	tag      string
	link     *link
	messages chan amqp.Delivery
}

// NewConsumer returns a consumer for a broker.
func NewConsumer(host string, c ConsumerConfig, log *slog.Logger) *Consumer {
	return &Consumer{conf: c, link: newLink(host, c.Backoff, c.MaxRetries, log), messages: make(chan amqp.Delivery)}
}

// Restrict limits the certificates that the broker's address may name. It must be called
// before Run.
func (c *Consumer) Restrict(a *node.Access) { c.link.access = a }

// Run takes messages from the broker until ctx ends. Those that nobody wanted go
// back to the queue.
func (c *Consumer) Run(ctx context.Context) {
	c.link.run(ctx, func(ctx context.Context, ch *session) error {
		deliveries, err := c.subscribe(ch)
		if err != nil {
			return err
		}
		// A message of a lost channel cannot be acknowledged, and the broker delivers
		// it again.
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		c.link.open(ch)
		for {
			select {
			case m, ok := <-deliveries:
				if !ok {
					return amqp.ErrClosed
				}
				select {
				case c.messages <- m:
				case <-closed:
					return amqp.ErrClosed
				case <-ctx.Done():
					return ctx.Err()
				}
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
}

func (c *Consumer) subscribe(ch *session) (<-chan amqp.Delivery, error) {
	conf := c.conf
	if err := declare(ch, conf.Queue); err != nil {
		return nil, err
	}
	q, err := ch.QueueDeclare(conf.Name, conf.Durable, conf.Delete, conf.Exclusive, conf.NoWait, nil)
	if err != nil {
		return nil, fmt.Errorf("declare queue %s: %w", conf.Name, err)
	}
	for _, key := range conf.RoutingKey {
		if err := ch.QueueBind(q.Name, key, conf.Exchange, false, nil); err != nil {
			return nil, fmt.Errorf("bind queue %s to %s: %w", q.Name, key, err)
		}
	}
	if err := ch.Qos(cmp.Or(conf.PrefetchCount, defaultPrefetch), conf.PrefetchSize, false); err != nil {
		return nil, fmt.Errorf("set prefetch_count and prefetch_size: %w", err)
	}
	// The broker's own auto_ack would leave the only copy of all waiting messages in this
	// process. See begin.
	deliveries, err := ch.Consume(q.Name, c.tag, false, conf.Exclusive, conf.NoLocal, conf.NoWait, nil)
	if err != nil {
		return nil, fmt.Errorf("consume queue %s: %w", q.Name, err)
	}
	return deliveries, nil
}

// Proxy returns the proxy of a backend: each request gets one message, or waits
// for it until its time is up.
func (c *Consumer) Proxy(decode encoding.Decoder, format proxy.EntityFormatter) proxy.Proxy {
	return func(ctx context.Context, _ *proxy.Request) (*proxy.Response, error) {
		c.link.resume()
		var m amqp.Delivery
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case m = <-c.messages:
		}
		if ctx.Err() != nil { // both came at once
			return nil, errors.Join(ctx.Err(), m.Nack(false, true))
		}
		if err := budget.Await(ctx, m.Body); err != nil {
			requeue := errors.Is(err, budget.ErrExhausted) || !c.conf.NackDiscard && !c.conf.AutoAck
			_ = m.Nack(false, requeue) // a lost channel requeues it too, and Lura needs err as it is for its status
			return nil, err
		}
		if err := c.begin(m); err != nil {
			return nil, err
		}
		var data map[string]any
		if err := decode(bytes.NewReader(m.Body), &data); err != nil && err != io.EOF { // nothing is an empty answer
			return nil, errors.Join(failure.Mark(reason.Undecodable, err), c.refuse(m, !c.conf.NackDiscard))
		}
		if err := c.accept(m); err != nil {
			return nil, err
		}
		resp := format.Format(proxy.Response{Data: data, IsComplete: true})
		return &resp, nil
	}
}

// begin is called before a message is processed. With auto_ack it acknowledges the
// message, which is then not repeated whatever becomes of it.
func (c *Consumer) begin(m amqp.Delivery) error {
	if c.conf.AutoAck {
		return m.Ack(false)
	}
	return nil
}

func (c *Consumer) accept(m amqp.Delivery) error {
	if c.conf.AutoAck {
		return nil
	}
	return m.Ack(false)
}

func (c *Consumer) refuse(m amqp.Delivery, again bool) error {
	if c.conf.AutoAck {
		return nil
	}
	return m.Nack(false, again)
}
