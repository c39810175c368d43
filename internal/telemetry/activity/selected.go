package activity

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
)

// This file reads the windows of some services. Their sums over nodes and groups are computed for each call.

// ListOf is List for the gateways of the groups that a function selects.
func (a *Aggregator) ListOf(selects func(binnacle.Group) bool, by api.ActivityBy, w time.Duration) (api.ActivityList, error) {
	list, err := a.List(by, w)
	if err != nil {
		return list, err
	}
	v := &a.readings
	p := v.progressAt(aligned(time.Now()) * second)
	v.mu.Lock()
	defer v.mu.Unlock()
	isSelected := func(node binnacle.NodeID, group binnacle.Group) bool {
		if node == "" {
			return selects(group)
		}
		s := v.senders[node]
		return s != nil && (s.managed || s.Gateway) && selects(s.Group)
	}
	// sums returns a row for each backend of some aggregates. Those of groups have none, and so become one row.
	sums := func(of kind) (rows []api.ActivityRow) {
		parts := map[binnacle.BackendID][]*key{}
		for _, k := range v.keys.of(of) {
			if isSelected(k.id.node, k.id.group) {
				parts[k.id.backend] = append(parts[k.id.backend], k)
			}
		}
		if of == kindGroup && slices.ContainsFunc(parts[""], isOfTotal) {
			parts[""] = slices.DeleteFunc(parts[""], func(k *key) bool { return !isOfTotal(k) })
		}
		for _, backend := range slices.Sorted(maps.Keys(parts)) {
			if sum := v.sumLocked(parts[backend], w, p); sum != nil {
				rows = append(rows, api.ActivityRow{Backend: backend, Activity: sum})
			}
		}
		return rows
	}
	switch by {
	case api.ByCluster:
		list.Rows = append([]api.ActivityRow{}, sums(kindGroup)...)
	case api.ByBackend:
		list.Rows = append([]api.ActivityRow{}, sums(kindNodeBackend)...)
	default:
		list.Rows = slices.DeleteFunc(slices.Clone(list.Rows), func(r api.ActivityRow) bool { return !isSelected(r.Node, r.Group) })
	}
	return list, nil
}

// isOfTotal reports whether a group adds to others. The gateways behind a proxy count its requests too.
func isOfTotal(k *key) bool { return !dialect.IsProxy(k.id.group) }

// sumLocked adds up some aggregates, each in its own window. It returns nil if none has a point there.
func (v *readings) sumLocked(keys []*key, length time.Duration, p *progress) *api.Activity {
	var whole key
	var total sum
	var rate float64
	v.latency.reset()
	for _, k := range keys {
		w := v.windowLocked(length, p.endOf(k.id.scope()))
		if k.lastFed <= w.since {
			continue
		}
		before := total.requests()
		k.slots.addTo(&total, w, &v.latency)
		rate += float64(total.requests()-before) / v.secondsLocked(k.id.scope(), w)
		whole.total += k.total
		whole.touch(k.lastFed)
		whole.hasOtherBuckets = whole.hasOtherBuckets || k.hasOtherBuckets
	}
	if whole.lastFed == 0 {
		return nil
	}
	total.setLatency(&v.latency)
	if total.timed && !whole.hasOtherBuckets {
		krakend.SetRanges(&total.latency, v.latency.shareBelow)
	}
	activity := new(row).fill(&whole, &total, length, length.Seconds())
	activity.RequestsPerSecond = rate
	return activity
}
