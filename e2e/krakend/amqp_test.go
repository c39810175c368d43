//go:build e2e

package krakend

// What the broker reads and writes: AMQP 0-9-1, https://www.rabbitmq.com/resources/specs/amqp0-9-1.pdf.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
)

func (b *Broker) serve(nc net.Conn) {
	defer nc.Close()
	r := bufio.NewReader(nc)
	hello := make([]byte, 8)
	if _, err := io.ReadFull(r, hello); err != nil || string(hello) != "AMQP\x00\x00\x09\x01" {
		return
	}
	b.mu.Lock()
	b.nextConn++
	c := &amqpConn{id: b.nextConn, b: b, w: nc}
	zero := &channel{conn: c}
	var p bytes.Buffer
	p.Write([]byte{0, 9, 0, 0, 0, 0})
	writeLong(&p, "PLAIN")
	writeLong(&p, "en_US")
	zero.method(10, 10, p.Bytes())
	b.mu.Unlock()
	channels := map[uint16]*channel{}
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, ch := range channels {
			b.closeChannel(ch)
		}
	}()
	var pub *Command // a message whose header and body are still to come
	var msg *message
	var size uint64
	for {
		kind, id, payload, err := readFrame(r)
		if err != nil {
			return
		}
		b.mu.Lock()
		ch := channels[id]
		if id == 0 {
			ch = zero
		}
		switch {
		case kind == 8:
			zero.frame(8, nil)
		case kind == 1 && len(payload) >= 4:
			d := &decoder{b: payload[4:]}
			class, method := binary.BigEndian.Uint16(payload), binary.BigEndian.Uint16(payload[2:])
			if class == 20 && method == 10 {
				ch = &channel{conn: c, id: id, unacked: map[uint64]delivery{}}
				channels[id] = ch
			}
			if ch == nil {
				b.mu.Unlock()
				return
			}
			if ch.failed && class != 10 && class != 20 {
				break
			}
			if class == 60 && method == 40 {
				d.u16()
				msg = &message{exchange: d.short(), key: d.short()}
				pub = &Command{Method: "basic.publish", Exchange: msg.exchange, RoutingKey: msg.key, Options: options(d.u8(), "mandatory", "immediate")}
			} else if !b.handle(ch, class, method, d) {
				b.mu.Unlock()
				return
			}
		case kind == 2 && pub != nil && len(payload) >= 14:
			size = binary.BigEndian.Uint64(payload[4:])
			msg.properties = bytes.Clone(payload[12:])
			pub.Properties, pub.Header = properties(msg.properties)
		case kind == 3 && pub != nil:
			msg.body = append(msg.body, payload...)
		}
		if pub != nil && kind != 1 && uint64(len(msg.body)) >= size {
			pub.Body = Body(msg.body)
			b.log = append(b.log, logged{c.id, *pub})
			switch x, ok := b.exchanges[msg.exchange]; {
			case !ok && msg.exchange != "":
				ch.fail(404, "NOT_FOUND - no such exchange", 60, 40)
			case x.internal:
				ch.fail(403, "ACCESS_REFUSED - the exchange is internal", 60, 40)
			}
			if routed := ch.failed || b.route(msg); !routed && slices.Contains(pub.Options, "mandatory") {
				var p bytes.Buffer
				binary.Write(&p, binary.BigEndian, uint16(312))
				writeShort(&p, "NO_ROUTE")
				writeShort(&p, msg.exchange)
				writeShort(&p, msg.key)
				ch.method(60, 50, p.Bytes())
				ch.content(msg)
			}
			if ch.confirm && !ch.failed {
				ch.pubTag++
				ch.method(60, 80, append(binary.BigEndian.AppendUint64(nil, ch.pubTag), 0))
			}
			pub = nil
		}
		b.mu.Unlock()
	}
}

