package timerange

import "time"

const day = 24 * time.Hour

// StartOfDay returns when a day begins in a zone. It normalizes the date as time.Date does, which would
// guess where daylight saving skips or repeats that midnight.
func StartOfDay(year int, month time.Month, dayOfMonth int, zone *time.Location) time.Time {
	const zoneUnit = 15 * time.Minute // All of today's zones are a multiple of it from UTC.
	midnight := time.Date(year, month, dayOfMonth, 0, 0, 0, 0, time.UTC)
	t := midnight.Add(-day).In(zone)
	for wallClock(t).Before(midnight) {
		t = t.Add(zoneUnit)
	}
	return t
}

// wallClock returns the time in UTC that reads as t does in its zone.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// EndOfStep returns the end of the step that has t, by the clocks of t's zone. Steps of whole days end at
// midnight, counted from the day of t, and others at their multiples. So daylight saving changes the length
// of a step, unless that is an hour or less.
func EndOfStep(t time.Time, step time.Duration) time.Time {
	if step%day == 0 {
		return StartOfDay(t.Year(), t.Month(), t.Day()+int(step/day), t.Location())
	}
	start := wallClock(t).Truncate(step)
	end := t.Add(start.Add(step).Sub(wallClock(t)))
	_, change := t.ZoneBounds()
	if !change.After(t) || change.After(end) {
		return end
	}
	skipsTheEnd := !wallClock(change).Before(start.Add(step))
	if skipsTheEnd || step <= time.Hour {
		return change
	}
	return change.Add(start.Add(step).Sub(wallClock(change)))
}
