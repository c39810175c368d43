package activity

import (
	"cmp"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// kind is the dimension of an aggregate. The checkpoint stores these numbers, so
// only append.
type kind uint8

const (
	kindCluster kind = iota
	kindGroup
	kindNode
	kindBackend
	kindNodeBackend
	kindEndpoint
	kindRevision
	numKinds
)

// keyID names an aggregate. Only the fields of its kind are set.
type keyID struct {
	kind     kind
	node     binnacle.NodeID
	backend  binnacle.BackendID
	group    binnacle.Group
	revision binnacle.Revision
	method   string
	route    string
}

func (a *keyID) compare(b *keyID) int {
	return cmp.Or(
		cmp.Compare(a.kind, b.kind),
		cmp.Compare(a.group, b.group),
		cmp.Compare(a.backend, b.backend),
		cmp.Compare(a.node, b.node),
		cmp.Compare(a.route, b.route),
		cmp.Compare(a.method, b.method),
		cmp.Compare(a.revision, b.revision),
	)
}

// name returns the row of a, without its activity.
func (a *keyID) name() api.ActivityRow {
	r := api.ActivityRow{Node: a.node, Backend: a.backend, Group: a.group, Method: a.method, Route: a.route}
	if a.kind == kindRevision {
		r.Revision = new(a.revision)
	}
	return r
}

// key is one aggregate. The aggregator's mutex guards it.
type key struct {
	total       uint64 // requests, for ever
	lastFed     int64  // time of the newest point, with or without an increase, Unix ns
	version     uint32 // counts the changes of slots
	compactions uint32 // counts the changes that have moved slots
	dropped     bool   // it has left the index
	// hasOtherBuckets says that some of its durations have come in other buckets than KrakenD's.
	hasOtherBuckets bool
	slots           slots
	id              keyID
	sums            [numWindows]*sum // nil until that window is read
}

// touch notes a point of time t.
func (k *key) touch(t int64) { k.lastFed = max(k.lastFed, t) }
