package pubsub

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"

	amqp "github.com/rabbitmq/amqp091-go"
	"gocloud.dev/pubsub"
	"gocloud.dev/pubsub/rabbitpubsub"
)

// opener opens the topics and subscriptions of a message service.
type opener interface {
	pubsub.TopicURLOpener
	pubsub.SubscriptionURLOpener
}

// handle is an open topic or subscription.
type handle interface {
	comparable
	Shutdown(context.Context) error
	As(any) bool
}

// open opens address with one of the methods of opener.
//
// With RabbitMQ each handle gets its own connection. That driver never closes its
// channels, so on a shared connection the subscription of a replaced configuration
// would go on taking messages that nobody reads.
func open[T handle](ctx context.Context, address string, method func(opener, context.Context, *url.URL) (T, error)) (h T, err error) {
	defer func() { err = withoutCredentials(err) }()
	u, err := url.Parse(address)
	if err != nil {
		return h, err
	}
	if u.Scheme != rabbitpubsub.Scheme {
		return method(pubsub.DefaultURLMux(), ctx, u)
	}
	server := os.Getenv("RABBIT_SERVER_URL")
	if _, err := amqp.ParseURI(server); err != nil { // err would quote the password
		return h, errors.New("set RABBIT_SERVER_URL to the address of the broker, such as amqp://host:5672/")
	}
	conn, err := amqp.DialConfig(server, amqp.Config{Dial: amqp.DefaultDial(openTimeout)})
	if err != nil {
		return h, fmt.Errorf("connect to RABBIT_SERVER_URL: %w", err)
	}
	if h, err = method(&rabbitpubsub.URLOpener{Connection: conn}, ctx, u); err != nil {
		conn.Close()
	}
	return h, err
}

// shutDown flushes and closes h. No request is left that an error could go to.
func shutDown[T handle](h T) {
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	_ = h.Shutdown(ctx)
	var conn *amqp.Connection
	if h.As(&conn) {
		conn.Close()
	}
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