// handle answers one method other than basic.publish; false ends the connection.
func (b *Broker) handle(ch *channel, class, method uint16, d *decoder) bool {
	note := func(c Command) { b.log = append(b.log, logged{ch.conn.id, c}) }
	switch [2]uint16{class, method} {
	case [2]uint16{10, 11}: // connection.start-ok
		ch.method(10, 30, []byte{7, 255, 0, 2, 0, 0, 0, 60}) // 2,047 channels, 128 KiB a frame, heartbeat 60 s
	case [2]uint16{10, 31}: // connection.tune-ok
	case [2]uint16{10, 40}:
		ch.method(10, 41, []byte{0})
	case [2]uint16{10, 50}:
		ch.method(10, 51, nil)
		return false
	case [2]uint16{20, 10}:
		ch.method(20, 11, []byte{0, 0, 0, 0})
	case [2]uint16{20, 40}:
		b.closeChannel(ch)
		ch.method(20, 41, nil)
	case [2]uint16{20, 41}: // channel.close-ok
	case [2]uint16{40, 10}:
		d.u16()
		c := Command{Method: "exchange.declare", Exchange: d.short()}
		kind := d.short()
		flags := d.u8()
		c.Options = append([]string{kind}, options(flags, "passive", "durable", "auto-delete", "internal", "no-wait")...)
		note(c)
		how := exchange{kind: kind, declared: fmt.Sprint(flags &^ 16), internal: flags&8 != 0}
		if was, ok := b.exchanges[c.Exchange]; ok && was != how {
			ch.fail(406, "PRECONDITION_FAILED - the exchange was declared otherwise", class, method)
			break
		}
		b.exchanges[c.Exchange] = how
		if flags&16 == 0 {
			ch.method(40, 11, nil)
		}
	case [2]uint16{50, 10}:
		d.u16()
		c := Command{Method: "queue.declare", Queue: d.short()}
		flags := d.u8()
		c.Options = options(flags, "passive", "durable", "exclusive", "auto-delete", "no-wait")
		note(c)
		how := fmt.Sprint(flags &^ 16)
		q := b.queues[c.Queue]
		if q == nil {
			q = &queue{name: c.Queue, declared: how}
			b.queues[c.Queue] = q
		}
		if q.declared != how {
			ch.fail(406, "PRECONDITION_FAILED - the queue was declared otherwise", class, method)
			break
		}
		if flags&16 == 0 {
			var p bytes.Buffer
			writeShort(&p, q.name)
			binary.Write(&p, binary.BigEndian, [2]uint32{uint32(len(q.messages)), uint32(len(q.consumers))})
			ch.method(50, 11, p.Bytes())
		}
	case [2]uint16{50, 20}:
		d.u16()
		c := Command{Method: "queue.bind", Queue: d.short(), Exchange: d.short(), RoutingKey: d.short()}
		flags := d.u8()
		note(c)
		if q := b.queues[c.Queue]; q != nil && !slices.Contains(q.bindings, [2]string{c.Exchange, c.RoutingKey}) {
			q.bindings = append(q.bindings, [2]string{c.Exchange, c.RoutingKey})
		}
		if flags&1 == 0 {
			ch.method(50, 21, nil)
		}
	case [2]uint16{60, 10}:
		d.u32()
		ch.prefetch = int(d.u16())
		note(Command{Method: "basic.qos", Prefetch: ch.prefetch, Options: options(d.u8(), "global")})
		ch.method(60, 11, nil)
	case [2]uint16{60, 20}:
		d.u16()
		name, tag, flags := d.short(), d.short(), d.u8()
		if tag == "" {
			tag = fmt.Sprintf("consumer-%d-%d", ch.conn.id, len(ch.unacked))
		}
		note(Command{Method: "basic.consume", Queue: name, Options: options(flags, "no-local", "no-ack", "exclusive", "no-wait")})
		if flags&8 == 0 {
			var p bytes.Buffer
			writeShort(&p, tag)
			ch.method(60, 21, p.Bytes())
		}
		if q := b.queues[name]; q != nil {
			q.consumers = append(q.consumers, &consumer{ch: ch, tag: tag, noAck: flags&2 != 0})
			b.deliver(q)
		}
	case [2]uint16{60, 30}:
		tag := d.short()
		b.dropConsumers(func(c *consumer) bool { return c.ch == ch && c.tag == tag })
		var p bytes.Buffer
		writeShort(&p, tag)
		ch.method(60, 31, p.Bytes())
	case [2]uint16{60, 80}, [2]uint16{60, 90}, [2]uint16{60, 120}:
		c := Command{Method: map[uint16]string{80: "basic.ack", 90: "basic.reject", 120: "basic.nack"}[method]}
		tag, flags := d.u64(), d.u8()
		requeue := false
		switch method {
		case 80:
			c.Options = options(flags, "multiple")
		case 90:
			c.Options, requeue = options(flags, "requeue"), flags&1 != 0
		case 120:
			c.Options, requeue = options(flags, "multiple", "requeue"), flags&2 != 0
		}
		at := len(b.log)
		note(c)
		b.log[at].Body = Body(b.settle(ch, tag, requeue).body)
	case [2]uint16{85, 10}:
		ch.confirm = true
		ch.method(85, 11, nil)
	default:
		note(Command{Method: fmt.Sprintf("method %d.%d, which this broker does not know", class, method)})
		return false
	}
	return d.err == nil
}

// Writing. A frame is kind(1) channel(2) size(4) payload 0xCE.

func (ch *channel) frame(kind byte, payload []byte) {
	f := binary.BigEndian.AppendUint16([]byte{kind}, ch.id)
	f = binary.BigEndian.AppendUint32(f, uint32(len(payload)))
	ch.conn.w.Write(append(append(f, payload...), 0xCE))
}

