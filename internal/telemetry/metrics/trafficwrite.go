package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file gives the traffic of gateways to its own store.

// trafficPrefixes begin the counters and histograms of gateways that follow their traffic.
var trafficPrefixes = []string{"http.", "binnacle.gateway.", "krakend.", "traefik_"}

func isTraffic(m *wire.Metric) bool {
	k, _ := kindOf(m)
	return len(m.Points) > 0 && (k == kindCounter || k == kindCounterDelta || k.nameRule() == histogramNames) &&
		slices.ContainsFunc(trafficPrefixes, func(prefix string) bool { return strings.HasPrefix(m.Name, prefix) })
}

// traffic stores the traffic of a resource, if it is a gateway's, and lists those metrics in w.taken.
// It returns the newest time stored.
func (w *writer) traffic(res *resource, rm *wire.Resource) (newest int64, err error) {
	w.taken, newest = w.taken[:0], math.MinInt64
	if w.s.traffic == nil {
		return newest, nil
	}
	service, d := meaning.Copy(rm.Names().Service), meaning.DialectOf(rm)
	role, group := dialect.Role(rm.Role), rm.Group
	if role == "" { // The store is used without a manager.
		role, group = w.s.opts.Declared.RoleOf(w.origin, service, d)
		w.s.traffic.Addresses().NoteMetrics(meaning.AddressKey(w.origin, rm.Names()), w.origin.Peer)
	}
	if service == binnacle.ServiceManager {
		return newest, nil
	}
	stored, wanted := role != dialect.Service && w.app != nil && w.s.views != nil && !res.owner.own, isTraffic
	if !stored {
		wanted = func(m *wire.Metric) bool { return isTraffic(m) && w.counts(m, role, d) }
	}
	x := w.survey(res, rm, service, wanted)
	x.Group = group
	x.IsKrakenD = d == dialect.KrakenD
	x.Service = role == dialect.Service
	switch {
	case x.Time == 0 && rm.Points() == 0: // An SDK exports its resource also before it has measured anything.
		x.Time = w.now.UnixMilli()
		x.IsEmpty = true
		w.s.traffic.Heard(&x)
		return newest, nil
	case x.Time == 0: // The TSDB says what is wrong.
		w.noteRefusedTraffic(&x, rm, d)
		return newest, nil
	case service == binnacle.ServiceAgent || len(w.taken) == 0:
		w.taken = w.taken[:0]
		w.s.traffic.Heard(&x)
		return newest, nil
	case !stored:
		w.count(x, res, rm, d)
		return newest, nil
	}
	accepted := w.points - w.rejected.total()
	err = w.s.traffic.Write(x, func(to *rowstore.Writer) {
		for _, i := range w.taken {
			w.trafficMetric(to, res, rm, &rm.Metrics[i], d)
		}
	})
	w.tapQueued(res)
	switch {
	case err != nil && reasonOf(err) == invalid:
		w.s.self.commitErrors.Inc()
		return newest, &Unavailable{After: retryAfter, Err: err}
	case err != nil:
		for _, i := range w.taken {
			w.points += len(rm.Metrics[i].Points)
			w.rejected.add(len(rm.Metrics[i].Points), rm.Metrics[i].Name, err)
		}
		w.noteRefusedTraffic(&x, rm, d)
	case w.points-w.rejected.total() > accepted:
		res.hasTraffic, newest = true, x.Time
	}
	return newest, nil
}

// noteRefusedTraffic notes a gap for an export that the store has not taken, if it has a gateway's requests.
// If a later cumulative export makes up for it, the times of those requests are still estimates.
func (w *writer) noteRefusedTraffic(x *rowstore.Export, rm *wire.Resource, d *dialect.Dialect) {
	i := slices.IndexFunc(rm.Metrics, func(m wire.Metric) bool { return len(m.Points) > 0 && meaning.Has(&m, d) })
	if x.Service || i < 0 {
		return
	}
	at := time.UnixMilli(millis(rm.Metrics[i].Points[0].Time))
	if at.After(w.now) || at.Before(w.s.traffic.Created()) { // Its clock is wrong, so it has the requests of the present.
		at = w.now
	}
	const usualInterval = time.Minute
	gap := tally.Gap{Since: at.Add(-usualInterval), Until: at, Cause: string(api.GapRefused), Group: x.Group, Node: x.Node}
	if err := w.s.traffic.AddGap(gap); err != nil {
		w.s.log.Debug("could not note that requests were refused", "sender", x.Node, "err", err)
	}
}

