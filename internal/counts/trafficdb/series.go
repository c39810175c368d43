package trafficdb

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// This file serves the gateways' own series.

func matches(matchers []*labels.Matcher, ls labels.Labels) bool {
	for _, m := range matchers {
		if !m.Matches(ls.Get(m.Name)) {
			return false
		}
	}
	return true
}

// join returns the labels of all parts, which have different names.
func join(parts ...labels.Labels) labels.Labels {
	all := labels.NewScratchBuilder(16)
	for _, ls := range parts {
		ls.Range(func(l labels.Label) { all.Add(l.Name, l.Value) })
	}
	all.Sort()
	return all.Labels()
}

// splitMatchers returns the matchers of some labels, and the others. It drops those that match anything.
func splitMatchers(all []*labels.Matcher, names ...string) (named, others []*labels.Matcher) {
	for _, m := range all {
		switch {
		case m.Type == labels.MatchRegexp && m.Value == ".*":
		case slices.Contains(names, m.Name):
			named = append(named, m)
		default:
			others = append(others, m)
		}
	}
	return named, others
}

// matchingNames returns the metrics that the matchers can select.
func matchingNames[T any](names map[string]T, matchers []*labels.Matcher) (found []string) {
	for name := range names {
		if !strings.Contains(name, " ") && !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel && !m.Matches(name) }) {
			found = append(found, name)
		}
	}
	return found
}

// Names returns the metrics that the matchers can select.
func (db *DB) Names(matchers ...*labels.Matcher) []string {
	db.mu.Lock()
	defer db.mu.Unlock()
	return append(matchingNames(db.shapes.byName, matchers), matchingNames(rollups, matchers)...)
}

func bandsOf(senders map[uint32]*Sender) []uint32 {
	var bands []uint32
	for id, s := range senders {
		if s.Node != "" {
			bands = append(bands, bandOf(id))
		}
	}
	slices.Sort(bands)
	return slices.Compact(bands)
}

// A Part is what a query reads of a series.
type Part uint8

// The parts. Counts and Sums are the floats of histograms, under the names of classic series.
const (
	Samples Part = iota
	Counts
	Sums
	// LabelsOnly is quick over any range, and its samples are meaningless.
	LabelsOnly
)

func (p Part) suffix() string { return [...]string{Counts: "_count", Sums: "_sum", LabelsOnly: ""}[p] }

// sampled returns the part of a range that can have samples.
func (r *reader) sampled(mint, maxt int64) (_, _ int64) {
	return max(mint, r.meta.kept[detailKept]+slack+1, r.db.oldest()), min(maxt, max(r.meta.alive, time.Now().UnixMilli())+hour)
}

