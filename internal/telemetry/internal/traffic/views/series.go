package views

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file serves the gateways' own series.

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

// eachMatching calls f with the streams that match. f may lower room.
func (r snapshot) eachMatching(mint, maxt int64, part Part, matchers []*labels.Matcher, room *int, f func(*rowstore.Sender, *rowstore.Track) error) error {
	return r.EachTrack(r.trackQuery(mint, maxt, part, matchers), room, f)
}

func (r snapshot) trackQuery(mint, maxt int64, part Part, matchers []*labels.Matcher) rowstore.TrackQuery {
	ofSender, ofAttrSet := splitMatchers(matchers, rowstore.SenderLabels...)
	return rowstore.TrackQuery{
		Names:   matchingNames(r.Metrics(), ofAttrSet),
		Sender:  func(s *rowstore.Sender) bool { return matches(ofSender, s.Labels) },
		AttrSet: func(s *rowstore.AttrSet) bool { return matches(ofAttrSet, s.Labels) },
		MinTime: mint,
		MaxTime: maxt,
		Buckets: part == Samples,
		Coarse:  part == LabelsOnly,
	}
}

// Select returns the matching series that have samples in the range of h, sorted by their labels.
func (qr *Querier) Select(ctx context.Context, h storage.SelectHints, part Part, matchers ...*labels.Matcher) storage.SeriesSet {
	var all []storage.Series
	err := qr.read(ctx, func(r snapshot) error {
		var c rowstore.Cursor
		mint, maxt := r.Sampled(h.Start, h.End)
		room := qr.maxBytes
		all = nil
		if err := r.eachRollupSeries(h, part, matchers, &room, func(s *rollupSeries) { all = append(all, s) }); err != nil {
			return err
		}
		if part == LabelsOnly {
			err := r.eachExpiredSeries(h.Start, h.End, matchers, &room, func(ls labels.Labels, _ *Rollup) { all = append(all, storage.NewListSeries(ls, nil)) })
			if err != nil {
				return err
			}
		}
		return r.eachMatching(mint, maxt, part, matchers, &room, func(sender *rowstore.Sender, t *rowstore.Track) error {
			suffix := part.suffix()
			c.Shorten(t, mint)
			if !c.Next() || (suffix != "" && t.AttrSet.Kind == rowstore.KindCounter) {
				return nil
			}
			s := &series{t, join(sender.Labels, t.AttrSet.Labels), mint, part}
			if suffix != "" {
				s.labels = labels.NewBuilder(s.labels).Set(rowstore.NameLabel, t.AttrSet.Name()+suffix).Labels()
			}
			if part == LabelsOnly {
				t.DropRows()
			}
			all, room = append(all, s), room-t.Bytes()
			if room < 0 {
				return rowstore.ErrTooLarge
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

// Labels calls f with the labels of the senders and attribute sets that have matching series from mint to
// maxt. Without matchers, those of the gateways' own series are exact only to the day.
func (qr *Querier) Labels(ctx context.Context, mint, maxt int64, matchers []*labels.Matcher, f func(labels.Labels, *rowstore.AttrSet)) error {
	return qr.read(ctx, func(r snapshot) error {
		err := r.eachRollupSeries(storage.SelectHints{Start: mint, End: maxt}, LabelsOnly, matchers, new(math.MaxInt), func(s *rollupSeries) { f(s.labels, s.view.layout()) })
		if err == nil {
			err = r.eachExpiredSeries(mint, maxt, matchers, nil, func(ls labels.Labels, roll *Rollup) { f(ls, roll.layout()) })
		}
		if err != nil {
			return err
		}
		mint, maxt := r.Sampled(mint, maxt)
		if len(matchers) == 0 {
			r.allLabels(mint, maxt, f)
			return nil
		}
		var c rowstore.Cursor
		seen, room := map[any]bool{}, math.MaxInt
		return r.eachMatching(mint, maxt, LabelsOnly, matchers, &room, func(sender *rowstore.Sender, t *rowstore.Track) error {
			if seen[sender] && seen[t.AttrSet] {
				return nil
			}
			c.Open(t, mint)
			if c.Next() {
				seen[sender], seen[t.AttrSet] = true, true
				f(sender.Labels, nil)
				f(t.AttrSet.Labels, t.AttrSet)
			}
			return nil
		})
	})
}

func (r snapshot) allLabels(mint, maxt int64, f func(labels.Labels, *rowstore.AttrSet)) {
	senders := r.Senders(mint, maxt)
	maps.DeleteFunc(senders, func(_ uint32, s *rowstore.Sender) bool { return s.Node == "" })
	if len(senders) == 0 {
		return
	}
	for _, s := range senders {
		f(s.Labels, nil)
	}
	for _, name := range matchingNames(r.Metrics(), nil) {
		r.EachUsed(name, mint, func(s *rowstore.AttrSet) { f(s.Labels, s) })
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