// survey describes an export, and fills w.taken.
func (w *writer) survey(res *resource, rm *wire.Resource, service string, wanted func(*wire.Metric) bool) rowstore.Export {
	if res.sender.IsEmpty() {
		b := labels.NewBuilder(labels.EmptyLabels())
		for _, l := range res.base {
			b.Set(l.name, l.value)
		}
		res.sender = b.Labels()
	}
	o := &w.origin
	names := rm.Names()
	x := rowstore.Export{Sender: rowstore.Sender{Labels: res.sender, Node: meaning.SenderOf(*o, names), Managed: o.Managed}, Revision: o.Revision, Budget: budget{w.s.table, res.owner}}
	x.Shift = rm.Shift.Milliseconds()
	x.AddressKey = meaning.AddressKey(*o, names)
	x.ServiceName = service
	if !o.Managed {
		x.Version = meaning.Text(rm.Attrs, "service.version")
	}
	if o.Managed && w.s.opts.ReadmittedAt != nil {
		x.Readmitted = max(w.s.opts.ReadmittedAt(o.Node).UnixMilli(), 0)
	}
	for i := range rm.Metrics {
		m := &rm.Metrics[i]
		if len(m.Points) == 0 {
			continue
		}
		t, err := w.trafficTime(&m.Points[0])
		if err != nil {
			continue
		}
		if len(w.taken) == 0 {
			x.Time = t
		}
		if !wanted(m) {
			continue
		}
		w.taken = append(w.taken, i)
		for j := range m.Points {
			if start := millis(m.Points[j].Start); start != 0 {
				x.Start = min(cmp.Or(x.Start, t), start)
			}
		}
	}
	return x
}

// trafficTime is timestamp, with the TSDB's limit on age.
func (w *writer) trafficTime(dp *wire.Point) (int64, error) {
	t, err := w.timestamp(dp.Time)
	if err == nil && t+w.s.opts.OutOfOrder.Milliseconds() < min(w.s.db.Head().MaxTime(), w.limit) {
		err = storage.ErrTooOldSample
	}
	return t, err
}

// trafficMetric stores the points of one metric.
func (w *writer) trafficMetric(to *rowstore.Writer, res *resource, rm *wire.Resource, m *wire.Metric, d *dialect.Dialect) {
	w.points += len(m.Points)
	k, _ := kindOf(m)
	fam, err := w.family(res, familyKey{m.Name, m.Unit, m.Scope, m.ScopeVersion, k}, m.Description)
	if err != nil {
		w.rejected.add(len(m.Points), m.Name, err)
		return
	}
	var room [2]*attrSetTable
	sets := w.setsOf(room[:0], to, fam, len(res.base), rm, d)
	form, mark := w.formOf(rm, m, k)
	form.Hidden = !w.fits(m, k, sets[0].micro)
	w.prevPoint = nil
	for i := range m.Points {
		dp := &m.Points[i]
		if form.Hidden {
			if p := w.find(res, fam, dp); p != nil {
				w.store(res, fam, p, dp)
			}
			if sets[0].how.Signal != tally.NoSignal || krakend.IsStage(m.Name) {
				_, _ = w.trafficPoint(to, fam, sets, form, dp) // The TSDB has said what is wrong.
			}
		} else if previous, err := w.trafficPoint(to, fam, sets, form, dp); err != nil {
			w.rejected.add(1, fam.name, err)
		} else {
			w.queueForTap(fam, dp, previous)
		}
	}
	if form.Hidden && form.Sparse {
		w.mark(fam, mark.Time, mark.Full)
	}
}

