package activity

import "github.com/binnacle-project/binnacle"

// target returns the aggregates and roll-ups that a stream currently adds to.
func (in *ingest) target(p *place) *target {
	s := in.sender
	id := targetID{p, in.origin.Revision}
	if t := s.targets[id]; t != nil {
		return t
	}
	b := in.building(p.outcome)
	gateway := s.managed || s.info.Gateway
	switch {
	case !p.client:
		b.t.shared = in.shared(p.outcome)
		if gateway {
			b.key(keyID{kind: kindEndpoint, group: b.base.group, method: p.method, route: p.route})
			for _, kd := range []rollupKind{rollupEndpoint, rollupEndpointEven} {
				b.rollup(kd, func(id *rollupID) { id.method, id.route = p.method, p.route })
			}
		}
	case gateway && p.address != "":
		backend := p.backend()
		in.endpoints.add(backend, p.endpoint)
		b.key(keyID{kind: kindBackend, backend: backend})
		b.key(keyID{kind: kindNodeBackend, node: s.id, backend: backend})
		b.rollup(rollupBackend, func(id *rollupID) { id.address, id.port = p.address, p.port })
		b.rollup(rollupNodeBackend, func(id *rollupID) { id.address, id.port, id.node = p.address, p.port, s.id })
		even := rollupID{kind: rollupNodeBackendEven, outcome: p.outcome, group: b.base.group, node: s.id, address: p.address, port: p.port}
		if in.rollups.admitPair(s, even) {
			b.rollup(even.kind, func(id *rollupID) { *id = even })
		}
	}
	s.targets[id] = b.t
	return b.t
}

// shared returns the target that all the sender's requests with one outcome share.
func (in *ingest) shared(o binnacle.Outcome) *target {
	s := in.sender
	id := sharedID{o, in.origin.Revision}
	if t := s.shared[id]; t != nil {
		return t
	}
	b := in.building(o)
	b.key(keyID{kind: kindNode, node: s.id})
	b.rollup(rollupNode, func(id *rollupID) { id.node = s.id })
	b.rollup(rollupNodeEven, func(id *rollupID) { id.node, id.managed, id.revision = s.id, false, 0 })
	if s.managed || s.info.Gateway {
		b.t.cluster = true
		b.key(keyID{kind: kindCluster})
		b.key(keyID{kind: kindGroup, group: b.base.group})
		if s.managed {
			b.key(keyID{kind: kindRevision, group: b.base.group, revision: b.base.revision})
		}
		b.rollup(rollupGroup, func(*rollupID) {})
	}
	s.shared[id] = b.t
	return b.t
}

// targetBuilder builds one target for the current batch's sender.
type targetBuilder struct {
	in   *ingest
	t    *target
	base rollupID
}

func (in *ingest) building(o binnacle.Outcome) targetBuilder {
	s := in.sender
	b := targetBuilder{in: in, t: &target{outcome: o}, base: rollupID{outcome: o}}
	if s.managed {
		b.base.managed, b.base.group, b.base.revision = true, s.group, in.origin.Revision
	}
	return b
}

func (b targetBuilder) key(id keyID) {
	if k := b.in.keyOf(id); k != nil {
		b.t.keys = append(b.t.keys, k)
	}
}

func (b targetBuilder) rollup(kd rollupKind, set func(*rollupID)) {
	id := b.base
	id.kind = kd
	set(&id)
	if r := b.in.rollups.rollupOf(id); r != nil {
		b.t.rollups = append(b.t.rollups, r)
	}
}