// eachTrack calls f with the streams that match, one band at a time. f may lower room.
func (r *reader) eachTrack(mint, maxt int64, part Part, matchers []*labels.Matcher, room *int, f func(*Sender, *track) error) error {
	ofSender, ofShape := splitMatchers(matchers, senderLabels...)
	senders := r.senders(mint, maxt)
	maps.DeleteFunc(senders, func(_ uint32, s *Sender) bool { return !matches(ofSender, s.Labels) })
	bands, top := bandsOf(senders), minutes
	if len(bands) == 0 || mint > maxt {
		return nil
	}
	if part == LabelsOnly {
		top = hours
	}
	wanted := make([]bool, len(r.shapes))
	for _, name := range matchingNames(r.names, ofShape) {
		sel := selection{family: familyOf(name), buckets: part == Samples}
		for _, s := range r.names[name] {
			if wanted[s.id] = matches(ofShape, s.Labels); wanted[s.id] {
				sel.shards |= 1<<s.shard | 1<<commonShard
			}
		}
		for i := 0; i < len(bands) && sel.shards != 0; i++ {
			var ofBand [processesPerBand]*Sender
			for j := range uint32(processesPerBand) {
				ofBand[j] = senders[bands[i]*processesPerBand+j]
			}
			sel.bands = bands[i : i+1]
			tracks, err := r.tracks(sel, mint, maxt, top, *room, func(x *row) bool {
				return int(x.shape) < len(wanted) && wanted[x.shape] && ofBand[x.process%processesPerBand] != nil
			})
			for _, t := range tracks {
				if err == nil {
					err = cmp.Or(f(ofBand[t.process%processesPerBand], t), r.ctx.Err())
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Select returns the matching series that have samples in the range of h, sorted by their labels.
func (db *DB) Select(ctx context.Context, h storage.SelectHints, part Part, matchers ...*labels.Matcher) storage.SeriesSet {
	var all []storage.Series
	err := db.read(ctx, func(r *reader) error {
		var c cursor
		mint, maxt := r.sampled(h.Start, h.End)
		room := 16 * db.o.MaxSamples
		all = nil
		if err := r.eachRollupSeries(h, part, matchers, &room, func(s *rollupSeries) { all = append(all, s) }); err != nil {
			return err
		}
		return r.eachTrack(mint, maxt, part, matchers, &room, func(sender *Sender, t *track) error {
			suffix := part.suffix()
			c.shorten(t, mint)
			if !c.next() || suffix != "" && t.shape.Kind == Counter {
				return nil
			}
			s := &series{t, join(sender.Labels, t.shape.Labels), mint, part}
			if suffix != "" {
				s.labels = labels.NewBuilder(s.labels).Set(nameLabel, t.shape.name()+suffix).Labels()
			}
			if part == LabelsOnly {
				t.log = nil
			}
			all, room = append(all, s), room-len(t.log)-trackBytes
			if room < 0 {
				return errTooLarge
			}
			return nil
		})
	})
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	slices.SortFunc(all, func(a, b storage.Series) int { return labels.Compare(a.Labels(), b.Labels()) })
	return &seriesSet{rest: all}
}

// Labels calls f with the labels of the senders and shapes that have matching series from mint to
// maxt. Without matchers, those of the gateways' own series are exact only to the day.
func (db *DB) Labels(ctx context.Context, mint, maxt int64, matchers []*labels.Matcher, f func(labels.Labels, *Shape)) error {
	return db.read(ctx, func(r *reader) error {
		err := r.eachRollupSeries(storage.SelectHints{Start: mint, End: maxt}, LabelsOnly, matchers, new(math.MaxInt), func(s *rollupSeries) { f(s.labels, s.view.layout()) })
		if err != nil {
			return err
		}
		mint, maxt := r.sampled(mint, maxt)
		if len(matchers) == 0 {
			r.allLabels(mint, maxt, f)
			return nil
		}
		var c cursor
		seen, room := map[any]bool{}, math.MaxInt
		return r.eachTrack(mint, maxt, LabelsOnly, matchers, &room, func(sender *Sender, t *track) error {
			if seen[sender] && seen[t.shape] {
				return nil
			}
			c.open(t, mint)
			if c.next() {
				seen[sender], seen[t.shape] = true, true
				f(sender.Labels, nil)
				f(t.shape.Labels, t.shape)
			}
			return nil
		})
	})
}

func (r *reader) allLabels(mint, maxt int64, f func(labels.Labels, *Shape)) {
	senders := r.senders(mint, maxt)
	maps.DeleteFunc(senders, func(_ uint32, s *Sender) bool { return s.Node == "" })
	if len(senders) == 0 {
		return
	}
	for _, s := range senders {
		f(s.Labels, nil)
	}
	r.db.mu.Lock()
	defer r.db.mu.Unlock()
	for _, name := range matchingNames(r.names, nil) {
		for _, s := range r.names[name] {
			if s.usedOn+day+sparse.MaxAge.Milliseconds() > mint {
				f(s.Labels, s)
			}
		}
	}
}

// seriesSet implements storage.SeriesSet. It joins the streams with equal labels, such as those
// before and after a change of bounds.
type seriesSet struct{ at, rest []storage.Series }

func (s *seriesSet) Next() bool {
	n := min(len(s.rest), 1)
	for n < len(s.rest) && labels.Equal(s.rest[n].Labels(), s.rest[0].Labels()) {
		n++
	}
	s.at, s.rest = s.rest[:n], s.rest[n:]
	return n > 0
}

func (s *seriesSet) At() storage.Series {
	if len(s.at) == 1 {
		return s.at[0]
	}
	return storage.ChainedSeriesMerge(s.at...)
}

func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }

// Newest returns the time of the newest export, or 0.
func (db *DB) Newest() (at int64) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, p := range db.senders {
		at = max(at, p.newest)
	}
	return at
}

// ShapeOf returns the newest shape of a series, or nil.
func (db *DB) ShapeOf(series labels.Labels) *Shape {
	db.mu.Lock()
	all := db.shapes.byName[series.Get(nameLabel)]
	db.mu.Unlock()
	series = labels.NewBuilder(series).Del(senderLabels...).Labels()
	for _, s := range slices.Backward(all) {
		if labels.Equal(s.Labels, series) {
			return s
		}
	}
	return nil
}
