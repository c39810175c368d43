package broker

import (
	"errors"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"
)

// maxUnconfirmed bounds a producer's messages that wait for their confirmation, and so
// its channels. Some hosted brokers allow only 100 channels on a connection.
const maxUnconfirmed = 64

var errRejected = errors.New("the message broker rejected the message")

// confirmChannel publishes one message at a time. A returned message carries no delivery
// tag, so only then is it known whose it is. And an invalid message, for which the broker
// closes the channel, fails no other request.
type confirmChannel struct {
	*amqp.Channel
	returned chan amqp.Return
	closed   chan *amqp.Error
}

func newConfirmChannel(conn *amqp.Connection) (*confirmChannel, error) {
	ch, err := conn.Channel()
	if err != nil {
		return nil, fmt.Errorf("open a channel: %w", err)
	}
	if err := ch.Confirm(false); err != nil {
		ch.Close()
		return nil, fmt.Errorf("turn on publisher confirms: %w", err)
	}
	return &confirmChannel{ch, ch.NotifyReturn(make(chan amqp.Return, 1)), ch.NotifyClose(make(chan *amqp.Error, 1))}, nil
}

// publish returns nil once the broker has taken responsibility for m. It blocks until the
// broker responds or the connection ends.
func (c *confirmChannel) publish(conf *ProducerConfig, key string, m amqp.Publishing) error {
	confirmation, err := c.PublishWithDeferredConfirm(conf.Exchange, key, conf.Mandatory, conf.Immediate, m)
	if err != nil {
		c.Close() // half of the message may have been written
		return err
	}
	confirmed := confirmation.Wait()
	select {
	case r, ok := <-c.returned: // it comes before the confirmation
		if ok {
			return fmt.Errorf("the message broker returned the message: %s", r.ReplyText)
		}
	default:
	}
	if confirmed {
		return nil
	}
	if !c.IsClosed() {
		return errRejected
	}
	if reason := <-c.closed; reason != nil {
		return reason
	}
	return amqp.ErrClosed
}
