package activity

import (
	"log/slog"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// Windows are the sliding windows that are kept, shortest first. Longer ones
// are a PromQL query over the roll-ups.
var Windows = []time.Duration{30 * time.Second, time.Minute, 5 * time.Minute, time.Hour}

// Options sets up an Aggregator. All fields are optional.
type Options struct {
	// Rollups gets the roll-ups as series, for a remote engine. The embedded store computes its own.
	Rollups Rollups
	// Dir may have the checkpoint of an older version.
	Dir string
	// MaxStreams bounds the streams that are counted without being series of the store of traffic
	// (default 1,000,000). A stream is one set of attributes of one process.
	MaxStreams int
	// MaxStreamsPerSender is the same for one process (default 50,000).
	MaxStreamsPerSender int
	// MaxKeys bounds the aggregates, i.e. nodes, backends, pairs, endpoints and
	// revisions together (default 300,000; some 4 KiB each while busy).
	MaxKeys int
	// Damaged receives the report of a damaged checkpoint. If it is nil, the damage
	// is only logged.
	Damaged damage.Reporter
	// Expected reports whether a node that has fallen silent may still be serving, and so deliver
	// that time later. If it is nil, all may. It is called with the store of traffic locked.
	Expected func(binnacle.NodeID) bool
	// Observe gets what each export of a gateway adds to the count, and must keep no reference to it.
	// It is called with the Aggregator and the store of traffic locked, and may be nil.
	Observe func(*tally.Export)

	Log     *slog.Logger
	Metrics *vm.Set
}

// Endpoint keys the endpoints of a group. Route is the template in KrakenD's
// form, "/users/{id}"; it is empty for requests that matched none.
type Endpoint struct {
	Group  binnacle.Group
	Method string
	Route  string
}

// GroupRevision keys the revisions.
type GroupRevision struct {
	Group    binnacle.Group
	Revision binnacle.Revision
}

// Sender is one unmanaged source of telemetry.
type Sender struct {
	// ID is service.instance.id, or service.name@peer where there is none.
	ID      binnacle.NodeID
	Service string
	Version string
	// Peer is the address that the last batch came from.
	Peer string
	// Gateway is true if the sender is recognized or declared as one. Only gateways
	// count toward the cluster, its endpoints and its backends.
	Gateway bool
	// Group is empty unless the gateway is declared.
	Group    binnacle.Group
	LastSeen time.Time
}