func (ch *channel) method(class, method uint16, args []byte) {
	ch.frame(1, append([]byte{byte(class >> 8), byte(class), byte(method >> 8), byte(method)}, args...))
}

// fail closes the channel because of a method that cannot be carried out.
func (ch *channel) fail(code uint16, text string, class, method uint16) {
	ch.failed = true
	ch.conn.b.closeChannel(ch)
	var p bytes.Buffer
	binary.Write(&p, binary.BigEndian, code)
	writeShort(&p, text)
	binary.Write(&p, binary.BigEndian, [2]uint16{class, method})
	ch.method(20, 40, p.Bytes())
}

func (ch *channel) content(m *message) {
	h := []byte{0, 60, 0, 0}
	h = binary.BigEndian.AppendUint64(h, uint64(len(m.body)))
	ch.frame(2, append(h, m.properties...))
	for body := m.body; len(body) > 0; {
		n := min(len(body), 100_000)
		ch.frame(3, body[:n])
		body = body[n:]
	}
}

func writeShort(w *bytes.Buffer, s string) {
	w.WriteByte(byte(len(s)))
	w.WriteString(s)
}

func writeLong(w *bytes.Buffer, s string) {
	binary.Write(w, binary.BigEndian, uint32(len(s)))
	w.WriteString(s)
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// Reading.

func readFrame(r io.Reader) (kind byte, channel uint16, payload []byte, err error) {
	head := make([]byte, 7)
	if _, err = io.ReadFull(r, head); err != nil {
		return
	}
	size := binary.BigEndian.Uint32(head[3:])
	if size > 1<<20 {
		return 0, 0, nil, errors.New("frame too large")
	}
	payload = make([]byte, size+1)
	if _, err = io.ReadFull(r, payload); err != nil {
		return
	}
	return head[0], binary.BigEndian.Uint16(head[1:]), payload[:size], nil
}

// options names the bits that are set, lowest first.
func options(flags uint8, names ...string) (out []string) {
	for i, n := range names {
		if flags&(1<<i) != 0 {
			out = append(out, n)
		}
	}
	return out
}

type decoder struct {
	b   []byte
	err error
}

func (d *decoder) next(n int) []byte {
	if n > len(d.b) {
		d.err = io.ErrUnexpectedEOF
		return make([]byte, min(n, 8))
	}
	x := d.b[:n]
	d.b = d.b[n:]
	return x
}

func (d *decoder) u8() uint8     { return d.next(1)[0] }
func (d *decoder) u16() uint16   { return binary.BigEndian.Uint16(d.next(2)) }
func (d *decoder) u32() uint32   { return binary.BigEndian.Uint32(d.next(4)) }
func (d *decoder) u64() uint64   { return binary.BigEndian.Uint64(d.next(8)) }
func (d *decoder) short() string { return string(d.next(int(d.u8()))) }
func (d *decoder) long() string  { return string(d.next(int(d.u32()))) }

// properties decodes what describes a message; its time stamp is left out.
func properties(raw []byte) (props, header Headers) {
	d := &decoder{b: raw}
	flags := d.u16()
	props, header = Headers{}, Headers{}
	has := func(i int) bool { return flags&(1<<i) != 0 && d.err == nil }
	text := func(i int, name string) {
		if has(i) {
			props[name] = []string{d.short()}
		}
	}
	text(15, "content-type")
	text(14, "content-encoding")
	if has(13) {
		t := &decoder{b: []byte(d.long())}
		for len(t.b) > 0 && t.err == nil {
			k := t.short()
			header[k] = t.value()
		}
	}
	if has(12) {
		props["delivery-mode"] = []string{fmt.Sprint(d.u8())}
	}
	if has(11) {
		props["priority"] = []string{fmt.Sprint(d.u8())}
	}
	text(10, "correlation-id")
	text(9, "reply-to")
	text(8, "expiration")
	text(7, "message-id")
	if has(6) {
		d.u64()
	}
	text(5, "type")
	text(4, "user-id")
	text(3, "app-id")
	return props, header
}

// value decodes one value of a table, as text; a list has several.
func (d *decoder) value() []string {
	switch k := d.u8(); k {
	case 'S', 'x':
		return []string{d.long()}
	case 's':
		return []string{d.short()}
	case 'A':
		var out []string
		for l := (&decoder{b: []byte(d.long())}); len(l.b) > 0 && l.err == nil; {
			out = append(out, l.value()...)
		}
		return out
	case 't', 'b', 'B':
		return []string{fmt.Sprint(d.u8())}
	case 'I', 'i':
		return []string{fmt.Sprint(int32(d.u32()))}
	case 'l', 'L', 'T':
		return []string{fmt.Sprint(int64(d.u64()))}
	case 'V':
		return nil
	default:
		d.err = fmt.Errorf("a value of kind %q", k)
		return nil
	}
}
