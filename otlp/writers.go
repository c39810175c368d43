package otlp

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Two processes that send under one identity write the same series by turns, and one
// of them is not counted. They give themselves away by the start times of their
// counters: a process that was started again begins later than before, and stays with
// it. Here the earlier start comes back, with points made after the later one.
//
// Nodes are left out: their processes are told apart by binnacle.process.
//
// Source: OTLP metrics data model, "Single-Writer".

const (
	// turnsOfTwo is how often the earlier start comes back before it is told. A
	// process that ends as its successor begins may send once or twice more.
	turnsOfTwo = 3
	// turnsWithin is how long after the last one it counts from the beginning again.
	turnsWithin = 10 * time.Minute
	// tellTwoEvery is how often it is told of one identity.
	tellTwoEvery = time.Hour
	// maxWriters bounds the identities that are remembered, and maxProbes the
	// counters looked at of each request.
	maxWriters = 10_000
	maxProbes  = 4
)

// writers remembers who writes under which identity.
type writers struct {
	seed maphash.Seed
	mu   sync.Mutex // guards what follows
	by   map[string]*writer
}

// writer is one identity.
type writer struct {
	starts map[uint64]uint64 // of a counter, by its hash: the latest start
	turns  int
	turned time.Time // the last of them
	told   time.Time
	peer   netip.Addr // of the last request
}

func newWriters() *writers { return &writers{seed: maphash.MakeSeed(), by: map[string]*writer{}} }

// look notes who sent a resource. It returns what to tell an operator, which is
// seldom anything.
func (w *writers) look(res *wire.Resource, peer netip.Addr, now time.Time) (conflict string) {
	attrs := attributes{&res.Attrs}
	service, _ := attrs.get(attrServiceName)
	instance, _ := attrs.get(attrServiceInstance)
	w.mu.Lock()
	defer w.mu.Unlock()
	one := w.by[service+"\x00"+instance]
	if one == nil {
		if len(w.by) >= maxWriters {
			clear(w.by)
		}
		one = &writer{starts: map[uint64]uint64{}, peer: peer}
		w.by[service+"\x00"+instance] = one
	}
	before := one.peer
	one.peer = peer
	if !one.turn(res, w.seed) {
		return ""
	}
	if now.Sub(one.turned) > turnsWithin {
		one.turns = 0
	}
	one.turned = now
	if one.turns++; one.turns < turnsOfTwo || now.Sub(one.told) < tellTwoEvery {
		return ""
	}
	one.turns, one.told = 0, now
	from := "both from " + peer.String()
	if before != peer {
		from = fmt.Sprintf("from %s and from %s", before, peer)
	}
	return fmt.Sprintf("two processes send as service.name %q, service.instance.id %q, %s, and only one of them is counted: "+
		"give each a service.instance.id of its own, as by OTEL_RESOURCE_ATTRIBUTES=service.instance.id=NAME", service, instance, from)
}

// turn reports whether an earlier start came back.
func (w *writer) turn(res *wire.Resource, seed maphash.Seed) (back bool) {
	probes := 0
	for i := range res.Metrics {
		m := &res.Metrics[i]
		if m.Temporality != wire.Cumulative {
			continue
		}
		for j := range m.Points {
			p := &m.Points[j]
			if p.Start == 0 {
				continue
			}
			if probes++; probes > maxProbes {
				return back
			}
			var h maphash.Hash
			h.SetSeed(seed)
			_, _ = h.WriteString(m.Scope + "\x00" + m.Name + "\x00")
			_, _ = h.Write(p.Key)
			latest, known := w.starts[h.Sum64()]
			switch {
			case !known && len(w.starts) >= 4*maxProbes:
			case p.Start >= latest:
				w.starts[h.Sum64()] = p.Start
			case p.Time > latest:
				back = true
			}
		}
	}
	return back
}

// Events takes what an operator should know. The manager's event log is one.
type Events interface {
	Append(context.Context, api.Event) (api.Event, error)
}

// tellConflicts tells of identities with two writers.
func (r *Receiver) tellConflicts(ctx context.Context, conflicts []string) {
	for _, c := range conflicts {
		r.log.Warn("two senders have one identity", "conflict", c)
		if r.o.Events == nil {
			continue
		}
		if _, err := r.o.Events.Append(ctx, api.Event{Kind: events.OTLPIdentityConflict, Actor: "manager", Message: c}); err != nil {
			r.log.Error("record an event", "kind", events.OTLPIdentityConflict, "err", err)
		}
	}
}
