package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// places interns places, because a fleet's streams have few distinct ones. The zero value is
// ready to use.
type places struct {
	all  map[place]*place
	sent map[sentAttributes]*attributes // a cache, because a fleet sends the same ones
}

type sentAttributes struct {
	how   meaning.Metric
	attrs string
}

// attributes is what is known of the attributes of a point.
type attributes struct {
	hash  uint64 // see attributesHash
	place *place // nil until a stream with them is admitted
}

// maxSent and maxSentBytes bound the cache and each of its keys.
const maxSent, maxSentBytes = 4096, 512

// attributesOf returns the cached entry of attrs, or a new one.
func (ps *places) attributesOf(how meaning.Metric, attrs wire.PointAttrs) *attributes {
	if known := ps.sent[sentAttributes{how, string(attrs)}]; known != nil {
		return known
	}
	a := &attributes{hash: attributesHash(attrs)}
	if len(attrs) <= maxSentBytes {
		if ps.sent == nil || len(ps.sent) >= maxSent {
			ps.sent = map[sentAttributes]*attributes{}
		}
		ps.sent[sentAttributes{how, string(attrs)}] = a
	}
	return a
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
