package activity

import (
	"slices"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/trafficdb"
)

// rollupKind numbers the roll-up metrics; the numbers are in the checkpoint:
// append only.
type rollupKind uint8

const (
	rollupGroup rollupKind = iota
	rollupNode
	rollupEndpoint
	rollupBackend
	rollupNodeBackend
	rollupNodeEven
	rollupEndpointEven
	rollupNodeBackendEven
	// The rest are counters.
	rollupEndpointIrregular
	rollupNodeIrregular
	rollupFailedRequests
	rollupFailedCalls
	rollupErrorStatuses
	numRollups
)

var rollupNames = [numRollups]string{
	binnacle.RollupGroup,
	binnacle.RollupNode,
	binnacle.RollupEndpoint,
	binnacle.RollupBackend,
	binnacle.RollupNodeBackend,
	binnacle.RollupNodeEven,
	binnacle.RollupEndpointEven,
	binnacle.RollupNodeBackendEven,
	binnacle.RollupEndpointIrregular,
	binnacle.RollupNodeIrregular,
	binnacle.RollupFailedRequests,
	binnacle.RollupFailedCalls,
	binnacle.RollupErrorStatuses,
}

// counter reports whether a kind is stored as a number. In memory it is a histogram of requests
// that took no time.
func (kd rollupKind) counter() bool { return kd >= rollupEndpointIrregular }

// wide reports whether a counter has a series for each node and endpoint or backend. These have
// no revision.
func (kd rollupKind) wide() bool { return kd >= rollupFailedRequests }

func (kd rollupKind) in(kinds ...rollupKind) bool { return slices.Contains(kinds, kd) }

// even reports whether a kind rises as its requests came, and not with each export.
func (kd rollupKind) even() bool {
	return kd == rollupGroup || kd == rollupBackend || kd >= rollupNodeEven && !kd.counter()
}

// numerous reports whether the idle series of a kind are written only once a minute.
func (kd rollupKind) numerous() bool {
	return kd.in(rollupEndpoint, rollupEndpointEven, rollupNodeBackend)
}

// stamp returns how many ms after its tick a sample stands. A window excludes a sample at its very
// start, so a rate would have to extrapolate there.
func (kd rollupKind) stamp() int64 {
	if kd.even() {
		return 1
	}
	return 0
}

// rollupID names one roll-up series. Only the fields of its kind are set.
type rollupID struct {
	kind    rollupKind
	outcome binnacle.Outcome
	// managed series have a revision; the others have none, and a group only if they are declared, but for
	// rollupNodeEven and rollupNodeBackendEven, which have a group alone.
	managed  bool
	group    binnacle.Group
	revision binnacle.Revision
	node     binnacle.NodeID
	method   string
	route    string
	address  string
	port     int

	reason         reason.Reason
	status         int32
	derived, empty bool
	late           uint8 // from 1 on; see writer
}

// labels returns the series' labels, without those that are empty. b is scratch memory.
func (id rollupID) labels(b *labels.ScratchBuilder) labels.Labels {
	b.Reset()
	add := func(name, value string) {
		if value != "" {
			b.Add(name, value)
		}
	}
	// Sorting is quickest in this order.
	add("__name__", rollupNames[id.kind])
	add(binnacle.LabelGroup, string(id.group))
	add(tally.LabelMethod, id.method)
	add(tally.LabelRoute, id.route)
	add(binnacle.LabelInstance, string(id.node))
	if id.late != 0 {
		add(tally.LabelLate, strconv.Itoa(int(id.late)))
	}
	if !id.kind.counter() {
		add(binnacle.LabelOutcome, id.outcome.String())
	}
	if id.managed {
		add(binnacle.LabelRevision, id.revision.String())
	}
	add(tally.LabelAddress, id.address)
	if id.port != 0 {
		add(tally.LabelPort, strconv.Itoa(id.port))
	}
	add(reason.Label, string(id.reason))
	if id.status != 0 || id.kind == rollupErrorStatuses {
		add(tally.LabelStatus, strconv.Itoa(int(id.status)))
	}
	if id.derived {
		add(tally.LabelDerived, "true")
	}
	if id.empty {
		add(tally.LabelEmpty, "true")
	}
	b.Sort()
	return b.Labels()
}

// every returns the time between two samples outside a bake, in ms.
func (id rollupID) every() int64 {
	if id.late == 0 && id.kind.even() && id.node == "" {
		return tickMillis
	}
	return stepMillis
}

// lead returns how long a series is flat before it rises, in ms. Up to that window, the rates of
// series that begin and end add up to the rate of their sum.
func (id rollupID) lead() int64 {
	switch {
	case id.kind == rollupGroup, id.kind == rollupBackend:
		return keepAlive
	case id.kind.even():
		return stepMillis
	}
	return 0
}

// counts reports whether a kind adds up what m means.
func (kd rollupKind) counts(m *trafficdb.Meaning) bool {
	switch k := &m.Key; kd {
	case rollupGroup, rollupEndpoint, rollupEndpointEven:
		return m.Signal == tally.Responses
	case rollupNode, rollupNodeEven:
		return m.Signal == tally.Responses || m.Signal == tally.ServiceResponses
	case rollupBackend, rollupNodeBackend, rollupNodeBackendEven:
		return m.Signal == tally.Calls && k.Backend != ""
	case rollupErrorStatuses:
		return m.Signal == tally.Calls && k.Outcome != binnacle.OK && (k.Status == 0 || k.Status >= 400)
	case rollupFailedCalls:
		return m.Signal == tally.ExplainedCalls
	}
	return m.Signal == tally.ExplainedResponses && (kd != rollupFailedRequests || m.Key.Reason != "")
}

// ofSender returns the fields of a series that follow from its sender.
func (kd rollupKind) ofSender(o binnacle.Origin) rollupID {
	id := rollupID{group: o.Group}
	if !kd.in(rollupGroup, rollupEndpoint, rollupEndpointEven, rollupBackend, rollupEndpointIrregular) {
		id.node = o.Node
	}
	if o.Managed && !kd.wide() && !kd.in(rollupNodeEven, rollupNodeBackendEven) {
		id.managed, id.revision = true, o.Revision
	}
	return id
}

// idOf returns the series of a sender's requests or calls.
func (kd rollupKind) idOf(o binnacle.Origin, k *tally.Key) rollupID {
	id := kd.ofSender(o)
	id.kind = kd
	if kd.in(rollupEndpoint, rollupEndpointEven, rollupEndpointIrregular, rollupFailedRequests) {
		id.method, id.route = k.Method, k.Route
	}
	if k.Backend != "" && (kd.wide() || kd.in(rollupBackend, rollupNodeBackend, rollupNodeBackendEven)) {
		id.address, id.port = k.Backend.Split()
	}
	if !kd.counter() {
		id.outcome = k.Outcome
		return id
	}
	if kd != rollupFailedCalls {
		id.status = int32(k.Status)
	}
	if kd != rollupErrorStatuses {
		id.reason, id.derived, id.empty = k.Reason, k.Derived, k.Empty
	}
	return id
}
