package timerange

import (
	"cmp"
	"fmt"
	"time"
)

// FormsAhead describes the times that Ahead takes.
const FormsAhead = `a duration from now such as 2h, a time of day such as 22:00, or a date such as "2030-01-02 22:00"`

// Ahead is Parse for a range in the future. Durations count from now. A time of day is its next
// occurrence, for until after the start. The current minute has not passed yet.
func Ahead(from, until string, now time.Time) (start, end time.Time, err error) {
	next := func(text string, after time.Time) (time.Time, bool) {
		if d, ok := Duration(text); ok {
			return now.Add(d), true
		}
		if t, ok := timeOfDay(text, after.In(now.Location()).AddDate(0, 0, 1)); ok || text == "" {
			return t, true
		}
		return anyForm(text, now)
	}
	start, ok := next(from, now.Add(-time.Minute))
	if !ok {
		return start, end, fmt.Errorf("from %q: want %s", from, FormsAhead)
	}
	if end, ok = next(until, cmp.Or(start, now)); !ok {
		return start, end, fmt.Errorf("until %q: want %s", until, FormsAhead)
	}
	return start, end, nil
}
