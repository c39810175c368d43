// Package pubsub lets backends be topics and subscriptions of message services,
// by the drivers of gocloud.dev, as krakend-pubsub does. Where a service is and
// who may use it is said by the environment, as each driver documents it. It
// belongs to package engine, which reads the configuration.
package pubsub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/luraproject/lura/v2/encoding"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/nats-io/nats.go"
	"gocloud.dev/pubsub"
	_ "gocloud.dev/pubsub/awssnssqs"
	_ "gocloud.dev/pubsub/azuresb"
	_ "gocloud.dev/pubsub/gcppubsub"
	_ "gocloud.dev/pubsub/kafkapubsub"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/inflight"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// maxUnconfirmed bounds a publisher's messages that wait for the service.
	maxUnconfirmed = 1024
	// sendTimeout is how long a driver may keep a message, unless its request waits longer.
	sendTimeout = 30 * time.Second
)

// PublisherConfig is the block of backend/pubsub/publisher.
type PublisherConfig struct {
	// TopicURL follows the backend's host, which is the driver: "nats://".
	TopicURL string `json:"topic_url"`
}

// SubscriberConfig is the block of backend/pubsub/subscriber.
type SubscriberConfig struct {
	SubscriptionURL string `json:"subscription_url"`
}

// CheckTopic says why there is no driver for a topic.
func CheckTopic(topic string) error {
	mux := pubsub.DefaultURLMux()
	return check(topic, mux.ValidTopicScheme, mux.TopicSchemes())
}

// CheckSubscription says why there is no driver for a subscription.
func CheckSubscription(subscription string) error {
	mux := pubsub.DefaultURLMux()
	return check(subscription, mux.ValidSubscriptionScheme, mux.SubscriptionSchemes())
}

func check(address string, valid func(string) bool, schemes []string) error {
	u, err := url.Parse(address)
	if err != nil || !valid(u.Scheme) {
		return fmt.Errorf("want a host such as nats:// with one of the drivers %s", strings.Join(schemes, ", "))
	}
	return nil
}

// Publisher sends requests to a topic.
type Publisher struct {
	topic       lazy[*pubsub.Topic]
	unconfirmed *inflight.Limit
}

// NewPublisher returns a publisher that connects with its first request.
func NewPublisher(topic string) *Publisher {
	return &Publisher{unconfirmed: inflight.NewLimit(maxUnconfirmed), topic: lazy[*pubsub.Topic]{
		open: func(ctx context.Context) (*connection[*pubsub.Topic], error) {
			return open(ctx, topic, opener.OpenTopicURL)
		},
	}}
}

// Close ends the connection.
func (p *Publisher) Close() { p.topic.close() }

// Publish is the proxy of the backend. It succeeds only if the service has accepted the
// message.
func (p *Publisher) Publish(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
	m := &pubsub.Message{Metadata: map[string]string{}, BeforeSend: persistent}
	if r.Body != nil {
		var err error
		if m.Body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	for k, v := range r.Headers {
		if len(v) > 0 {
			m.Metadata[k] = v[0]
		}
	}
	topic, err := p.topic.get(ctx)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	timeout := max(sendTimeout, time.Until(deadline))
	if err := p.unconfirmed.Do(ctx, len(m.Body), func() error { return p.send(topic, m, timeout) }); err != nil {
		return nil, err
	}
	return &proxy.Response{IsComplete: true}, nil
}

// send does not end with the request, because the driver keeps the message anyway.
func (p *Publisher) send(topic *connection[*pubsub.Topic], m *pubsub.Message, timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var conn *nats.Conn
	if topic.handle.As(&conn) {
		err = sendNATS(ctx, conn, topic.handle, m)
	} else {
		err = topic.handle.Send(ctx, m)
	}
	if err != nil && (conn == nil || conn.IsClosed()) { // otherwise NATS reconnects by itself
		p.topic.failed(topic)
	}
	return err
}

// Subscriber answers with the messages of a subscription.
type Subscriber struct {
	subscription lazy[*pubsub.Subscription]
	decode       encoding.Decoder
	format       proxy.EntityFormatter
}

// NewSubscriber returns a subscriber that connects with its first request.
func NewSubscriber(subscription string, decode encoding.Decoder, format proxy.EntityFormatter) *Subscriber {
	return &Subscriber{decode: decode, format: format, subscription: lazy[*pubsub.Subscription]{
		open: func(ctx context.Context) (*connection[*pubsub.Subscription], error) {
			return open(ctx, subscription, opener.OpenSubscriptionURL)
		},
	}}
}

// Close ends the connection. The service redelivers unread messages.
func (s *Subscriber) Close() { s.subscription.close() }

// Next is the proxy of the backend: it waits for a message until the request's
// time is up.
func (s *Subscriber) Next(ctx context.Context, _ *proxy.Request) (*proxy.Response, error) {
	return s.next(ctx, s.decode, s.format)
}

// Proxy returns Next with another decoder and formatter, so that a subscription can
// outlive the configuration that opened it.
func (s *Subscriber) Proxy(decode encoding.Decoder, format proxy.EntityFormatter) proxy.Proxy {
	return func(ctx context.Context, _ *proxy.Request) (*proxy.Response, error) {
		return s.next(ctx, decode, format)
	}
}

func (s *Subscriber) next(ctx context.Context, decode encoding.Decoder, format proxy.EntityFormatter) (*proxy.Response, error) {
	subscription, err := s.subscription.get(ctx)
	if err != nil {
		return nil, err
	}
	m, err := subscription.handle.Receive(ctx)
	if err != nil {
		if ctx.Err() == nil { // otherwise the request ended, not the connection
			s.subscription.failed(subscription)
		}
		return nil, err
	}
	var data map[string]any
	if err = budget.Await(ctx, m.Body); err == nil {
		if err = decode(bytes.NewReader(m.Body), &data); err != nil {
			err = failure.Mark(reason.Undecodable, err)
		}
	}
	if err != nil && !errors.Is(err, io.EOF) { // nothing is an empty answer
		if m.Nackable() {
			m.Nack()
		}
		return nil, err
	}
	m.Ack()
	resp := format.Format(proxy.Response{Data: data, IsComplete: true})
	return &resp, nil
}
