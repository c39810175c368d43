package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Options configures a Receiver. Zero numbers take the defaults named here.
type Options struct {
	// Sink receives the data; use Fan for several. Required.
	Sink Sink
	// Logs receives log records, under the rules of a Sink. If it is nil, logs are refused.
	Logs func(*wire.Logs) error
	// Backlog lets requests wait, for a second at most, while the Sink is behind. It may be nil.
	Backlog Backlog
	// IsNode reports whether an ID belongs to an enrolled node. Unmanaged senders that
	// claim one are refused. It may be nil.
	IsNode func(binnacle.NodeID) bool

	// NodeOf returns the node that supervises the process with this
	// service.instance.id at peer. A supervised program may send here directly
	// instead of through its agent. It may be nil.
	NodeOf func(process string, peer netip.Addr) (binnacle.Origin, bool)

	// AdmitExposed decides about a request whose Origin.IsExposed is set, by the names of its services. Its error is
	// the refusal, as that of an Identify is. It is required if any origin is exposed.
	AdmitExposed func(peer netip.Addr, services []string) error

	// MaxBytes limits a request, both before and after inflating. Default 16 MiB.
	// Raising it lets one request take more memory: decoded data take about seven
	// times their size.
	MaxBytes int64
	// MaxElements bounds the resources, scopes, metrics, data points, spans,
	// events and links of one request, all together. Default 100,000. A request
	// keeps half as many exemplars, and further ones are dropped.
	MaxElements int
	// MaxAttributes bounds the attributes of one span, point or resource. Further
	// ones are left out, and a point that has more is refused. Default 128.
	MaxAttributes int
	// MaxEvents bounds the events and links of one span; further ones are left
	// out. Default 1,000.
	MaxEvents int
	// MaxDepth bounds the nesting of array and map values; deeper ones are left
	// out. Default 12.
	MaxDepth int
	// Budget is the memory for requests in progress, which the receiver may share with queries. A request
	// that does not get its share in time is refused as retryable. Default: 256 MiB of its own.
	Budget *membudget.Budget
	// SoftMemory is the size of the Go heap, in bytes, above which requests
	// are refused as retryable before their body is read. 0 means four fifths
	// of the memory limit of the Go runtime (GOMEMLIMIT), and no check where
	// there is none; negative turns the check off.
	SoftMemory int64
	// MaxInFlight limits the requests in progress, over HTTP and over gRPC each. Eight times as many
	// may wait over HTTP, for five seconds. Default 512.
	MaxInFlight int
	// Gather is how long a small HTTP export of metrics may wait to be processed
	// with others, which saves CPU. 0 turns this off.
	Gather time.Duration

	// Sync is called before a request of metrics is acknowledged. It returns when the Sink's earlier writes
	// are durable, and may be nil.
	Sync func() error

	// Refused is told of each refusal. It must not block, and may be nil.
	Refused func(Refused)
	// Events records that two senders share an identity. It may be nil.
	Events  Events
	Log     *slog.Logger
	Metrics *metrics.Set
}

