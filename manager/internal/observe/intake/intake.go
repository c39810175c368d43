// Package intake decides who has sent an export and when, before any store sees it.
//
// Package otlp names a sender without an instance ID after its address, which can be that of a Collector.
// Intake gives each such process one name, by whatever way its exports come (names.go), and tells apart those that
// state the same ID (instances.go). It also moves the times of gateways whose clocks are wrong (clocks.go).
//
// Each manager of a group does this by itself, also for what its peers have received. So its counts never
// depend on the state of a peer, and the log between managers has the exports as they came.
package intake

import (
	"context"
	"hash/maphash"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	attrService  = identity.AttrName
	attrInstance = identity.AttrInstance
)

// Options configure an Intake. Only Damaged may be nil.
type Options struct {
	// Path is the file that keeps the names across restarts.
	Path string
	// Addresses gets the address of each export.
	Addresses *addresses.Book
	// Identify and IdentifySpans decide the role and the group of a sender, and qualify its service.
	Identify      func(binnacle.Origin, *wire.Resource) (dialect.Role, binnacle.Group)
	IdentifySpans func(binnacle.Origin, *wire.ResourceSpans) (dialect.Role, binnacle.Group)
	// DropAlias gets an instance ID that only the spans of a gateway have, with their service.
	DropAlias func(binnacle.NodeID, string)
	// Idle gets the requests that have resources but no points, instead of the next sink.
	Idle func(context.Context, binnacle.Origin, *wire.Metrics)
	// AddGap notes a time whose counts are wrong, because a clock had not been corrected yet.
	AddGap  func(tally.Gap) error
	Damaged damage.Reporter
	Log     *slog.Logger
}

// Intake is safe for concurrent use.
type Intake struct {
	o         Options
	names     *names
	instances *instances
	clocks    clocks
}

// Open reads the names. It reports a damaged file, and goes on without it.
func Open(o Options) (*Intake, error) {
	in := &Intake{o: o, names: newNames(o.Addresses), instances: newInstances(), clocks: clocks{of: map[clockKey]*senderClock{}}}
	return in, in.load()
}

// saveInterval is the longest that a new name is only in memory. Telemetry is on disk as soon.
const saveInterval = time.Second

// Run saves the names, and forgets silent senders, until ctx ends.
func (in *Intake) Run(ctx context.Context) error {
	var failing bool
	var swept time.Time
	for sleep.ToTick(ctx, saveInterval) == nil {
		if time.Since(swept) >= time.Minute {
			swept = time.Now()
			in.names.forgetSilent(swept)
			in.instances.forgetSilent(swept)
			in.clocks.forgetSilent(swept)
		}
		err := in.save(false)
		if err != nil && !failing {
			in.o.Log.Warn("could not save the names of senders; will retry", "err", err)
		}
		failing = err != nil
	}
	return nil
}

// Close saves the names. Writes must have ended.
func (in *Intake) Close() error { return in.save(true) }

// Sink returns a sink that passes each batch to next with its final names, roles and times. The batch is as it
// came when the call returns, because it may be logged or written again.
func (in *Intake) Sink(next otlp.Sink) otlp.Sink {
	return otlp.SinkFuncs{
		Metrics: func(ctx context.Context, o binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
			arrived := otlp.ArrivalOf(ctx)
			var renamed renames
			defer renamed.undo()
			for i := range md.Resources {
				res := &md.Resources[i]
				in.nameMetrics(o, res, arrived, &renamed)
				role, group := in.o.Identify(o, res)
				res.Role = string(role)
				res.Group = group
				in.o.Addresses.NoteMetrics(meaning.AddressKey(o, res.Names()), o.Peer)
				in.correctClock(o, res, arrived)
			}
			defer restoreTimes(md)
			o.ClockOffset = 0
			o.StatesClockOffset = false
			if md.Points() == 0 {
				in.o.Idle(ctx, o, md)
				return otlp.Result{}, nil
			}
			return next.WriteMetrics(ctx, o, md)
		},
		Traces: func(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
			var renamed renames
			defer renamed.undo()
			for i := range td.Resources {
				res := &td.Resources[i]
				in.nameSpans(o, res, &renamed)
				in.o.Addresses.NoteSpans(meaning.AddressKey(o, res.Names()), o.Peer)
			}
			return next.WriteTraces(ctx, o, td)
		},
	}
}