// formOf returns how m was exported, and its mark if that is sparse.
func (w *writer) formOf(rm *wire.Resource, m *wire.Metric, k kind) (increases.Form, sparse.Mark) {
	mark, marked := sparse.Of(rm, m.Name)
	return increases.Form{
		Delta: k.delta(), Sparse: w.origin.Managed && marked && mark.Sparse(),
		ExactStart: !w.origin.Managed && dialect.OfScope(m.Scope) != dialect.Conventions,
	}, mark
}

// fits reports whether the store of traffic can give the points of m back as they are. Otherwise
// the TSDB stores them, and they are only counted.
func (w *writer) fits(m *wire.Metric, k kind, micro bool) bool {
	for i := range m.Points {
		dp := &m.Points[i]
		_, exact := rowstore.Units(dp.Sum+dp.Value, micro)
		if millis(dp.Time) != millis(m.Points[0].Time) || !dp.NoValue && (!exact || dp.Value < 0 || dp.NoSum || dp.ZeroThreshold != 0 || len(dp.Negative.Counts) > 0) {
			return false
		}
	}
	return !k.delta() && (k != kindHistogram || w.s.opts.Histograms == Native)
}

// trafficPoint stores dp in each of its meanings. Only the first is a series. It returns the time of the
// previous point of that series.
func (w *writer) trafficPoint(to *rowstore.Writer, fam *family, sets []*attrSetTable, form increases.Form, dp *wire.Point) (seriesPrevious int64, _ error) {
	var p increases.Point
	bounds, err := w.load(&p, fam, dp, sets[0].micro)
	if err != nil {
		if sets[0].how.Signal != tally.NoSignal {
			to.Malformed(sets[0].how.Signal)
		}
		return 0, err
	}
	var refused error // A limit on one meaning must not keep the other from counting.
	for _, set := range sets {
		attrSet, err := w.attrSet(to, set, dp, bounds)
		previous := p.Time
		if err == nil {
			previous, err = to.Add(attrSet, form, &p)
		}
		if errors.Is(err, rowstore.ErrCollision) {
			return 0, errCollision
		}
		refused = cmp.Or(refused, err)
		if !form.Hidden {
			seriesPrevious = previous
		}
		if err == nil && !form.Hidden && previous < p.Time {
			for _, e := range w.exemplars(dp.Exemplars, new(uint64(previous)*1e6), p.Time) {
				to.AddExemplar(attrSet, e)
			}
		}
		form.Hidden = true
	}
	return seriesPrevious, refused
}

// maxCount bounds each count of a histogram, so that no total can overflow.
const maxCount = 1 << 50

// load sets p to dp, and returns its explicit bounds. The buckets are valid until the next call.
func (w *writer) load(p *increases.Point, fam *family, dp *wire.Point, micro bool) (bounds []float64, err error) {
	p.Time, err = w.trafficTime(dp)
	p.Start, p.Stale = millis(dp.Start), dp.NoValue
	if err != nil || p.Stale {
		return nil, err
	}
	var negative []uint64
	switch fam.key.kind {
	case kindCounter, kindCounterDelta:
		p.Count, _ = rowstore.Units(max(dp.Value, 0), micro)
		return nil, nil
	case kindHistogram, kindHistogramDelta:
		if err := w.explicit.load(dp, fam.bounds, &w.s.bounds); err != nil {
			return nil, err
		}
		fam.bounds, bounds, p.Buckets = w.explicit.bounds, w.explicit.bounds.upper, w.explicit.counts
	default:
		if err := w.expo.load(dp); err != nil {
			return nil, err
		}
		p.Scale, p.Offset, p.Buckets, negative = int8(w.expo.scale), w.expo.pos.offset, w.expo.pos.counts, w.expo.neg.counts
	}
	p.Sum, _ = rowstore.Units(dp.Sum, micro)
	for _, counts := range [...][]uint64{p.Buckets, negative, {dp.Zero}} {
		for _, n := range counts {
			p.Count += min(n, maxCount)
		}
	}
	if p.Count != dp.Count || p.Count >= maxCount {
		return nil, fmt.Errorf("histogram has a count of %d, and %d in its buckets: want the same number, below %d", dp.Count, p.Count, maxCount)
	}
	return bounds, nil
}
