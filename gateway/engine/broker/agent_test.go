package broker

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	amqp "github.com/rabbitmq/amqp091-go"
)

// nacks reports whether each refused message is requeued.
type nacks struct {
	amqp.Acknowledger
	requeued chan bool
}

func (n nacks) Nack(_ uint64, _, requeue bool) error {
	n.requeued <- requeue
	return nil
}

func TestFailedMessagesPauseLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAgent(AgentConfig{}, &config.AsyncAgent{}, func(context.Context, *proxy.Request) (*proxy.Response, error) {
			return &proxy.Response{Metadata: proxy.Metadata{StatusCode: 500}}, nil
		}, slog.New(slog.DiscardHandler))
		broker := nacks{requeued: make(chan bool, 1)}
		for i, ms := range []int64{100, 200, 400, 800, 1600, 3200, 6400, 10000, 10000} {
			start := time.Now()
			if err := a.pass(amqp.Delivery{Acknowledger: broker, Redelivered: i > 0}); err != nil || time.Since(start) != 0 {
				t.Fatalf("the worker was held for %s: %v", time.Since(start), err)
			}
			if requeued := <-broker.requeued; !requeued || time.Since(start).Milliseconds() != ms {
				t.Errorf("failure %d: requeued = %t after %s; want true after %d ms", i+1, requeued, time.Since(start), ms)
			}
		}
	})
}

// newAgent returns an agent that calls next, with a subscription of its own.
func newAgent(c AgentConfig, a *config.AsyncAgent, next proxy.Proxy, log *slog.Logger) *Agent {
	s := NewSubscription(c, a, log)
	return s.Agent(a, next, s.Close, log)
}
