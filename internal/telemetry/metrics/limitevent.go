package metrics

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
)

// Events records events for operators. The manager's event log implements it.
type Events interface {
	Append(context.Context, api.Event) (api.Event, error)
}

const (
	// limitEventInterval is the shortest time between two events about one sender's limit.
	// Partial successes and counters show it continuously.
	limitEventInterval = time.Hour
	// maxLimitEvents limits the events per round. A few are enough to reveal a
	// fleet-wide mistake.
	maxLimitEvents = 5
)

// limitEvent is the data of a series limit event.
type limitEvent struct {
	Sender string `json:"sender"`
	Series int64  `json:"series"`
	Limit  int64  `json:"limit"`
	// Metric is the sender's metric with the most series, and Attribute its label
	// with the most values.
	Metric    string   `json:"metric,omitempty"`
	Attribute string   `json:"attribute,omitempty"`
	Values    int      `json:"values,omitempty"`
	Examples  []string `json:"examples,omitempty"`
}

// recordLimitEvents records an event for each sender that has hit its series limit since
// the last call, unless it had one recently.
func (s *Store) recordLimitEvents(ctx context.Context, now time.Time) {
	for _, o := range s.table.drainLimited(now, maxLimitEvents) {
		d, message := s.explainLimit(o)
		s.log.Warn("a sender has reached its series limit", "sender", d.Sender, "series", d.Series, "limit", d.Limit, "metric", d.Metric, "attribute", d.Attribute, "values", d.Values)
		data, err := json.Marshal(d)
		if err != nil {
			data = nil // unreachable for strings and numbers
		}
		e := api.Event{Kind: events.MetricsSeriesLimit, Actor: "manager", Message: message, Data: data}
		if o.managed {
			e.Node = binnacle.NodeID(o.instance)
		}
		eventsink.Sink{Events: s.opts.Events, Log: s.log}.Record(ctx, e)
	}
}

// explainLimit explains why o reached its limit, by naming its largest metric and that
// metric's most varied label. For a shared limit it examines the largest sender.
func (s *Store) explainLimit(o *owner) (limitEvent, string) {
	d := limitEvent{Sender: o.name, Series: o.series.Load(), Limit: o.max}
	switch o {
	case s.table.all:
		d.Series, d.Limit = s.table.inMemory(), s.table.limit()
	case s.table.unmanaged:
		d.Series = o.weight()
	}
	of := ""
	largest := s.table.largest(o)
	if largest != o && largest != nil {
		of = ", most of them from " + largest.name
	}
	message := fmt.Sprintf("%s: %d series in memory, at most %d are allowed%s; points of new series are rejected", o.name, d.Series, d.Limit, of)
	if largest == nil {
		return d, message
	}
	c := s.table.census(largest)
	d.Metric, d.Attribute, d.Values, d.Examples = c.worst()
	if d.Attribute == "" {
		return d, message
	}
	return d, message + fmt.Sprintf("; attribute %q of %s has %d values, such as %q: send fewer, or raise the limit", d.Attribute, d.Metric, d.Values, d.Examples[0])
}

// census counts the series of an owner.
type census struct {
	metrics map[string]int                            // series by metric name
	values  map[string]map[string]map[string]struct{} // metric -> label -> values
	routes  map[string]int                            // series by endpoint
}

func (c *census) add(lbls labels.Labels) {
	name := lbls.Get(nameLabel)
	c.metrics[name]++
	if route := lbls.Get(routeLabel); route != "" {
		c.routes[route]++
	}
	if c.values[name] == nil {
		c.values[name] = map[string]map[string]struct{}{}
	}
	lbls.Range(func(l labels.Label) {
		// Skip labels that do not come from the sender's attributes.
		if l.Name == nameLabel || l.Name == leLabel || l.Name == quantileLabel || slices.Contains(identityLabels, l.Name) && l.Name != binnacle.LabelProcess {
			return
		}
		vs := c.values[name][l.Name]
		if vs == nil {
			vs = map[string]struct{}{}
			c.values[name][l.Name] = vs
		}
		if len(vs) < maxCounted {
			vs[l.Value] = struct{}{}
		}
	})
}

// maxCounted bounds the values counted of one label.
const maxCounted = 100_000

// worst returns the metric with the most series, the label of it with the most
// values, and a few of these. The attribute is "" where nothing differs.
func (c *census) worst() (metric, attribute string, values int, examples []string) {
	for _, name := range slices.Sorted(maps.Keys(c.metrics)) {
		if c.metrics[name] > c.metrics[metric] {
			metric = name
		}
	}
	for _, l := range slices.Sorted(maps.Keys(c.values[metric])) {
		if n := len(c.values[metric][l]); n > max(values, 1) {
			attribute, values = l, n
		}
	}
	if attribute == "" {
		return metric, "", 0, nil
	}
	examples = slices.Sorted(maps.Keys(c.values[metric][attribute]))
	return metric, attribute, values, examples[:min(3, len(examples))]
}

// drainLimited returns up to n owners that hit their limit since the last call and
// had no recent event.
func (t *table) drainLimited(now time.Time, n int) []*owner {
	if !t.limited.Swap(false) {
		return nil
	}
	t.ownersMu.Lock()
	defer t.ownersMu.Unlock()
	hit := []*owner{t.all, t.unmanaged}
	for _, k := range slices.Sorted(maps.Keys(t.owners)) {
		hit = append(hit, t.owners[k])
	}
	hit = slices.DeleteFunc(hit, func(o *owner) bool { return !o.limited.Swap(false) || now.Sub(o.reported) < limitEventInterval })
	hit = hit[:min(n, len(hit))]
	for _, o := range hit {
		o.reported = now
	}
	return hit
}

// largest returns the owner with the most series among those that share o's limit,
// which may be o.
func (t *table) largest(o *owner) *owner {
	if o != t.all && o != t.unmanaged {
		return o
	}
	t.ownersMu.Lock()
	defer t.ownersMu.Unlock()
	var among []*owner
	for _, other := range t.owners {
		if o == t.all || other.parent == o {
			among = append(among, other)
		}
	}
	if len(among) == 0 {
		return nil
	}
	return slices.MaxFunc(among, func(a, b *owner) int {
		return cmp.Or(cmp.Compare(a.series.Load(), b.series.Load()), cmp.Compare(b.name, a.name))
	})
}

// census counts the series of o. It holds the lock of their shard meanwhile.
func (t *table) census(o *owner) *census {
	c := &census{metrics: map[string]int{}, routes: map[string]int{}, values: map[string]map[string]map[string]struct{}{}}
	if t.traffic != nil {
		t.traffic.Streams(budget{t, o}, c.add)
	}
	sh := t.shardOf(o.instance)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, chain := range sh.buckets {
		for s := chain.head; s != nil; s = s.next {
			if s.owner == o {
				c.add(s.lbls)
			}
		}
	}
	return c
}
