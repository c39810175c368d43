package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// places interns places, because a fleet's streams have few distinct ones. The zero value is
// ready to use.
type places struct {
	all  map[place]*place
	sent map[sentPlace]*place // a cache that spares reading the attributes
}

// sentPlace is what placeOf reads.
type sentPlace struct {
	how   metric
	attrs string
}

// maxSentPlaces and maxSentBytes bound the cache and each of its keys.
const maxSentPlaces, maxSentBytes = 4096, 512

// of returns the place of a stream.
func (ps *places) of(how metric, attrs wire.PointAttrs) *place {
	if p := ps.sent[sentPlace{how, string(attrs)}]; p != nil {
		return p
	}
	p := ps.intern(placeOf(how, attrs))
	if len(attrs) <= maxSentBytes {
		if ps.sent == nil || len(ps.sent) >= maxSentPlaces {
			ps.sent = map[sentPlace]*place{}
		}
		ps.sent[sentPlace{how, string(attrs)}] = p
	}
	return p
}

func (ps *places) intern(p place) *place {
	if known := ps.all[p]; known != nil {
		return known
	}
	if ps.all == nil {
		ps.all = map[place]*place{}
	}
	ps.all[p] = &p
	return &p
}

// keepUsed drops the places that no stream of these senders has.
func (ps *places) keepUsed(senders map[binnacle.NodeID]*sender) {
	*ps = places{all: map[place]*place{}}
	for _, s := range senders {
		for _, st := range s.streams {
			if st.place != nil {
				ps.all[*st.place] = st.place
			}
		}
	}
}
