package broker

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strconv"
	"time"

	"github.com/luraproject/lura/v2/proxy"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/inflight"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

var errAway = failure.Mark(reason.ConnectionRefused, errors.New("the message broker is away"))

// ProducerConfig is the block of backend/amqp/producer. Keys that end in _key
// name parameters of the endpoint.
type ProducerConfig struct {
	Queue
	RoutingKey       string `json:"routing_key"`
	StaticRoutingKey bool   `json:"static_routing_key"`
	Mandatory        bool   `json:"mandatory"`
	Immediate        bool   `json:"immediate"`
	ExpirationKey    string `json:"exp_key"`
	ReplyToKey       string `json:"reply_to_key"`
	MessageIDKey     string `json:"msg_id_key"`
	PriorityKey      string `json:"priority_key"`
	MaxRetries       int    `json:"max_retries"`
	Backoff          string `json:"backoff_strategy"`
}

// Producer publishes requests.
type Producer struct {
	conf        ProducerConfig
	link        *link
	unconfirmed *inflight.Limit
	idle        chan *confirmChannel
}

// NewProducer returns a producer for a broker.
func NewProducer(host string, c ProducerConfig, log *slog.Logger) *Producer {
	return &Producer{
		conf: c, link: newLink(host, c.Backoff, c.MaxRetries, log),
		unconfirmed: inflight.NewLimit(maxUnconfirmed), idle: make(chan *confirmChannel, maxUnconfirmed),
	}
}

// Restrict limits the certificates that the broker's address may name. It must be called
// before Run.
func (p *Producer) Restrict(a *node.Access) { p.link.access = a }

// Run keeps the connection until ctx ends.
func (p *Producer) Run(ctx context.Context) {
	p.link.run(ctx, func(ctx context.Context, ch *session) error {
		if err := declare(ch, p.conf.Queue); err != nil {
			return err
		}
		p.link.open(ch)
		return lost(ctx, ch)
	})
}

// Publish is the proxy of the backend. It succeeds only if the broker has confirmed the
// message. After a timeout or a lost connection, the broker may have it all the same.
func (p *Producer) Publish(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
	m := amqp.Publishing{
		Headers: amqp.Table{}, Timestamp: time.Now(),
		Expiration: r.Params[p.conf.ExpirationKey], ReplyTo: r.Params[p.conf.ReplyToKey], MessageId: r.Params[p.conf.MessageIDKey],
	}
	if r.Body != nil {
		var err error
		if m.Body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	for k, values := range r.Headers {
		list := make([]any, len(values))
		for i, v := range values {
			list[i] = v
		}
		m.Headers[k] = list
	}
	if types := r.Headers["Content-Type"]; len(types) > 0 {
		m.ContentType = types[0]
	}
	if n, err := strconv.ParseUint(r.Params[p.conf.PriorityKey], 10, 8); err == nil {
		m.Priority = uint8(n)
	}
	key := r.Params[p.conf.RoutingKey]
	if p.conf.StaticRoutingKey {
		key = p.conf.RoutingKey
	}
	if p.conf.Durable {
		m.DeliveryMode = amqp.Persistent
	}
	s := p.link.current(ctx)
	if s == nil {
		return nil, errAway
	}
	if !encodable(key, m, s.conn.Config.FrameSize) {
		return nil, failure.Mark(reason.BadRequest, errors.New("a parameter or header of the request is too long for an AMQP message"))
	}
	if err := p.unconfirmed.Do(ctx, len(m.Body), func() error { return p.send(s, key, m) }); err != nil {
		return nil, err
	}
	return &proxy.Response{IsComplete: true}, nil
}

// encodable reports whether the properties of m fit into AMQP's short strings and into one
// frame. Otherwise the connection would be closed, which fails the requests of all clients.
func encodable(key string, m amqp.Publishing, frameSize int) bool {
	const (
		maxShortString = 255
		fieldOverhead  = 6 // lengths and type
		frameOverhead  = 64
	)
	size, longest := frameOverhead, len(key)
	for _, s := range []string{m.ContentType, m.Expiration, m.ReplyTo, m.MessageId} {
		size, longest = size+len(s), max(longest, len(s))
	}
	for name, values := range m.Headers {
		size, longest = size+fieldOverhead+len(name), max(longest, len(name))
		for _, v := range values.([]any) {
			size += fieldOverhead + len(v.(string))
		}
	}
	return longest <= maxShortString && (frameSize == 0 || size <= frameSize)
}

func (p *Producer) send(s *session, key string, m amqp.Publishing) error {
	ch, err := p.channel(s)
	if err != nil {
		return err
	}
	err = ch.publish(&p.conf, key, m)
	p.idle <- ch // there are no more channels than it has room for
	if e, ok := errors.AsType[*amqp.Error](err); ok && e.Code == amqp.NotFound {
		s.Close() // the exchange was deleted, and the next session declares it
	}
	return err
}

// channel returns an idle channel that is still open, or a new one.
func (p *Producer) channel(s *session) (*confirmChannel, error) {
	for {
		select {
		case ch := <-p.idle:
			if !ch.IsClosed() {
				return ch, nil
			}
		default:
			return newConfirmChannel(s.conn)
		}
	}
}
