package broker

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// deadBroker counts connections and closes them.
func deadBroker(t *testing.T) (host string, attempts *atomic.Int32) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	attempts = new(atomic.Int32)
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			attempts.Add(1)
			c.Close()
		}
	}()
	return "amqp://" + ln.Addr().String(), attempts
}

func noPause(int) time.Duration { return 0 }

func TestMaxRetries(t *testing.T) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	producer := func(retries int) (*Producer, *atomic.Int32) {
		host, attempts := deadBroker(t)
		p := NewProducer(host, ProducerConfig{MaxRetries: retries}, testkit.Log(t))
		p.link.pause = noPause
		wg.Go(func() { p.Run(t.Context()) })
		return p, attempts
	}
	limited, ofLimited := producer(2)
	_, ofUnlimited := producer(0)
	host, ofAgent := deadBroker(t)
	agent := newAgent(AgentConfig{Host: host}, &config.AsyncAgent{Connection: config.Connection{MaxRetries: 4}, Consumer: config.Consumer{Workers: 1}}, nil, testkit.Log(t))
	agent.consumer.link.pause = noPause
	wg.Go(func() { agent.Run(t.Context()) })

	testkit.WaitFor(t, "the attempts", func() bool { return ofUnlimited.Load() > 100 && ofLimited.Load() >= 3 && ofAgent.Load() >= 5 })
	if b, a := ofLimited.Load(), ofAgent.Load(); b != 3 || a != 5 {
		t.Errorf("the backend made %d attempts and the agent %d; want 3 and 5", b, a)
	}
	testkit.WaitFor(t, "a request to start another round", func() bool {
		_, err := limited.Publish(t.Context(), &proxy.Request{})
		return err != nil && ofLimited.Load() >= 6
	})
}
