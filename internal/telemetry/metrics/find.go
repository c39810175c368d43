package metrics

import (
	"slices"
	"strings"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file finds or creates the cache entries for a request: resource, family and
// point.

// lockResource finds or creates the resource for attrs, and locks it.
func (w *writer) lockResource(attrs wire.Attrs) *resource {
	w.resKey = appendResourceKey(w.resKey[:0], w.origin, attrs)
	for {
		res := w.s.cache.get(w.resKey)
		if res == nil {
			res = w.s.cache.put(w.resKey, w.newResource(attrs))
		}
		res.mu.Lock()
		if !res.gone {
			return res
		}
		res.mu.Unlock() // left the cache between get and Lock
		w.s.cache.forget(w.resKey, res)
	}
}

// unlockResource unlocks the resource that is locked, if one is. It drops it from
// the cache again if none of its points could be stored: refused senders cost no
// memory.
func (w *writer) unlockResource() {
	res := w.locked
	if res == nil {
		return
	}
	w.locked = nil
	if res.points == 0 && !res.hasTraffic {
		res.gone = true
		res.owner.refused.Store(w.now.UnixNano())
		w.s.cache.forget(w.resKey, res)
	}
	res.mu.Unlock()
}

func (w *writer) newResource(attrs wire.Attrs) *resource {
	base, info := resourceLabels(attrs)
	for i := range base {
		base[i].value = w.labels.clean(base[i].value)
	}
	return &resource{
		owner: w.s.table.ownerOf(w.origin, get(base, binnacle.LabelInstance)),
		base:  base,
		info:  info,
		used:  w.now,
	}
}

// family finds or creates the family for key.
func (w *writer) family(res *resource, key familyKey, help string) (*family, error) {
	likely := res.first
	if w.prevFamily != nil {
		likely = w.prevFamily.after
	}
	if likely != nil && likely.key == key {
		w.prevFamily = likely
		return likely, nil
	}
	if f := res.families.get(key); f != nil {
		w.linkFamily(res, f)
		return f, nil
	}
	n, err := w.s.names.get(key)
	if err != nil {
		return nil, err
	}
	f := &family{named: n, base: w.withScope(res, n.key)}
	if len(res.families.list) < maxFamilies {
		res.families.add(f)
		w.linkFamily(res, f)
	} else {
		f.passing = true
	}
	w.s.meta.add(n, help)
	return f, nil
}

// withScope returns the labels that all series of a scope have. Two libraries of one
// process may report metrics of one name, so its name and version are labels, as the
// compatibility specification of OpenTelemetry and Prometheus wants it. Gateways
// report each metric from one scope: their series stay as they always were.
func (w *writer) withScope(res *resource, key familyKey) []label {
	if key.scope == "" && key.version == "" || res.owner.managed || res.owner.own || strings.HasPrefix(key.scope, krakendScope) {
		return res.base
	}
	if prev := w.prevFamily; prev != nil && prev.key.scope == key.scope && prev.key.version == key.version {
		return prev.base
	}
	return append(slices.Clip(res.base), label{scopeLabel, w.labels.clean(key.scope)}, label{scopeVersionLabel, w.labels.clean(key.version)})
}

const (
	scopeLabel        = "otel_scope_name"
	scopeVersionLabel = "otel_scope_version"
	// krakendScope begins the scopes of krakend-otel, KrakenD's own telemetry.
	krakendScope = "io.krakend."
)

// linkFamily records f as the successor of the previous family.
func (w *writer) linkFamily(res *resource, f *family) {
	if w.prevFamily == nil {
		res.first = f
	} else {
		w.prevFamily.after = f
	}
	w.prevFamily = f
}

// maxFamilies bounds the metrics of one resource that are cached.
const maxFamilies = 10_000

// point is findPoint, but refuses a second point for the same series and time.
func (w *writer) point(res *resource, fam *family, dp *wire.Point) (*point, error) {
	p, err := w.findPoint(res, fam, dp)
	if err != nil {
		return nil, err
	}
	return p, w.claims.add(fam, p.series, dp)
}

// findPoint returns the cached point for dp, or a new one.
func (w *writer) findPoint(res *resource, fam *family, dp *wire.Point) (*point, error) {
	p := fam.first
	if w.prevPoint != nil {
		p = w.prevPoint.after
	}
	var h uint64
	if p == nil || p.key != string(dp.Key) {
		h = w.s.cache.hash(dp.Key)
		p = fam.points.get(h, dp.Key)
	}
	if p != nil {
		w.linkPoint(fam, p)
		if p.alive() {
			w.hits++
			return p, nil
		}
	}
	w.misses++
	name := fam.name
	if w.classicOnly(fam.key.kind) {
		name += "_count" // the point's main series
	}
	fresh := res.room.next(fam.key.kind >= kindHistogram, res.points)
	var err error
	if fresh.series, err = w.series(&fresh.own, res, fam, name, dp.Key); err != nil {
		return nil, err
	}
	res.room.taken(fresh)
	switch {
	case p != nil: // its series left memory: follow the new one
		p.series, p.shape, p.exemplar = fresh.series, fresh.shape, 0
		return p, nil
	case fam.passing:
		w.uncached++
	case res.owner.points.Load() < pointsPerSeries*res.owner.max:
		fresh.hash, fresh.key = h, w.s.cache.shareKey(h, dp.Key)
		fam.points.add(fresh)
		w.linkPoint(fam, fresh)
		res.points++
		w.added++
		res.owner.points.Add(1)
	default:
		w.uncached++
	}
	return fresh, nil
}

// linkPoint records p as the successor of the previous point.
func (w *writer) linkPoint(fam *family, p *point) {
	if w.prevPoint == nil {
		fam.first = p
	} else {
		w.prevPoint.after = p
	}
	w.prevPoint = p
}

// classicOnly reports whether points of k are stored as several classic series, and no other.
func (w *writer) classicOnly(k kind) bool {
	return k == kindSummary || w.s.opts.Histograms == Classic && (k == kindHistogram || k == kindHistogramDelta)
}

// series interns a point's series under the given name. A new one is stored in room.
func (w *writer) series(room *Series, res *resource, fam *family, name string, attrs wire.PointAttrs, extra ...label) (*Series, error) {
	lbls, err := w.labels.series(name, fam.base, attrs, fam.key.kind, extra...)
	if err != nil {
		return nil, err
	}
	if w.tapOnly {
		return w.s.table.intern(room, lbls, w.s.table.tapped)
	}
	return w.s.table.intern(room, lbls, res.owner)
}
