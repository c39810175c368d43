package consumers

import (
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// sliceTier divides the last and the first UTC day of a month wherever a time zone has its
// midnight. Months are therefore exact in every zone for as long as days are kept, with no
// setting that managers could disagree on.
var sliceTier = tier{'s', day, tiers[len(tiers)-1].keep}

// cuts are the ends of the slices, from the turn of the month in UTC and in order.
var cuts = func() []time.Duration {
	all := []time.Duration{-day, day}
	for offset := -12 * time.Hour; offset <= 14*time.Hour; offset += time.Hour {
		all = append(all, -offset)
	}
	// Source: the IANA time zone database, with daylight saving.
	for _, hours := range []float64{-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75} {
		all = append(all, -time.Duration(hours*float64(time.Hour)))
	}
	slices.Sort(all)
	return all
}()

// sliceAt returns the slice that has t, if the day of t has slices.
func sliceAt(t time.Time) (piece, bool) {
	year, month, _ := t.UTC().Add(day).Date()
	turn := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
	i, _ := slices.BinarySearch(cuts, t.Sub(turn)+1)
	if i == len(cuts) {
		return piece{}, false
	}
	return piece{sliceTier, turn.Add(cuts[i-1]), turn.Add(cuts[i])}, true
}

// requestsBetween adds up the sums of some keys.
func requestsBetween(it *pebble.Iterator, lower, upper []byte) (usage.Counts, error) {
	var total sum
	err := between(it, lower, upper, func(_, value []byte) error { return total.MergeNewer(value) })
	return total.Counts, err
}

// sliced reports whether the slices of a day have all its requests. Older versions write none.
func (s *Store) sliced(start time.Time) (whole bool, err error) {
	whole = true
	err = s.use(false, func(db *pebble.DB) error {
		it, err := db.NewIter(nil)
		if err != nil {
			return err
		}
		days, end := tiers[len(tiers)-1], start.Add(day)
		all, err1 := requestsBetween(it, days.key(start), days.key(end))
		parts, err2 := requestsBetween(it, sliceTier.key(start), sliceTier.key(end))
		whole = all.Requests() == parts.Requests()
		return errors.Join(err1, err2, it.Close())
	})
	return whole, err
}

// VerdictsIn counts the requests of an objective in a range. Its ends move back to whole hours, or
// to quarters of an hour near the turn of a month.
func (s *Store) VerdictsIn(o Objective, since, until time.Time) (c api.ObjectiveCounts, p api.Period, err error) {
	err = s.use(false, func(db *pebble.DB) error {
		it, err := db.NewIter(nil)
		if err != nil {
			return err
		}
		defer it.Close()
		count := func(of Series, from, to time.Time) api.ObjectiveCounts {
			counts, failed := requestsBetween(it, of.key(o.ID, from), of.key(o.ID, to))
			err = errors.Join(err, failed)
			return verdictsOf(counts)
		}
		// end also returns the requests of its hour that precede it.
		end := func(t time.Time) (time.Time, api.ObjectiveCounts) {
			hour := t.Truncate(time.Hour)
			all := count(Hours, hour, hour.Add(time.Hour))
			if now := time.Now(); t.After(now) {
				return now, all
			} else if count(quarters, hour, hour.Add(time.Hour)) == all {
				return t.Truncate(quarters.Step), count(quarters, hour, t)
			}
			return hour, api.ObjectiveCounts{}
		}
		from, head := end(since)
		to, tail := end(until)
		p = s.period(kindVerdictProcess, &tally.UsageQuery{Scope: tally.OfGroup(o.ID.Group)}, from, to)
		p.Final = p.Final && !timerange.Later(from, o.Reported[0].From).Before(o.KeptSince)
		c = count(Hours, since, until)
		c.Requests += tail.Requests - head.Requests
		c.Failed += tail.Failed - head.Failed
		c.Slow += tail.Slow - head.Slow
		return err
	})
	return c, p, err
}
