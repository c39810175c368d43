//go:build e2e

package krakend

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"sort"
	"strings"
	"sync"
)

// A Broker speaks as much AMQP 0-9-1 as a gateway needs: topic exchanges, queues, consumers, acknowledgements,
// publisher confirms. It keeps everything in memory and remembers what it was asked.
type Broker struct {
	mu        sync.Mutex
	addr      string
	log       []logged
	exchanges map[string]exchange
	queues    map[string]*queue
	nextConn  int
}

// A Command is one thing that a broker was asked. Names of consumers and time stamps are left out.
type Command struct {
	Method     string   `json:"method"`
	Exchange   string   `json:"exchange,omitempty"`
	Queue      string   `json:"queue,omitempty"`
	RoutingKey string   `json:"routing_key,omitempty"`
	Options    []string `json:"options,omitempty"`    // durable, auto-delete, exclusive, no-wait, no-ack, mandatory, requeue …
	Prefetch   int      `json:"prefetch,omitempty"`   // basic.qos
	Properties Headers  `json:"properties,omitempty"` // of a message
	Header     Headers  `json:"header,omitempty"`     // of a message
	Body       Body     `json:"body,omitempty"`       // of the message that is published, acknowledged or given back
}

// logged is a command with the connection it came by.
type logged struct {
	conn int
	Command
}

type exchange struct {
	kind, declared string
	internal       bool
}

type queue struct {
	name      string
	declared  string // how
	messages  []*message
	bindings  [][2]string // exchange, routing key
	consumers []*consumer
	next      int // whose turn it is
}

type message struct {
	exchange, key string
	properties    []byte // flags and list, as they came
	body          []byte
	redelivered   bool
}

type consumer struct {
	ch      *channel
	tag     string
	noAck   bool
	pending int
}

type channel struct {
	conn     *amqpConn
	id       uint16
	prefetch int
	confirm  bool
	failed   bool // closed by the broker; the client has still to agree
	nextTag  uint64
	pubTag   uint64
	unacked  map[uint64]delivery
}

type delivery struct {
	m *message
	q *queue
	c *consumer
}

type amqpConn struct {
	id int
	b  *Broker
	w  net.Conn // written with the broker's lock held
}

// NewBroker listens on a free port of the loopback interface.
func NewBroker() (*Broker, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &Broker{addr: l.Addr().String(), exchanges: map[string]exchange{}, queues: map[string]*queue{}}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go b.serve(c)
		}
	}()
	return b, nil
}

// reset forgets exchanges, queues and messages, for the next gateway.
func (b *Broker) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log, b.exchanges, b.queues = nil, map[string]exchange{}, map[string]*queue{}
}

// forget drops the commands.
func (b *Broker) forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log = nil
}

// commands returns what was asked since the last call of forget: connection by connection, equal ones once, since a gateway
// may try the same thing several times.
func (b *Broker) commands() []Command {
	b.mu.Lock()
	defer b.mu.Unlock()
	conns := map[int][]Command{}
	for _, l := range b.log {
		conns[l.conn] = append(conns[l.conn], l.Command)
	}
	byText := map[string][]Command{}
	for _, l := range conns {
		text, _ := marshal(l)
		byText[string(text)] = l
	}
	texts := make([]string, 0, len(byText))
	for t := range byText {
		texts = append(texts, t)
	}
	sort.Strings(texts)
	var out []Command
	for _, t := range texts {
		out = append(out, byText[t]...)
	}
	return out
}

// asked counts the commands since the last call of forget.
func (b *Broker) asked() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.log)
}

// publish puts a message of a case into the broker.
func (b *Broker) publish(exchange, key, contentType, body string) {
	var p bytes.Buffer
	if contentType == "" {
		p.Write([]byte{0, 0})
	} else {
		binary.Write(&p, binary.BigEndian, uint16(1<<15))
		writeShort(&p, contentType)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.route(&message{exchange: exchange, key: key, properties: p.Bytes(), body: []byte(body)})
}

func (b *Broker) route(m *message) (routed bool) {
	names := make([]string, 0, len(b.queues))
	for n := range b.queues {
		names = append(names, n)
	}
	sort.Strings(names)
	for _, n := range names {
		q := b.queues[n]
		if m.exchange == "" && m.key == n || slices.ContainsFunc(q.bindings, func(x [2]string) bool {
			return x[0] == m.exchange && m.exchange != "" && topicMatches(strings.Split(x[1], "."), strings.Split(m.key, "."))
		}) {
			c := *m
			q.messages = append(q.messages, &c)
			b.deliver(q)
			routed = true
		}
	}
	return routed
}

// topicMatches says whether a binding takes a routing key: * is one word, # any number.
func topicMatches(binding, key []string) bool {
	switch {
	case len(binding) == 0:
		return len(key) == 0
	case binding[0] == "#":
		return topicMatches(binding[1:], key) || len(key) > 0 && topicMatches(binding, key[1:])
	case len(key) == 0:
		return false
	}
	return (binding[0] == "*" || binding[0] == key[0]) && topicMatches(binding[1:], key[1:])
}

func (b *Broker) deliver(q *queue) {
	for len(q.messages) > 0 {
		var c *consumer
		for range q.consumers {
			x := q.consumers[q.next%len(q.consumers)]
			q.next++
			if x.noAck || x.ch.prefetch == 0 || x.pending < x.ch.prefetch {
				c = x
				break
			}
		}
		if c == nil {
			return
		}
		m := q.messages[0]
		q.messages = q.messages[1:]
		c.ch.nextTag++
		if !c.noAck {
			c.pending++
			c.ch.unacked[c.ch.nextTag] = delivery{m, q, c}
		}
		var p bytes.Buffer
		writeShort(&p, c.tag)
		binary.Write(&p, binary.BigEndian, c.ch.nextTag)
		p.WriteByte(bit(m.redelivered))
		writeShort(&p, m.exchange)
		writeShort(&p, m.key)
		c.ch.method(60, 60, p.Bytes())
		c.ch.content(m)
	}
}

// settle ends a delivery, and puts the message back if it is to come again.
func (b *Broker) settle(ch *channel, tag uint64, requeue bool) (m *message) {
	d, ok := ch.unacked[tag]
	if !ok {
		return &message{body: []byte("unknown delivery")}
	}
	delete(ch.unacked, tag)
	d.c.pending--
	if requeue {
		d.m.redelivered = true
		d.q.messages = append([]*message{d.m}, d.q.messages...)
	}
	b.deliver(d.q)
	return d.m
}

func (b *Broker) dropConsumers(drop func(*consumer) bool) {
	for _, q := range b.queues {
		q.consumers = slices.DeleteFunc(q.consumers, drop)
	}
}

func (b *Broker) closeChannel(ch *channel) {
	b.dropConsumers(func(c *consumer) bool { return c.ch == ch })
	tags := make([]uint64, 0, len(ch.unacked))
	for t := range ch.unacked {
		tags = append(tags, t)
	}
	slices.Sort(tags)
	slices.Reverse(tags) // so that the oldest message comes first again
	for _, t := range tags {
		b.settle(ch, t, true)
	}
}
