package views

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file answers a RateQuery with long windows from counted rows, which is exact and needs no samples.
// The value of a step depends on its own window alone, whatever the other steps are.

// windows returns the ranges that are counted for the steps. Their edges are those of the store's
// steps, like the samples of a roll-up, and they end where all gateways have reported.
func (e *rates) windows() (all []span) {
	now := time.Now().UnixMilli()
	_, shown := e.db.Reported(nil)
	e.dependence.noteProvisional(shown.UnixMilli())
	for i := range e.Steps {
		end := e.end(i)
		w := span{traffic.Floor(end-e.Window, traffic.Step), traffic.Floor(end, traffic.Step)}
		if end <= now+traffic.Minute {
			w.to = max(min(w.to, shown.UnixMilli()), w.from+traffic.Step)
		}
		all = append(all, w)
	}
	return all
}

// A counting is the state of rates.count.
type counting struct {
	*rates
	windows  []span
	written  []span
	counter  *rowstore.Counter[string]
	labelsOf labelsByKey
	groups   map[*rowstore.CounterGroup]*countedGroup
	// exporting has the senders with an export in the window of each step, in order.
	exporting [][]int32
	// countedUntil is the end of the last piece that was read.
	countedUntil int64
}

type countedGroup struct {
	rate    *Rate // nil until it has a value
	lastRow int64 // the end of the last piece in which it has a row
}

// count answers the query from counted rows.
func (e *rates) count() error {
	c := counting{rates: e, windows: e.windows(), written: e.written(), groups: map[*rowstore.CounterGroup]*countedGroup{}, exporting: make([][]int32, e.Steps)}
	c.countedUntil = c.idleSince(0)
	var by rowstore.Grouping[string]
	by, c.labelsOf = e.seriesGrouping(e.Name(), e.Matchers, e.By)
	if by.Raw && e.Buckets {
		by.AttrSetKey = c.labelsOf.byLayout(by.AttrSetKey)
	}
	c.counter = rowstore.NewCounter(e.Reader, c.countedUntil, c.windows[e.Steps-1].to+traffic.Day, by)

	// Windows that overlap much share their pieces. Others are read one by one, so that the edges of
	// their neighbors do not force them into finer tiers.
	together := e.Steps
	if e.Window < 2*e.Step {
		together = 1
	}
	for first := 0; first < e.Steps; first += together {
		if err := c.countSteps(first, first+together); err != nil {
			return err
		}
	}
	if e.Instant && by.Raw {
		return e.addIdle()
	}
	return nil
}

// idleSince returns the time after which a series needs a row in order to be zero at a step, and not missing.
func (c *counting) idleSince(step int) int64 {
	days := int64(1)
	if roll := rollups[c.Name()]; roll != nil && !roll.IsCounter() {
		days = idleDays
	}
	return traffic.Floor(c.windows[step].from, traffic.Day) - days*traffic.Day
}

