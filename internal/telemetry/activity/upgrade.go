package activity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file takes over from the versions that wrote the roll-ups to the TSDB.

// finishRollups stores the requests that a checkpoint has, and the written roll-ups have not.
func (a *Aggregator) finishRollups(ctx context.Context, c *checkpoint, written *tsdb) error {
	if a.continuesCounts { // The store discards samples, so it has no roll-ups.
		return nil
	}
	type sample struct {
		t     int64
		count uint64
	}
	last, end := map[string]sample{}, c.Upgraded/1e6
	for kd := range numRollups {
		from := int64(math.MaxInt64)
		for _, r := range c.waiting {
			if r.id.kind == kd {
				from = min(from, cmp.Or(r.wrote, r.parts[0].from-keepAlive))
			}
		}
		if from == math.MaxInt64 {
			continue
		}
		err := written.Select(ctx, kd.def().Name, from, math.MaxInt64, func(ls labels.Labels, t int64, h *histogram.Histogram) bool {
			last[ls.String()], end = sample{t, h.Count}, max(end, t)
			return true
		})
		if err != nil {
			return err
		}
	}
	var due []RollupSample
	for _, r := range c.waiting {
		stored, known := last[r.Labels.String()]
		switch {
		case stored.count >= r.all.count:
		case r.id.late != 0 && stored.t <= r.wrote:
			due = r.flush(r.advance(due, r.id, stepMillis, end-2), end)
		default:
			if !known {
				due = append(due, r.sample(end+1, 0))
			}
			r.value, r.last = r.all, nil
			due = append(due, r.sample(end+2, 0))
		}
	}
	if err := written.Append(due); err != nil {
		a.log.Warn("could not complete the roll-ups of the previous version; charts lack its last seconds", "err", err)
	}
	if err := a.db.CutOver(ctx); err != nil {
		return err
	}
	return a.countGaps(c)
}

// countGaps stores the requests that waited for a spool, evenly over their time. The store takes
// the rest of that spool for repeated. If it ran beside the checkpoint, it has gaps of its own.
func (a *Aggregator) countGaps(c *checkpoint) error {
	for from, gaps := range c.gaps {
		a.senders[from.Node].totaled = c.Upgraded
		if a.db.Created().UnixNano() < c.Upgraded {
			continue
		}
		sender := labels.FromStrings(binnacle.LabelInstance, string(from.Node), binnacle.LabelProcess, fmt.Sprint("upgrade-", from.Revision))
		x := rowstore.Export{Sender: rowstore.Sender{Labels: sender, Node: from.Node, Group: from.Group, Managed: from.Managed}, Revision: from.Revision}
		for _, g := range gaps {
			x.Start, x.Time = max(x.Start, g.point.Start), max(x.Time, g.point.Time)
		}
		var failed error
		err := a.db.Write(x, func(w *rowstore.Writer) {
			for i, g := range gaps {
				g.attrSet.Labels = labels.FromStrings("__name__", fmt.Sprint("gaps of signal ", g.attrSet.Signal), "stream", strconv.Itoa(i))
				g.point.Start, g.point.Time = x.Start, x.Time
				s, err := w.Intern(&g.attrSet)
				if err == nil {
					_, err = w.Add(s, increases.Form{Delta: true, Hidden: true}, &g.point)
				}
				failed = cmp.Or(failed, err)
			}
		})
		if err = cmp.Or(err, failed); err != nil {
			return fmt.Errorf("count the requests that %s had spooled: %w", from.Node, err)
		}
	}
	return nil
}

// refillFromSeries fills the windows with the times that the store of traffic lacks. The totals get
// what was written after old, unless that is nil.
func (a *Aggregator) refillFromSeries(ctx context.Context, since time.Time, old *checkpoint, written *tsdb) (err error) {
	in := &a.in
	for _, part := range a.db.Elsewhere(since, a.started) {
		for _, kd := range []rollupKind{rollupNode, rollupEndpoint, rollupNodeBackend, rollupNodeIrregular, rollupEndpointIrregular} {
			var series labels.Labels
			var last *cumulative
			var keys []*key
			var column binnacle.Outcome
			err = errors.Join(err, written.Select(ctx, kd.def().Name, part[0].UnixMilli(), part[1].UnixMilli(), func(ls labels.Labels, t int64, h *histogram.Histogram) bool {
				if !labels.Equal(ls, series) {
					series, last = ls, nil
					keys, column = a.keysOfSeries(kd, ls)
				}
				c, ok := fromNative(h)
				if ok && last != nil && c.count > last.count {
					for _, k := range keys {
						k.touch(t * 1e6)
						in.beganBy(k.id.scope(), t*1e6-storeStep)
					}
					inc := c.since(last)
					to := destination{totals: column != incomplete && old != nil && t*1e6 > old.Upgraded, windows: true}
					in.record(keys, to, inc.count, in.slotOf(&inc, column, traffic.Ceil(t*1e6, storeStep)), true)
				}
				last = c
				return true
			}))
		}
	}
	return err
}

// keysOfSeries returns the aggregates to which a series of a roll-up adds, and their column.
func (t *tables) keysOfSeries(kd rollupKind, ls labels.Labels) (keys []*key, column binnacle.Outcome) {
	k := tally.KeyOf(ls)
	add := func(id keyID) {
		if found := t.keyOf(id); found != nil {
			keys = append(keys, found)
		}
	}
	switch {
	case kd.def().IsCounter() && (k.Reason == "" || k.Status < 200 || k.Status >= 400):
	case kd == rollupNode, kd == rollupNodeIrregular:
		add(keyID{kind: kindNode, node: k.Node})
	case kd == rollupNodeBackend:
		add(keyID{kind: kindBackend, backend: k.Backend})
		add(keyID{kind: kindNodeBackend, node: k.Node, backend: k.Backend})
	default:
		add(keyID{kind: kindGroup, group: k.Group})
		add(keyID{kind: kindEndpoint, group: k.Group, method: k.Method, route: k.Route})
		if !dialect.IsProxy(k.Group) {
			add(keyID{kind: kindCluster})
		}
		if ls.Has(binnacle.LabelRevision) {
			add(keyID{kind: kindRevision, group: k.Group, revision: k.Revision})
		}
	}
	if kd.def().IsCounter() {
		return keys, incomplete
	}
	return keys, k.Outcome
}