// nameMetrics decides the instance of a resource. A stated ID stays its label if it can, so that its series go on.
func (in *Intake) nameMetrics(o binnacle.Origin, res *wire.Resource, arrived time.Time, renamed *renames) {
	res.Qualified = wire.Names{}
	if given, ok := nameOfAddress(o, res.Attrs); ok {
		renamed.add(&res.Attrs, given, in.names.ofMetrics(res, given, o.Peer, arrived))
		return
	}
	if o.Managed || !o.Peer.IsValid() {
		return
	}
	stated := meaning.ViewInstance(res.Attrs)
	name, isLabel := in.instances.ofMetrics(stated, arrived)
	if isLabel {
		renamed.add(&res.Attrs, res.Names().Instance, name)
	}
	if name != stated.ID {
		res.Qualified.Instance = name
	}
}

// nameSpans decides the instance and the service of a resource. The spans of a gateway are stored with its name,
// by which requests are searched.
func (in *Intake) nameSpans(o binnacle.Origin, res *wire.ResourceSpans, renamed *renames) {
	res.Qualified = wire.Names{}
	if o.Managed {
		return
	}
	if given, ok := nameOfAddress(o, res.Attrs); ok {
		renamed.add(&res.Attrs, given, in.names.ofResource(res.Attrs, given, o.Peer))
		in.o.IdentifySpans(o, res)
		return
	}
	id := res.Names().Instance
	stated := meaning.InstanceOf(res.Attrs)
	if name := in.instances.ofSpans(stated); name != stated.ID {
		res.Qualified.Instance = name
	}
	role, _ := in.o.IdentifySpans(o, res)
	if name := in.countedName(o, res); name != "" {
		in.o.DropAlias(binnacle.NodeID(stated.ID), meaning.Copy(res.Names().Service))
		res.Qualified.Instance = name
		in.o.IdentifySpans(o, res)
	}
	if role == dialect.Gateway {
		renamed.add(&res.Attrs, id, res.Names().Instance)
	}
}

// nameOfAddress returns the instance ID of a resource if the receiver has derived it from the address.
func nameOfAddress(o binnacle.Origin, attrs wire.Attrs) (string, bool) {
	id, _ := attrs.Get(attrInstance)
	if o.Managed || !o.Peer.IsValid() || !strings.Contains(id.View(), "@") {
		return "", false
	}
	name := otlp.NameByAddress(attrs, o.Peer)
	return name, id.View() == name
}

// renames has the resources of a batch whose instance IDs were changed.
type renames []rename

type rename struct {
	attrs *wire.Attrs
	was   string
}

func (all *renames) add(attrs *wire.Attrs, was, name string) {
	if name != was {
		attrs.Put(attrInstance, name)
		*all = append(*all, rename{attrs, was})
	}
}

func (all *renames) undo() {
	for _, r := range *all {
		r.attrs.Put(attrInstance, r.was)
	}
}

// correctClock moves the times of a gateway's resource. Other services keep theirs, because their samples
// can rightly be old.
func (in *Intake) correctClock(o binnacle.Origin, res *wire.Resource, arrived time.Time) {
	i := slices.IndexFunc(res.Metrics, func(m wire.Metric) bool { return len(m.Points) > 0 && m.Points[0].Time != 0 })
	if i < 0 || (!o.Managed && !o.Peer.IsValid()) {
		return
	}
	key := clockKey{node: o.Node}
	isGateway := dialect.Role(res.Role) != dialect.Service
	if !o.Managed {
		names := res.Names()
		key.service = maphash.String(serviceSeed, names.Service)
		key.node = meaning.SenderOf(o, names)
	}
	sent := time.Unix(0, int64(res.Metrics[i].Points[0].Time))
	shift, wrong := in.clocks.shiftOf(key, isGateway, o, sent, arrived)
	for _, p := range wrong {
		if err := in.o.AddGap(tally.Gap{Since: p.since, Until: p.until, Cause: string(api.GapClock), Group: res.Group, Node: key.node}); err != nil {
			in.o.Log.Warn("could not note the time in which a clock was wrong", "sender", key.node, "err", err)
		}
	}
	if shift != 0 {
		res.MoveTimes(shift)
	}
}

func restoreTimes(md *wire.Metrics) {
	for i := range md.Resources {
		if res := &md.Resources[i]; res.Shift != 0 {
			res.MoveTimes(-res.Shift)
		}
	}
}
