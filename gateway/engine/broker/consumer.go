package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	amqp "github.com/rabbitmq/amqp091-go"
)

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

// Run takes messages from the broker until ctx ends. Those that nobody wanted go
// back to the queue.
func (c *Consumer) Run(ctx context.Context) {
	c.link.run(ctx, func(ctx context.Context, ch *amqp.Channel) error {
		deliveries, err := c.subscribe(ch)
		if err != nil {
			return err
		}
		// A message of a lost channel cannot be acknowledged, and the broker delivers
		// it again. With auto_ack this is the only copy, so it is kept.
		var closed chan *amqp.Error
		if !c.conf.AutoAck {
			closed = ch.NotifyClose(make(chan *amqp.Error, 1))
		}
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

func (c *Consumer) subscribe(ch *amqp.Channel) (<-chan amqp.Delivery, error) {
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
	if conf.PrefetchCount != 0 || conf.PrefetchSize != 0 {
		if err := ch.Qos(conf.PrefetchCount, conf.PrefetchSize, false); err != nil {
			return nil, fmt.Errorf("set prefetch_count and prefetch_size: %w", err)
		}
	}
	deliveries, err := ch.Consume(q.Name, c.tag, conf.AutoAck, conf.Exclusive, conf.NoLocal, conf.NoWait, nil)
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
			return nil, errors.Join(ctx.Err(), c.refuse(m, true))
		}
		var data map[string]any
		if err := decode(bytes.NewReader(m.Body), &data); err != nil && err != io.EOF { // nothing is an empty answer
			return nil, errors.Join(err, c.refuse(m, !c.conf.NackDiscard))
		}
		if err := c.accept(m); err != nil {
			return nil, err
		}
		resp := format.Format(proxy.Response{Data: data, IsComplete: true})
		return &resp, nil
	}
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
