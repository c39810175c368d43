// Package amqp is the module of the AMQP blocks, which make a backend of a queue, or forward its
// messages by an async agent. Connections last over swaps while their blocks stay the same.
package amqp

import (
	"cmp"
	"context"
	"net/url"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/broker"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "backend/amqp/consumer", Library: "github.com/devopsfaith/krakend-amqp/consume", Levels: module.AtBackend, Shape: broker.ConsumerConfig{},
		Note:    "the connection survives swaps. After `max_retries` failed reconnects in a row (0 is no limit), the next request starts another round. Unlike in KrakenD, `prefetch_count` defaults to 256, and with `auto_ack` the broker keeps a message until its processing begins",
		Preview: module.ReachesOut, Service: brokerName,
	}, {
		Name: "backend/amqp/producer", Library: "github.com/devopsfaith/krakend-amqp/produce", Levels: module.AtBackend, Shape: broker.ProducerConfig{},
		Unread:  []module.Unread{module.Ignore("it concerns only consumers", "no_local")},
		Note:    "connects and retries like `backend/amqp/consumer`. Unlike in KrakenD, it [waits for confirmation](outside-services.md#publishing-messages), and `durable` makes messages persistent",
		Preview: module.ReachesOut, Service: brokerName,
	}, {
		Name: "async/amqp", Library: "github.com/devopsfaith/krakend-amqp/agent", Levels: module.AtAgent, Shape: broker.AgentConfig{},
		Note:    "after `connection.max_retries` failed reconnects in a row (0 is no limit), the agent stops until the next revision or restart. At a swap or a stop it finishes the messages that it has begun. It consumes like `backend/amqp/consumer`. Unlike in KrakenD, the status of a `no-op` backend counts, and a failed message is [requeued after a pause](outside-services.md#consuming-messages)",
		Preview: module.ReachesOut,
	}},
	Steps: []module.Step{
		{Phase: module.Call, Call: consume},
		{Phase: module.Call, Call: produce},
	},
	Agent: agent,
}

// running starts r within the permissions of the node, and returns it with a function that stops it.
func running[T interface {
	Restrict(*node.Access)
	Run(context.Context)
}](env *module.Env, r T) (T, func()) {
	files, _ := env.Node()
	r.Restrict(files)
	ctx, cancel := context.WithCancel(context.Background())
	go r.Run(ctx)
	return r, cancel
}

// hostKey identifies a broker's address. A connection reads its certificates again when
// it reconnects, so it is shared only under the same permissions.
func hostKey(env *module.Env, host string) string {
	files, _ := env.Node()
	if files == nil || cmp.Or(broker.Files(host)...) == "" {
		return host
	}
	return module.Identity(host, files.Allow.Files)
}

// brokerOK reads the block of a backend into conf, and reports whether it can be built.
func brokerOK(env *module.Env, remote *config.Backend, path string, block, conf any, q *broker.Queue) bool {
	return module.Decode(block, conf) == nil && len(remote.Host) > 0 && // noted before
		queueOK(env, path, q) && brokerHostOK(env, env.Path(remote)+"/host", remote.Host[0])
}

func queueOK(env *module.Env, path string, q *broker.Queue) bool {
	if q.Exchange == "" {
		env.Fault(path, "exchange is missing")
	}
	return q.Exchange != ""
}

func brokerHostOK(env *module.Env, path, host string) bool {
	if env.Unresolved(host) {
		return true
	}
	if err := broker.CheckHost(host); err != nil {
		env.Fault(path, "the broker's address is invalid: %v", err)
		return false
	}
	ok := true
	for _, file := range broker.Files(host) {
		ok = env.MayName(path, file) && ok
	}
	return ok
}

// addAgent adds an agent whose connection lasts over swaps while its queue stays the same.
func addAgent(env *module.Env, c broker.AgentConfig, a *config.AsyncAgent, p proxy.Proxy) {
	log := env.Log.With("agent", a.Name)
	files, _ := env.Node()
	s, release, ok := module.Claim(env, func() (*broker.Subscription, func()) {
		s := broker.NewSubscription(c, a, log)
		s.Restrict(files)
		return s, s.Close
	}, a.Name, hostKey(env, c.Host), c, a.Connection, a.Consumer.Topic, a.Consumer.Workers)
	if ok {
		env.AddAgent(a.Name, s.Agent(a, p, release, log))
	}
}

// agent builds an async agent that consumes a queue.
func agent(env *module.Env, a *config.AsyncAgent, e *config.EndpointConfig, newProxy func() proxy.Proxy) {
	const name = "async/amqp"
	var c broker.AgentConfig
	switch block, path, ok := env.Block(e, name); {
	case !ok:
		env.Fault(env.Path(e), "the agent has no extra_config %q, so it would consume nothing", krakendfile.Known(name))
	case len(e.Backend) == 0:
		env.Fault(env.Path(e), "the agent has no backend to send messages to")
	case module.Decode(block, &c) == nil && queueOK(env, path, &c.Queue) && brokerHostOK(env, path+"/host", c.Host):
		if p := newProxy(); p != nil {
			addAgent(env, c, a, p)
		}
	}
}

func brokerName(hosts []string) string {
	if len(hosts) > 0 {
		if u, err := url.Parse(hosts[0]); err == nil {
			return cmp.Or(u.Host, u.Scheme)
		}
	}
	return ""
}

func consume(env *module.Env, remote *config.Backend) proxy.Proxy {
	block, path, _ := env.Block(remote, "backend/amqp/consumer")
	var c broker.ConsumerConfig
	if block == nil {
		return nil
	} else if !brokerOK(env, remote, path, block, &c, &c.Queue) {
		return proxy.NoopProxy
	}
	consumer, release, ok := module.Claim(env, func() (*broker.Consumer, func()) {
		return running(env, broker.NewConsumer(remote.Host[0], c, env.Log))
	}, identity(env, remote), block)
	if !ok {
		return proxy.NoopProxy
	}
	env.OnHandover(remote.Timeout, release)
	return consumer.Proxy(remote.Decoder, proxy.NewEntityFormatter(remote))
}

func produce(env *module.Env, remote *config.Backend) proxy.Proxy {
	block, path, _ := env.Block(remote, "backend/amqp/producer")
	var c broker.ProducerConfig
	if block == nil {
		return nil
	} else if !brokerOK(env, remote, path, block, &c, &c.Queue) {
		return proxy.NoopProxy
	}
	producer, _, ok := module.Claim(env, func() (*broker.Producer, func()) {
		return running(env, broker.NewProducer(remote.Host[0], c, env.Log))
	}, identity(env, remote), block)
	if !ok {
		return proxy.NoopProxy
	}
	return producer.Publish
}

func identity(env *module.Env, remote *config.Backend) []string {
	return []string{remote.ParentEndpointMethod, remote.ParentEndpoint, remote.URLPattern, hostKey(env, remote.Host[0])}
}