func (o Options) withDefaults() Options {
	def := func(p *int, v int) {
		if *p <= 0 {
			*p = v
		}
	}
	if o.MaxBytes <= 0 {
		o.MaxBytes = 16 << 20
	}
	def(&o.MaxElements, 100_000)
	def(&o.MaxAttributes, 128)
	def(&o.MaxEvents, 1000)
	def(&o.MaxDepth, 12)
	def(&o.MaxInFlight, 512)
	if o.Budget == nil {
		o.Budget = membudget.New(256 << 20)
	}
	if o.IsNode == nil {
		o.IsNode = func(binnacle.NodeID) bool { return false }
	}
	if o.Refused == nil {
		o.Refused = func(Refused) {}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	return o
}

// Receiver takes OTLP from any number of listeners. Its methods are safe for
// concurrent use.
type Receiver struct {
	o         Options
	log       *slog.Logger
	lim       limits
	admission *admission
	overload  overload
	meters    *meters
	gather    *gatherer
	// writers tracks the identities of unmanaged senders of metrics.
	writers *writers
	bodies  bodyPool
	// reading counts the requests whose bodies are being read.
	reading atomic.Int64
	// parkedRequests wait for the backlog, and hold parkedBytes of the budget.
	parkedRequests, parkedBytes atomic.Int64
}

// decodedTimes is how many times its size a request may take while it is decoded, also under a smaller budget.
const decodedTimes = 7

// New makes a Receiver. It panics where Options.Sink is nil.
func New(o Options) *Receiver {
	if o.Sink == nil {
		panic("BUG: otlp.New without a Sink")
	}
	o = o.withDefaults()
	r := &Receiver{
		o:   o,
		log: o.Log.With("component", "otlp"),
		lim: limits{
			elements:   o.MaxElements,
			attributes: o.MaxAttributes,
			events:     o.MaxEvents,
			depth:      o.MaxDepth,
			cost:       max(o.Budget.Most(membudget.Spans), decodedTimes*o.MaxBytes),
		},
		meters:  newMeters(o.Metrics),
		writers: newWriters(),
		bodies:  bodyPool{total: bodyTime, stall: stallTime},
	}
	r.admission = newAdmission(o.MaxInFlight, o.SoftMemory, &r.meters.busy, o.Budget)
	r.gather = newGatherer(o.Gather, o.Budget.IsHalfFull)
	r.meters.registerGauges(r)
	return r
}

// receive decodes, attributes and stores the inflated body of one request. sh
// already holds the body's size, and the caller releases it after responding.
func (r *Receiver) receive(ctx context.Context, sig signal, o binnacle.Origin, body []byte, json bool, b batch, sh *share) (Result, error) {
	r.meters.bytes(sig, len(body))
	sheds := sig == tracesSignal && r.IsOverloaded()
	if sheds && !o.SharesQueue {
		return Result{}, r.deferSpans()
	}
	if err := sh.grow(ctx, sh.stored(body)); err != nil {
		return Result{}, err
	}
	if err := r.decode(ctx, body, json, b, sh); err != nil {
		return Result{}, err
	}
	if sheds {
		return r.dropSpans(b.items()), nil
	}
	if !o.Managed && r.o.NodeOf != nil {
		if node, ok := r.o.NodeOf(b.instance(), o.Peer); ok {
			node.IsExposed = o.IsExposed
			o = node
		}
	}
	return r.store(ctx, sig, &attribution{origin: o, isNode: r.o.IsNode, writers: r.writers}, b)
}

// sync follows receive. It is not a part of that, because gathered requests share one sync.
func (r *Receiver) sync(sig signal) error {
	if sig != metricsSignal || r.o.Sync == nil {
		return nil
	}
	return r.o.Sync()
}

// decode decodes a batch within the limits, and turns a panic into a refusal.
func (r *Receiver) decode(ctx context.Context, body []byte, json bool, b batch, sh *share) (err error) {
	defer func() {
		if p := recover(); p != nil {
			r.meters.panics.Inc()
			r.log.Error("decoder panicked", "panic", p, "stack", string(debug.Stack()))
			err = refuse(badRequest, "the request could not be decoded")
		}
	}()
	return b.decode(ctx, body, json, r.lim, sh)
}

// store attributes a decoded batch and gives it to the sink.
func (r *Receiver) store(ctx context.Context, sig signal, a *attribution, b batch) (res Result, err error) {
	defer func() {
		if p := recover(); p != nil {
			r.meters.panics.Inc()
			r.log.Error("store panicked", "signal", string(sig), "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("write %s: panic: %v", sig, p)
		}
	}()
	total := b.items()
	refused := b.attribute(a)
	if len(a.exposed) > 0 {
		if err := r.o.AdmitExposed(a.origin.Peer, a.exposed); err != nil {
			return Result{}, classifyIdentity(err)
		}
	}
	r.recordConflicts(ctx, a.conflicts)
	if total > refused.Rejected || (total == 0 && a.isIdleSender(b)) {
		kept, err := b.write(ctx, r.o.Sink, a.origin)
		if err != nil {
			return Result{}, fmt.Errorf("write %s: %w", sig, err)
		}
		res = refused.plus(kept)
		res.Rejected = min(res.Rejected, total)
	} else {
		res = refused // nothing is left, or the request was empty: success
	}
	for _, c := range a.conflicts {
		r.o.Refused(Refused{Peer: a.origin.Peer, Signal: string(sig), Reason: reasonConflict, Message: c})
	}
	if res.Rejected > 0 {
		r.o.Refused(Refused{Peer: a.origin.Peer, Signal: string(sig), Reason: reasonPartial, Message: res.Message, LosesMetrics: sig == metricsSignal && refused.Rejected > 0})
	}
	r.meters.items(sig, total, res.Rejected)
	return res, nil
}
