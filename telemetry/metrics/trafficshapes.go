package metrics

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/trafficdb"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// shapeCache takes a point of traffic to its shape by the bytes of its attributes. All senders
// share it. It is used only within trafficdb.DB.Write, which guards it.
type shapeCache struct {
	sets  map[shapeSetKey]*shapeSet
	bytes int
}

// The cache begins anew at maxShapeBytes. Each entry takes shapeOverhead beside its key.
const maxShapeBytes, shapeOverhead = 32 << 20, 64

type shapeSetKey struct {
	*named
	how                    meaning.Metric
	scoped, alias, service bool
}

// A shapeSet has the shapes of one metric in one meaning.
type shapeSet struct {
	shapeSetKey
	scope  []label
	micro  bool
	shapes map[string]*trafficdb.Shape
}

// setsOf appends a set for each meaning of a metric, and at least one. The first senderLabels of
// the family's labels are those of its sender.
func (c *shapeCache) setsOf(sets []*shapeSet, fam *family, senderLabels int, rm *wire.Resource, d *dialect.Dialect, service bool) []*shapeSet {
	if c.sets == nil || c.bytes > maxShapeBytes {
		*c = shapeCache{sets: map[shapeSetKey]*shapeSet{}}
	}
	m, isHistogram := &fam.key, fam.key.kind >= kindHistogram
	add := func(how meaning.Metric) {
		key := shapeSetKey{fam.named, how, len(fam.base) > senderLabels, len(sets) > 0, service}
		if c.sets[key] == nil {
			sizes := m.unit == "By" || strings.HasSuffix(m.name, "size")
			micro := isHistogram && !sizes || m.unit == "s" && how.Signal == tally.NoSignal
			c.sets[key] = &shapeSet{key, fam.base[senderLabels:], micro, map[string]*trafficdb.Shape{}}
			c.bytes += 4*shapeOverhead + len(m.name) + len(m.scope) + len(m.version)
		}
		sets = append(sets, c.sets[key])
	}
	for i := range d.Histograms {
		if h := &d.Histograms[i]; h.Name == m.name && isHistogram && !service {
			if how, ok := meaning.OfHistogram(h, rm); ok {
				add(how)
			}
		}
	}
	how, ok := meaning.Of(m.name, m.unit)
	if counted := service && how.Signal == tally.Responses || !service && len(d.Histograms) == 0; ok && counted && isHistogram == (how.Signal <= tally.Calls) {
		add(how.By(m.scope))
	} else if len(sets) == 0 {
		add(meaning.Metric{Signal: tally.NoSignal})
	}
	return sets
}

// shape returns the shape of dp.
func (w *writer) shape(to *trafficdb.Writer, set *shapeSet, dp *wire.Point, bounds []float64) (s *trafficdb.Shape, err error) {
	if s = set.shapes[string(dp.Key)]; s != nil && to.Has(s) && (dp.NoValue || slices.Equal(s.Bounds, bounds)) {
		w.hits++
		return s, nil
	}
	w.misses++
	s = &trafficdb.Shape{Bounds: bounds, Micro: set.micro, Meaning: trafficdb.Meaning{Signal: set.how.Signal}}
	switch set.key.kind {
	case kindHistogram, kindHistogramDelta:
		s.Kind = trafficdb.Explicit
	case kindExponential, kindExponentialDelta:
		s.Kind = trafficdb.Exponential
	}
	if s.Signal != tally.NoSignal {
		s.Key, s.Milliseconds = set.how.Key(dp.Key), set.how.Factor != 1
	}
	if h := set.how.Histogram; h != nil && h.Counts == dialect.AllRequests {
		s.Signal = tally.AllResponses
	}
	name := set.name
	if set.service {
		name = trafficdb.OfServices(name)
		if s.Signal == tally.Responses {
			s.Signal = tally.ServiceResponses
		}
	} else if set.alias {
		name = trafficdb.Alias(name)
	}
	if s.Labels, err = w.labels.series(name, set.scope, dp.Key, set.key.kind); err != nil {
		return nil, err
	}
	if s, err = to.Intern(s); err == nil {
		set.shapes[string(dp.Key)] = s
		w.s.shapes.bytes += shapeOverhead + len(dp.Key)
	}
	return s, err
}
