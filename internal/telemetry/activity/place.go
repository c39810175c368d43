package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// A place is an attribute set of the store in one group, with the aggregate of its endpoint or backend.
type place struct {
	*rowstore.AttrSet
	key    *key    // may be nil
	bounds *bounds // nil unless its buckets are explicit
}

type placeID struct {
	attrSet *rowstore.AttrSet
	group   binnacle.Group
}

// explains reports whether p counts the reasons of requests or calls, and not these themselves.
func (p *place) explains() bool {
	return p.Signal == tally.ExplainedResponses || p.Signal == tally.ExplainedCalls
}

// incomplete reports whether p counts failures that the outcome takes for successes.
func (p *place) incomplete() bool {
	return p.Signal == tally.ExplainedResponses && p.Key.Reason != "" && p.Key.Status >= 200 && p.Key.Status < 400
}

// placeOf returns the place of an attribute set in the group of the export.
func (in *ingest) placeOf(s *rowstore.AttrSet) *place {
	id := placeID{s, in.origin.Group}
	p := in.places[id]
	if p != nil {
		return p
	}
	p = &place{AttrSet: s}
	in.places[id] = p
	if s.Kind == rowstore.KindExplicit {
		p.bounds = in.layouts.of(s.Bounds, p.unit())
	}
	switch k := &s.Key; {
	case s.Signal == tally.Responses || p.incomplete():
		p.key = in.keyOf(keyID{kind: kindEndpoint, group: id.group, method: k.Method, route: k.Route})
	case s.Signal == tally.Calls && k.Backend != "":
		p.key = in.keyOf(keyID{kind: kindBackend, backend: k.Backend})
	}
	if s.Signal <= tally.Calls {
		in.endpoints.add(s.Key.Backend, Caller{id.group, s.Key.Route})
	}
	return p
}

// touch notes that the export reports p, even without an increase. It returns the keys of p that
// are not shared. Either may be nil.
func (in *ingest) touch(p *place) (keys [2]*key) {
	in.gateway, keys[0] = in.gateway || p.Signal != tally.ServiceResponses, p.key
	if p.Signal == tally.Calls {
		keys[1] = in.pairWith(p.key)
	} else if len(in.shared) == 0 {
		in.findShared()
	}
	for _, k := range keys {
		if k != nil {
			k.touch(in.at)
		}
	}
	return keys
}

// pairWith returns the key of the sender and a backend, or nil.
func (in *ingest) pairWith(backend *key) *key {
	s := in.sender
	pair := s.pairs[backend]
	if pair == nil && backend != nil && s != forgotten {
		if s.pairs == nil {
			s.pairs = map[*key]*key{}
		}
		pair = in.keyOf(keyID{kind: kindNodeBackend, node: s.ID, backend: backend.id.backend})
		s.pairs[backend] = pair
	}
	return pair
}

func (in *ingest) findShared() {
	o := &in.origin
	add := func(has bool, id keyID) {
		if !has {
			return
		}
		if k := in.keyOf(id); k != nil {
			k.touch(in.at)
			in.shared = append(in.shared, k)
		}
	}
	add(in.sender != forgotten, keyID{kind: kindNode, node: o.Node})
	add(in.gateway && !dialect.IsProxy(o.Group), keyID{kind: kindCluster})
	add(in.gateway, keyID{kind: kindGroup, group: o.Group})
	add(o.Managed, keyID{kind: kindRevision, group: o.Group, revision: o.Revision})
}
