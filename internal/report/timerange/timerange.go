// Package timerange parses the "since" and "until" of commands and routes. Each is a
// Duration before now, a time of day, a date, or a time in RFC 3339. Callers choose the
// defaults and the time zone. All other durations of commands and routes are also parsed here.
// It has the arithmetic of times, spans and sets of spans too.
package timerange

import (
	"fmt"
	"time"
)

// Forms lists what Parse accepts, for help texts and errors.
const Forms = "a duration (90m, 2d), a time of day (10:20), a date (2026-01-31 10:20), today, yesterday or RFC 3339"

// Parse returns the range that since and until name. An empty text gives the zero time.
//
// The words today and yesterday stand for the start of that day.
// Durations count back from now. Times without a zone are in the zone of now, and a time of
// day is its most recent occurrence. If that puts until before since, as with 10:20 and 10:40
// at 10:30, until is the next occurrence.
func Parse(since, until string, now time.Time) (from, to time.Time, err error) {
	if from, err = Time(since, now); err != nil {
		return time.Time{}, time.Time{}, fmt.Errorf("since %w", err)
	}
	if to, err = Time(until, now); err != nil {
		return time.Time{}, time.Time{}, fmt.Errorf("until %w", err)
	}
	if from.IsZero() || to.IsZero() || to.After(from) {
		return from, to, nil
	}
	if next, ok := timeOfDay(until, now.AddDate(0, 0, 1)); ok && to.Before(from) && next.After(from) {
		return from, next, nil
	}
	return time.Time{}, time.Time{}, fmt.Errorf("since %q is not before until %q", since, until)
}

// Time parses one end of a range, as Parse does. Times before 1970 become its first second.
func Time(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, ok := anyForm(text, now)
	if !ok {
		return time.Time{}, fmt.Errorf("%q: want %s", text, Forms)
	}
	// No store has anything older, and the zero time stays free to mean "not given".
	if epoch := time.Unix(1, 0); t.Before(epoch) {
		return epoch, nil
	}
	return t, nil
}

func anyForm(text string, now time.Time) (time.Time, bool) {
	switch text {
	case "now":
		return now, true
	case "today":
		return StartOfDay(now.Year(), now.Month(), now.Day(), now.Location()), true
	case "yesterday":
		return StartOfDay(now.Year(), now.Month(), now.Day()-1, now.Location()), true
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return StartOfDay(date.Year(), date.Month(), date.Day(), now.Location()), true
	}
	if d, ok := Duration(text); ok {
		return now.Add(-d), true
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, true
		}
	}
	return timeOfDay(text, now)
}

// timeOfDay returns the most recent occurrence of a time such as 10:20 or 10:20:30.
func timeOfDay(text string, now time.Time) (time.Time, bool) {
	clock, err := time.Parse(time.TimeOnly, text)
	if err != nil {
		if clock, err = time.Parse("15:04", text); err != nil {
			return time.Time{}, false
		}
	}
	on := func(day int) time.Time {
		return time.Date(now.Year(), now.Month(), day, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), now.Location())
	}
	if t := on(now.Day()); !t.After(now) {
		return t, true
	}
	return on(now.Day() - 1), true
}
