package engine

import (
	"cmp"
	"context"
	"fmt"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/broker"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// messaging extends next with backends that are queues of a message broker. Connections
// last over swaps while their blocks stay the same.
func (b *builder) messaging(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		at := b.backendPaths[remote]
		if n := byName["backend/amqp/consumer"]; remote.ExtraConfig[n.key()] != nil {
			var c broker.ConsumerConfig
			if !b.brokerOK(at, n, remote, &c, &c.Queue) {
				return proxy.NoopProxy
			}
			consumer, giveBack := b.shared.consumers.acquire(b.brokerKey(n, remote), func() (*broker.Consumer, func()) {
				return running(broker.NewConsumer(remote.Host[0], c, b.log), b.leave)
			})
			b.gen.onHandover(remote.Timeout, giveBack)
			return consumer.Proxy(remote.Decoder, proxy.NewEntityFormatter(remote))
		}
		if n := byName["backend/amqp/producer"]; remote.ExtraConfig[n.key()] != nil {
			var c broker.ProducerConfig
			if !b.brokerOK(at, n, remote, &c, &c.Queue) {
				return proxy.NoopProxy
			}
			producer, giveBack := b.shared.producers.acquire(b.brokerKey(n, remote), func() (*broker.Producer, func()) {
				return running(broker.NewProducer(remote.Host[0], c, b.log), b.leave)
			})
			b.gen.onRelease(giveBack)
			return producer.Publish
		}
		return next(remote)
	}
}

// running starts r within leave, and returns it with a function that stops it.
func running[T interface {
	Restrict(*node.Access)
	Run(context.Context)
}](r T, leave *Leave) (T, func()) {
	r.Restrict(leave.access())
	ctx, cancel := context.WithCancel(context.Background())
	go r.Run(ctx)
	return r, cancel
}

func (b *builder) brokerKey(n *namespace, remote *config.Backend) string {
	return sharedKey(remote.ParentEndpointMethod, remote.ParentEndpoint, remote.URLPattern, b.hostKey(remote.Host[0]), remote.ExtraConfig[n.key()])
}

// hostKey identifies a broker's address. A connection reads its certificates again when
// it reconnects, so it is shared only under the same permissions.
func (b *builder) hostKey(host string) string {
	if b.leave == nil || cmp.Or(broker.Files(host)...) == "" {
		return host
	}
	return sharedKey(host, b.leave.Files)
}

// brokerOK reads the block of a backend into conf, and reports whether it can be
// built. A check connects to nobody.
func (b *builder) brokerOK(at string, n *namespace, remote *config.Backend, conf any, q *broker.Queue) bool {
	if remarshal(remote.ExtraConfig[n.key()], conf) != nil || len(remote.Host) == 0 { // noted before
		return false
	}
	return b.queueOK(b.blockPath(at, n), q) && b.brokerHostOK(at+"/host", remote.Host[0]) && !b.dry
}

func (b *builder) queueOK(path string, q *broker.Queue) bool {
	if q.Exchange == "" {
		b.fault(path, "exchange is missing")
	}
	return q.Exchange != ""
}

func (b *builder) brokerHostOK(path, host string) bool {
	if b.dry && krakendfile.StandsForReference(host) {
		return true
	}
	if err := broker.CheckHost(host); err != nil {
		b.fault(path, "the broker's address is invalid: %v", err)
		return false
	}
	ok := true
	for _, file := range broker.Files(host) {
		ok = b.mayName(path, file) && ok
	}
	return ok
}

// newAgent returns an agent whose connection lasts over swaps while its queue stays the same.
func (b *builder) newAgent(c broker.AgentConfig, a *config.AsyncAgent, p proxy.Proxy) *broker.Agent {
	log := b.log.With("agent", a.Name)
	key := sharedKey(a.Name, b.hostKey(c.Host), c, a.Connection, a.Consumer.Topic, a.Consumer.Workers)
	s, release := b.shared.subscriptions.acquire(key, func() (*broker.Subscription, func()) {
		s := broker.NewSubscription(c, a, log)
		s.Restrict(b.leave.access())
		return s, s.Close
	})
	b.gen.onRelease(release) // in case the agent never runs
	return s.Agent(a, p, release, log)
}

// agents builds the async agents, which forward messages to backends after the swap.
func (b *builder) agents(proxies proxy.Factory) {
	n := byName["async/amqp"]
	for i, a := range b.cfg.AsyncAgents {
		path := fmt.Sprintf("/async_agent/%d", b.file.Agents[i])
		if a.Name == "" {
			a.Name = fmt.Sprintf("AsyncAgent-%02d", i)
		}
		e := &config.EndpointConfig{Endpoint: a.Name, Timeout: a.Consumer.Timeout, Backend: a.Backend, ExtraConfig: a.ExtraConfig}
		b.endpointPaths[e] = path
		for j, remote := range e.Backend {
			remote.ParentEndpoint = a.Name
			b.backendPaths[remote] = fmt.Sprintf("%s/backend/%d", path, j)
			b.checkBackend(b.backendPaths[remote], e, remote)
		}
		var c broker.AgentConfig
		block, ok := e.ExtraConfig[n.key()]
		switch {
		case !ok:
			b.fault(path, "the agent has no extra_config %q, so it would consume nothing", krakendfile.Known(n.name))
			continue
		case len(e.Backend) == 0:
			b.fault(path, "the agent has no backend to send messages to")
			continue
		case remarshal(block, &c) != nil: // noted with its shape
			continue
		}
		at := b.blockPath(path, n)
		if !b.queueOK(at, &c.Queue) || !b.brokerHostOK(at+"/host", c.Host) {
			continue
		}
		b.register(path, "async agent "+a.Name, func() {
			p, err := proxies.New(e)
			if err != nil {
				b.fault(path, "the agent cannot be built: %v", err)
				return
			}
			if !b.dry {
				b.gen.agents[a.Name] = b.newAgent(c, a, p)
			}
		})
		b.luraErrors(path)
	}
}
