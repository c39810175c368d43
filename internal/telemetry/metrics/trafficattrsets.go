package metrics

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// attrSetCache takes a point of traffic to its attribute set by the bytes of its attributes. All senders
// share it. It is used only within rowstore.DB.Write, which guards it.
type attrSetCache struct {
	sets  map[attrSetTableKey]*attrSetTable
	bytes int
}

// The cache begins anew at maxAttrSetBytes. Each entry takes attrSetOverhead beside its key.
const maxAttrSetBytes, attrSetOverhead = 32 << 20, 64

type attrSetTableKey struct {
	*named
	how                    meaning.Metric
	scoped, alias, service bool
}

// An attrSetTable has the attribute sets of one metric in one meaning.
type attrSetTable struct {
	attrSetTableKey
	scope    []label
	micro    bool
	attrSets map[string]*rowstore.AttrSet
}

// setsOf appends a set for each meaning of a metric, and at least one. The first senderLabels of
// the family's labels are those of its sender.
func (w *writer) setsOf(sets []*attrSetTable, to *rowstore.Writer, fam *family, senderLabels int, rm *wire.Resource, d *dialect.Dialect) []*attrSetTable {
	c, service := &w.s.attrSets, to.Service
	if c.sets == nil || c.bytes > maxAttrSetBytes {
		*c = attrSetCache{sets: map[attrSetTableKey]*attrSetTable{}}
	}
	m, isHistogram := &fam.key, fam.key.kind >= kindHistogram
	add := func(how meaning.Metric) {
		key := attrSetTableKey{fam.named, how, len(fam.base) > senderLabels, len(sets) > 0, service}
		if c.sets[key] == nil {
			sizes := m.unit == "By" || strings.HasSuffix(m.name, "size")
			micro := isHistogram && !sizes || m.unit == "s" && how.Signal == tally.NoSignal
			c.sets[key] = &attrSetTable{key, fam.base[senderLabels:], micro, map[string]*rowstore.AttrSet{}}
			c.bytes += 4*attrSetOverhead + len(m.name) + len(m.scope) + len(m.version)
		}
		sets = append(sets, c.sets[key])
	}
	for i := range d.Histograms {
		if h := &d.Histograms[i]; h.Name == m.name && isHistogram && !service {
			how, _ := meaning.OfHistogram(h, rm)
			if !rivalryIn(d, h).yields(to, fam, how.Signal, rm) {
				add(how)
			}
		}
	}
	how, ok := meaning.Of(m.name, m.unit)
	counted := service && how.Signal == tally.Responses || !service && len(d.Histograms) == 0
	if ok && counted && isHistogram == (how.Signal <= tally.Calls) && !conventions[m.name].yields(to, fam, how.Signal, rm) {
		add(how.By(m.scope))
	} else if len(sets) == 0 {
		add(meaning.Metric{Signal: tally.NoSignal})
	}
	return sets
}

// attrSet returns the attribute set of dp.
func (w *writer) attrSet(to *rowstore.Writer, set *attrSetTable, dp *wire.Point, bounds []float64) (s *rowstore.AttrSet, err error) {
	if s = set.attrSets[string(dp.Key)]; s != nil && to.Has(s) && (dp.NoValue || slices.Equal(s.Bounds, bounds)) {
		w.hits++
		return s, nil
	}
	w.misses++
	s = &rowstore.AttrSet{Bounds: bounds, Micro: set.micro, Meaning: rowstore.Meaning{Signal: set.how.Signal}}
	switch set.key.kind {
	case kindHistogram, kindHistogramDelta:
		s.Kind = rowstore.KindExplicit
	case kindExponential, kindExponentialDelta:
		s.Kind = rowstore.KindExponential
	}
	if s.Signal != tally.NoSignal {
		s.Key, s.Milliseconds = set.how.Key(dp.Key), set.how.Factor != 1
	}
	if h := set.how.Histogram; h != nil && h.Counts == dialect.AllRequests {
		s.Signal = tally.AllResponses
	}
	name := set.name
	if set.service {
		name = rowstore.OfServices(name)
		if s.Signal == tally.Responses {
			s.Signal = tally.ServiceResponses
		}
	} else if set.alias {
		name = rowstore.Alias(name)
	}
	if s.Labels, err = w.labels.series(name, set.scope, dp.Key, set.key.kind); err != nil {
		return nil, err
	}
	s, err = to.Intern(s)
	if err == nil && to.Has(s) {
		set.attrSets[string(dp.Key)] = s
		w.s.attrSets.bytes += attrSetOverhead + len(dp.Key)
	}
	return s, err
}
