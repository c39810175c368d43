package consumers

import (
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// plan is the range of a query in stored steps. Both ends move back by the same rule, so adjacent
// ranges share no request and leave none out.
type plan struct {
	api.Period
	Every time.Duration
	now   time.Time
	// end is Until. If that is now, end is later, for the nodes whose clocks are ahead.
	end    time.Time
	tiers  []tier      // that may be used
	sliced []time.Time // the days whose slices may be used
}

func (s *Store) plan(q tally.UsageQuery, now time.Time) (p plan, err error) {
	p = plan{now: now, tiers: tiers}
	if q.Until.IsZero() || q.Until.After(now) {
		q.Until = now
	}
	if q.Since.After(q.Until) || q.Every < 0 {
		return p, fmt.Errorf("%w: since is not before until", tally.ErrUsageQuery)
	}
	q.Since = timerange.Later(q.Since, timerange.EarlierSet(timerange.EarlierSet(now, s.aged()).Add(-s.o.Retention-day), q.Until))
	finest := finestAt(q.Since, now)
	if q.By&(tally.ByNode|tally.ByRevision) != 0 || q.Node.Narrows() || q.Revision.Narrows() {
		p.tiers = tiers[:1]
		if finest != tiers[0] {
			return p, fmt.Errorf("%w: for consumers, nodes and revisions are kept for %v hours; use a later start, or leave out either of the two", tally.ErrUsageQuery, tally.DetailAge.Hours())
		}
	}
	p.Every = (q.Every + finest.step - 1).Truncate(finest.step)
	if p.Every > 0 && q.Until.Sub(q.Since)/p.Every > maxSteps {
		return p, fmt.Errorf("%w: the range has more than %d steps", tally.ErrUsageQuery, maxSteps)
	}
	if q.Since, err = s.moveBack(&p, q.Since); err != nil {
		return p, err
	}
	p.end = now.Add(maxAhead + usage.Step).Truncate(usage.Step)
	if q.Until.Before(now) {
		if p.end, err = s.moveBack(&p, q.Until); err != nil {
			return p, err
		}
	}
	err = s.use(false, func(*pebble.DB) error { return nil }) // finds the gaps
	p.Period = s.period(kindProcess, &q, q.Since, timerange.EarlierSet(p.end, now))
	return p, err
}

// finestAt returns the finest tier that has all of the next tier's step at some time. A range can
// both begin and end there.
func finestAt(at, now time.Time) tier {
	i := 0
	for i+1 < len(tiers) && !tiers[i].has(at.Truncate(tiers[i+1].step), now) {
		i++
	}
	return tiers[i]
}

// moveBack returns the start of the finest stored step that has t.
func (s *Store) moveBack(p *plan, t time.Time) (time.Time, error) {
	start := t.Truncate(finestAt(t, p.now).step).UTC()
	slice, ok := sliceAt(t)
	if !ok || !slice.from.After(start) {
		return start, nil
	}
	if whole, err := s.sliced(t.Truncate(day)); !whole || err != nil {
		return start, err
	}
	p.sliced = append(p.sliced, t.Truncate(day))
	return slice.from, nil
}

// firstStep returns the time of the first row, which lacks what precedes Since. Steps of up to a day
// begin at their multiples. Longer ones count from the first UTC day.
func (p *plan) firstStep() time.Time { return p.Since.Truncate(min(p.Every, day)) }

// piece is one step of a tier. In the first tier, it may be several.
type piece struct {
	tier
	from, to time.Time
}

// pieces covers a range with the coarsest steps that fit.
func (p *plan) pieces(from, to time.Time) (all []piece) {
	open := to.After(p.now.Add(maxAhead)) // Nothing is stored after it.
	fits := func(c piece) bool { return c.from.Equal(from) && (open || !c.to.After(to)) }
	for from.Before(to) {
		next := piece{tiers[0], from, timerange.EarlierSet(from.Truncate(tiers[1].step).Add(tiers[1].step), to)}
		for _, t := range p.tiers[1:] {
			if step := (piece{t, from.Truncate(t.step), from.Add(t.step)}); fits(step) {
				next = step
			}
		}
		if next.step < day && slices.ContainsFunc(p.sliced, from.Truncate(day).Equal) {
			if slice, _ := sliceAt(from); fits(slice) {
				next = slice
			}
		}
		all, from = append(all, next), next.to
	}
	return all
}
