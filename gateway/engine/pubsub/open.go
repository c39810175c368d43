package pubsub

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"gocloud.dev/pubsub"
	"gocloud.dev/pubsub/natspubsub"
	"gocloud.dev/pubsub/rabbitpubsub"
)

// opener opens the topics and subscriptions of a message service.
type opener interface {
	pubsub.TopicURLOpener
	pubsub.SubscriptionURLOpener
}

// handle is an open topic or subscription.
type handle interface {
	Shutdown(context.Context) error
}

// connection is a handle with the network connection that belongs to it alone, if any.
type connection[T handle] struct {
	handle     T
	disconnect func()
}

// open opens address with one of the methods of opener.
func open[T handle](ctx context.Context, address string, method func(opener, context.Context, *url.URL) (T, error)) (_ *connection[T], err error) {
	defer func() { err = withoutCredentials(err) }()
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	var o opener = pubsub.DefaultURLMux()
	c := &connection[T]{disconnect: func() {}}
	switch u.Scheme {
	case rabbitpubsub.Scheme:
		o, c.disconnect, err = dialRabbit()
	case natspubsub.Scheme:
		o, c.disconnect, err = dialNATS(u)
	}
	if err != nil {
		return nil, err
	}
	if c.handle, err = method(o, ctx, u); err != nil {
		c.disconnect()
		return nil, err
	}
	return c, nil
}

// dialRabbit opens a connection for one handle. The driver never closes its channels, so
// on a shared connection a replaced subscription would go on taking messages.
func dialRabbit() (opener, func(), error) {
	server := os.Getenv("RABBIT_SERVER_URL")
	if _, err := amqp.ParseURI(server); err != nil { // err would quote the password
		return nil, nil, errors.New("set RABBIT_SERVER_URL to the address of the broker, such as amqp://host:5672/")
	}
	var socket net.Conn
	conn, err := amqp.DialConfig(server, amqp.Config{Dial: func(network, addr string) (_ net.Conn, err error) {
		socket, err = amqp.DefaultDial(openTimeout)(network, addr)
		return socket, err
	}})
	if err != nil {
		return nil, nil, fmt.Errorf("connect to RABBIT_SERVER_URL: %w", err)
	}
	return &rabbitpubsub.URLOpener{Connection: conn}, func() {
		defer time.AfterFunc(openTimeout, func() { socket.Close() }).Stop() // a blocked broker does not respond
		conn.Close()
	}, nil
}

// persistent asks RabbitMQ to keep a message in durable queues over a restart.
func persistent(as func(any) bool) error {
	var m *amqp.Publishing
	if as(&m) {
		m.DeliveryMode = amqp.Persistent
	}
	return nil
}

// shutDown flushes and closes c. No request is left that an error could go to.
func (c *connection[T]) shutDown() {
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	context.AfterFunc(ctx, c.disconnect) // also if the driver blocks
	_ = c.handle.Shutdown(ctx)
}

var credentials = regexp.MustCompile(`[^\s",]+@`)

// withoutCredentials hides user and password in the addresses that drivers quote.
// Their errors reach the log and, with return_error_msg, the client.
func withoutCredentials(err error) error {
	if err == nil || !credentials.MatchString(err.Error()) {
		return err
	}
	return errors.New(credentials.ReplaceAllString(err.Error(), "…@"))
}
