package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// target lists the aggregates and roll-ups that an increase adds to.
type target struct {
	keys    []*key
	rollups []*rollup
	// fed and fedBy are the time and the process of the last point that touched these.
	fed     int64
	fedBy   *process
	pending *pending // of a shared target, during a batch
	outcome binnacle.Outcome
	cluster bool // the cluster's key is among keys

	// Most targets need no other memory for their lists.
	keyRoom    [2]*key
	rollupRoom [3]*rollup
}

// count adds n requests to the running totals of st.
func (st *stream) count(n uint64) {
	for _, t := range [...]*target{st.target, st.shared} {
		if t != nil {
			for _, k := range t.keys {
				k.total += n
			}
		}
	}
}

// placeID identifies the target of a place, which all senders of a revision have in common.
type placeID struct {
	place            *place
	gateway, managed bool
	group            binnacle.Group
	revision         binnacle.Revision
}

// sharedID identifies a shared target within a sender.
type sharedID struct {
	outcome  binnacle.Outcome
	revision binnacle.Revision
}

// setTargets sets what a stream adds to under the revision of the current batch.
func (in *ingest) setTargets(st *stream) {
	st.revision = in.origin.Revision
	if !in.counted(st.place) {
		st.shared, st.target = nil, &in.noTarget
		return
	}
	switch st.place.signal {
	case tally.Responses:
		st.shared, st.target = in.shared(st.place.outcome), in.placeTarget(st.place)
	case tally.Calls:
		st.target = in.callTarget(st.place)
	default: // a counter adds only to the report of its export
		st.target = &in.noTarget
	}
}

// placeTarget returns what the requests or calls at p add to for all senders of a revision.
func (in *ingest) placeTarget(p *place) *target {
	base := in.baseID(p.outcome)
	id := placeID{p, in.sender.isGateway(), base.managed, base.group, base.revision}
	if t := in.placeTargets[id]; t != nil {
		return t
	}
	b := in.building(p.outcome)
	switch {
	case !id.gateway:
	case p.signal == tally.Responses:
		in.endpoints.add(p.backend, p.route)
		b.key(keyID{kind: kindEndpoint, group: base.group, method: p.method, route: p.route})
		base.method, base.route = p.method, p.route
		b.rollup(rollupEndpoint, base)
		b.rollup(rollupEndpointEven, base)
	case p.address != "":
		in.endpoints.add(p.backend, p.endpoint)
		b.key(keyID{kind: kindBackend, backend: p.backend})
		base.address, base.port = p.address, p.port
		b.rollup(rollupBackend, base)
	}
	in.placeTargets[id] = b.t
	return b.t
}

// callTarget returns the target of the sender's calls at p.
func (in *ingest) callTarget(p *place) *target {
	s, common := in.sender, in.placeTarget(p)
	if !s.isGateway() || p.address == "" {
		return common
	}
	b := in.building(p.outcome)
	b.t.keys, b.t.rollups = append(b.t.keys, common.keys...), append(b.t.rollups, common.rollups...)
	b.key(keyID{kind: kindNodeBackend, node: s.id, backend: p.backend})
	id := in.baseID(p.outcome)
	id.node, id.address, id.port = s.id, p.address, p.port
	b.rollup(rollupNodeBackend, id)
	id.kind, id.managed, id.revision = rollupNodeBackendEven, false, 0
	if in.rollups.admitPair(s, id) {
		b.rollup(id.kind, id)
	}
	return b.t
}

// shared returns the target that all the sender's requests with one outcome share.
func (in *ingest) shared(o binnacle.Outcome) *target {
	s := in.sender
	id := sharedID{o, in.origin.Revision}
	if t := s.shared[id]; t != nil {
		return t
	}
	b, base := in.building(o), in.baseID(o)
	b.key(keyID{kind: kindNode, node: s.id})
	node := base
	node.node = s.id
	b.rollup(rollupNode, node)
	node.managed, node.revision = false, 0
	b.rollup(rollupNodeEven, node)
	if s.isGateway() {
		if b.t.cluster = !dialect.IsProxy(base.group); b.t.cluster {
			b.key(keyID{kind: kindCluster})
		}
		b.key(keyID{kind: kindGroup, group: base.group})
		if s.managed {
			b.key(keyID{kind: kindRevision, group: base.group, revision: base.revision})
		}
		b.rollup(rollupGroup, base)
	}
	s.shared[id] = b.t
	return b.t
}

// baseID returns the part of a roll-up's ID that follows from the current batch's sender.
func (in *ingest) baseID(o binnacle.Outcome) rollupID {
	if !in.sender.managed {
		return rollupID{outcome: o, group: in.sender.group}
	}
	return rollupID{outcome: o, managed: true, group: in.sender.group, revision: in.origin.Revision}
}

// targetBuilder builds one target.
type targetBuilder struct {
	in *ingest
	t  *target
}

func (in *ingest) building(o binnacle.Outcome) targetBuilder {
	t := &target{outcome: o}
	t.keys, t.rollups = t.keyRoom[:0], t.rollupRoom[:0]
	return targetBuilder{in, t}
}

func (b targetBuilder) key(id keyID) {
	if k := b.in.keyOf(id); k != nil {
		b.t.keys = append(b.t.keys, k)
	}
}

func (b targetBuilder) rollup(kd rollupKind, id rollupID) {
	id.kind = kd
	if r := b.in.rollups.rollupOf(id); r != nil {
		b.t.rollups = append(b.t.rollups, r)
	}
}