// edges returns the times at which the rows of some windows are cut into pieces, in order. The
// pieces also cover the time since the last that was read.
func (c *counting) edges(windows []span) []int64 {
	all := []int64{min(c.countedUntil, windows[0].from)}
	for _, w := range windows {
		all = append(all, w.from, w.to)
	}
	from, to := all[0], windows[len(windows)-1].to
	for day := traffic.Ceil(from, traffic.Day); day < min(to, c.idleSince(c.Steps-1)+1); day += traffic.Day {
		all = append(all, day)
	}
	for _, s := range c.written {
		all = append(all, min(max(s.from, from), to), min(max(s.to, from), to))
	}
	// Where only hours or days are kept, an edge has the period around it.
	for i, t := range all {
		unit := c.Resolution(t)
		all[i] = traffic.Floor(t, unit)
		all = append(all, traffic.Ceil(t, unit))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// countSteps answers the steps from first up to end.
func (c *counting) countSteps(first, end int) error {
	edges := c.edges(c.windows[first:end])
	begun := first // The windows from first up to begun overlap the piece.
	for i, to := range edges[1:] {
		piece := span{edges[i], to}
		for begun < end && c.windows[begun].from < piece.to {
			begun++
		}
		isWritten := slices.ContainsFunc(c.written, func(s span) bool { return s.from < piece.to && piece.to <= s.to })
		if !isWritten {
			if err := c.countPiece(piece, first, begun); err != nil {
				return err
			}
		}
		c.countedUntil = piece.to
		for ; first < begun && c.windows[first].to <= piece.to; first++ {
			if err := c.addZeros(first); err != nil {
				return err
			}
		}
	}
	return nil
}

// countPiece adds the rows of a piece to the steps from first up to end.
func (c *counting) countPiece(piece span, first, end int) error {
	c.counter.SetBuckets(c.Buckets && first < end)
	if err := c.counter.Count(piece.from, piece.to); err != nil {
		return err
	}
	for _, filled := range c.counter.Filled {
		g := c.groups[filled]
		if g == nil {
			g = new(countedGroup)
			c.groups[filled] = g
		}
		g.lastRow = max(g.lastRow, piece.to)
		for step := first; step < end; step++ {
			if err := c.findRate(filled, g); err != nil {
				return err
			}
			sum := &g.rate.steps[step]
			had := len(sum.Buckets)
			sum.Merge(&filled.Accumulator, c.weight(c.windows[step], piece))
			c.room -= bucketBytes * (len(sum.Buckets) - had)
		}
	}
	if c.room < 0 {
		return rowstore.ErrTooLarge
	}
	for step := first; step < end; step++ {
		all := slices.AppendSeq(c.exporting[step], maps.Keys(c.counter.Exporting))
		slices.Sort(all)
		c.exporting[step] = slices.Compact(all)
	}
	return nil
}

// findRate sets the series to which a group adds.
func (c *counting) findRate(of *rowstore.CounterGroup, g *countedGroup) (err error) {
	if g.rate != nil {
		return nil
	}
	layout := of.Layout
	if roll := rollups[c.Name()]; roll != nil {
		layout = roll.layout()
	}
	g.rate, err = c.group(c.labelsOf[c.counter.Key(of.Sender)], c.labelsOf[c.counter.Key(of.AttrSet)], layout)
	return err
}

// addZeros gives a value at a step to each group that is idle while its senders export.
func (c *counting) addZeros(step int) error {
	since := c.idleSince(step)
	for of, g := range c.groups {
		_, exports := slices.BinarySearch(c.exporting[step], of.Sender)
		if !exports || g.lastRow <= since {
			continue
		}
		err := c.findRate(of, g)
		if errors.Is(err, rowstore.ErrMixed) { // Its series goes on with other bounds.
			continue
		}
		if err != nil {
			return err
		}
		g.rate.steps[step].Coarsen(traffic.CountScale)
	}
	c.exporting[step] = nil
	return nil
}

// written returns the times of which the TSDB adds the same requests to a roll-up as the rows would.
func (e *rates) written() (all []span) {
	if _, isRollup := rollups[e.Name()]; isRollup && !e.covered {
		for _, s := range e.Cutovers() {
			if s.Serial > 0 {
				all = append(all, span{traffic.Floor(s.First, traffic.Step), s.At()})
			}
		}
	}
	return all
}

// weight returns what the count of a piece is multiplied by in a window. A window that cuts an hour or a
// day without detail gets its share of it.
func (e *rates) weight(window, piece span) float64 {
	share := float64(min(window.to, piece.to)-max(window.from, piece.from)) / float64(piece.to-piece.from)
	if e.PerSecond {
		return share * float64(traffic.Second) / float64(window.to-window.from)
	}
	return share
}

// addIdle adds zeros for the gateways' own series that exist at the end of the only window.
func (e *rates) addIdle() error {
	var c rowstore.Cursor
	const lookback = 5 * traffic.Minute // of PromQL
	mint, maxt := e.Sampled(e.Start-lookback, e.Start)
	return e.eachMatching(mint, maxt, LabelsOnly, e.Matchers, &e.room, func(sender *rowstore.Sender, t *rowstore.Track) error {
		c.Open(t, mint)
		if !c.Next() {
			return nil
		}
		g, err := e.group(sender.Labels, t.AttrSet.Labels, t.AttrSet)
		if err == nil {
			g.steps[0].Coarsen(traffic.CountScale)
		}
		return err
	})
}
