package otlp

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file detects two processes that send under one identity. They overwrite each
// other's series, so one is not counted. The start times of their counters reveal
// them: after a restart the start only moves forward, but with two processes the
// earlier start keeps returning.
//
// Nodes are left out: their processes are told apart by binnacle.process.
//
// Source: OTLP metrics data model, "Single-Writer".

const (
	// conflictFlips is how often the earlier start must return to count as a conflict.
	// An exiting process may overlap its successor once or twice.
	conflictFlips = 3
	// flipWindow is the quiet time after which that count is reset.
	flipWindow = 10 * time.Minute
	// conflictEventInterval is the shortest time between two events for one identity.
	conflictEventInterval = time.Hour
	// maxWriters limits the tracked identities, and maxProbes the counters examined per
	// request.
	maxWriters = 10_000
	maxProbes  = 4
)

// writers tracks the senders behind each identity.
type writers struct {
	seed maphash.Seed
	mu   sync.Mutex // guards what follows
	by   map[identity.Instance]*writer
}

// writer is one identity.
type writer struct {
	starts   map[uint64]uint64 // the latest start of each counter, by its hash
	flips    int
	turned   time.Time // the last of them
	reported time.Time
	peer     netip.Addr // of the last request
}

func newWriters() *writers {
	return &writers{seed: maphash.MakeSeed(), by: map[identity.Instance]*writer{}}
}

// observe records who sent a resource, and returns a message if it reveals a conflict.
func (w *writers) observe(res *wire.Resource, peer netip.Addr, now time.Time) (conflict string) {
	of := meaning.InstanceOf(res.Attrs)
	w.mu.Lock()
	defer w.mu.Unlock()
	one := w.by[of]
	if one == nil {
		if len(w.by) >= maxWriters {
			clear(w.by)
		}
		one = &writer{starts: map[uint64]uint64{}, peer: peer}
		w.by[of] = one
	}
	before := one.peer
	one.peer = peer
	if !one.startWentBack(res, w.seed) {
		return ""
	}
	if now.Sub(one.turned) > flipWindow {
		one.flips = 0
	}
	one.turned = now
	if one.flips++; one.flips < conflictFlips || now.Sub(one.reported) < conflictEventInterval {
		return ""
	}
	one.flips, one.reported = 0, now
	from := "both from " + peer.String()
	if before != peer {
		from = fmt.Sprintf("from %s and from %s", before, peer)
	}
	return fmt.Sprintf("two processes send as service.name %q, service.instance.id %q, %s, and overwrite each other's series: give each a unique "+
		"service.instance.id, for example with OTEL_RESOURCE_ATTRIBUTES=service.instance.id=NAME (KrakenD takes that from version 2.12)", of.Name, of.ID, from)
}

// startWentBack reports whether a counter's start time has gone back.
func (w *writer) startWentBack(res *wire.Resource, seed maphash.Seed) (back bool) {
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
			_, _ = h.WriteString(m.Scope + "\x00" + m.ScopeVersion + "\x00" + m.Name + "\x00")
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

// Events records events for operators. The manager's event log implements it.
type Events interface {
	Append(context.Context, api.Event) (api.Event, error)
}

// recordConflicts records an event for each identity with two senders.
func (r *Receiver) recordConflicts(ctx context.Context, conflicts []string) {
	for _, c := range conflicts {
		r.log.Warn("two senders have the same identity", "conflict", c)
		eventsink.Sink{Events: r.o.Events, Log: r.log}.Record(ctx, api.Event{Kind: events.OTLPIdentityConflict, Actor: "manager", Message: c})
	}
}
