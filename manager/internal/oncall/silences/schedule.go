package silences

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	week = 7
	day  = 24 * time.Hour
)

// A Schedule has the weekly windows of a silence that repeats, or of a threshold.
type Schedule struct {
	// days has the weekdays on which a window begins.
	days [week]bool
	// from and until are what the zone's clocks show, counted from the midnight before the window.
	from, until time.Duration
	zone        *time.Location
}

// NewSchedule checks r.
func NewSchedule(r api.SilenceRepeat) (*Schedule, error) {
	s := new(Schedule)
	if len(r.Weekdays) == 0 {
		return nil, errors.New("repeat: want at least one weekday, such as sun")
	}
	for _, text := range r.Weekdays {
		if err := s.addDays(text); err != nil {
			return nil, err
		}
	}
	var isStart, isEnd bool
	s.from, isStart = parseTimeOfDay(r.From)
	s.until, isEnd = parseTimeOfDay(r.Until)
	switch {
	case !isStart || !isEnd || s.from == day:
		return nil, fmt.Errorf("repeat from %.20q until %.20q: want two times of day, such as 02:00 and 04:30", r.From, r.Until)
	case s.from == s.until:
		return nil, fmt.Errorf("repeat: the window ends when it begins, at %s; a whole day is from 00:00 until 24:00", r.From)
	case s.until < s.from:
		s.until += day
	}
	var err error
	// LoadLocation takes these two for zones, but the managers of a group could differ in them.
	if s.zone, err = time.LoadLocation(r.TimeZone); err != nil || r.TimeZone == "" || r.TimeZone == "Local" {
		return nil, fmt.Errorf("time zone %.60q: want a name such as Europe/Berlin or UTC", r.TimeZone)
	}
	return s, nil
}

// dayRanges has the words for several weekdays.
var dayRanges = map[string]string{"day": "mon-sun", "daily": "mon-sun", "weekday": "mon-fri", "weekend": "sat-sun"}

// addDays adds a weekday, or a range such as mon-fri.
func (s *Schedule) addDays(typed string) error {
	text := strings.ToLower(strings.TrimSpace(typed))
	if days, isWord := dayRanges[strings.TrimSuffix(text, "s")]; isWord {
		text = days
	}
	firstText, lastText, isRange := strings.Cut(text, "-")
	if !isRange {
		lastText = firstText
	}
	first, isFirst := parseWeekday(firstText)
	last, isLast := parseWeekday(lastText)
	if !isFirst || !isLast {
		return fmt.Errorf("weekday %.20q: want one such as sun, a range such as mon-fri, or day", typed)
	}
	for d := first; d != last; d = (d + 1) % week {
		s.days[d] = true
	}
	s.days[last] = true
	return nil
}

// parseWeekday takes the first three letters or more, and the plural.
func parseWeekday(text string) (time.Weekday, bool) {
	const fewestLetters = 3

	for d := range time.Weekday(week) {
		if len(text) >= fewestLetters && strings.HasPrefix(strings.ToLower(d.String())+"s", text) {
			return d, true
		}
	}
	return 0, false
}

var timeOfDay = regexp.MustCompile(`^(\d?\d):([0-5]\d)$`)

// parseTimeOfDay takes 00:00 to 24:00.
func parseTimeOfDay(text string) (time.Duration, bool) {
	parts := timeOfDay.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return 0, false
	}
	hours, _ := strconv.Atoi(parts[1]) // The pattern admits only digits.
	minutes, _ := strconv.Atoi(parts[2])
	d := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
	return d, d <= day
}

// Repeat returns the schedule in the form that is stored and shown.
func (s *Schedule) Repeat() api.SilenceRepeat {
	text := func(d time.Duration) string {
		if d > day {
			d -= day
		}
		return fmt.Sprintf("%02d:%02d", int(d.Hours()), int(d.Minutes())%60)
	}
	r := api.SilenceRepeat{From: text(s.from), Until: text(s.until), TimeZone: s.zone.String()}
	for i := range week {
		if d := (time.Monday + time.Weekday(i)) % week; s.days[d] {
			r.Weekdays = append(r.Weekdays, strings.ToLower(d.String()[:3]))
		}
	}
	return r
}

// Has reports whether t lies in a window.
func (s *Schedule) Has(t time.Time) bool { return !t.Before(s.next(t).From) }

// next returns the window that has t, or else the first one after it.
func (s *Schedule) next(t time.Time) api.SilenceWindow {
	year, month, today := t.In(s.zone).Date()
	// Yesterday's window can reach into today. The loop ends within eight days, because some weekday is set.
	for date := time.Date(year, month, today-1, 0, 0, 0, 0, time.UTC); ; date = date.Add(day) {
		if !s.days[date.Weekday()] {
			continue
		}
		var w api.SilenceWindow
		w.From, _ = s.instants(date.Add(s.from))
		_, w.Until = s.instants(date.Add(s.until))
		if !w.Until.After(w.From) { // The clocks have skipped all of it. Schedulers then run their jobs right after the change.
			w.Until = w.From.Add(s.until - s.from)
		}
		if t.Before(w.Until) {
			return w
		}
	}
}

// instants returns when the zone's clocks first and last show a reading, which is given as a time in UTC. The two
// differ in the hour that repeats. For a reading that the clocks skip, both are the moment of the change.
func (s *Schedule) instants(reading time.Time) (first, last time.Time) {
	offsetAt := func(t time.Time) time.Duration {
		_, seconds := t.In(s.zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before := offsetAt(reading.Add(-day))
	after := offsetAt(reading.Add(day))
	first = reading.Add(-before)
	last = reading.Add(-after)
	isShownBefore := offsetAt(first) == before
	isShownAfter := offsetAt(last) == after
	switch {
	case isShownBefore && isShownAfter:
		return first, last
	case isShownBefore:
		return first, first
	case isShownAfter:
		return last, last
	}
	change, _ := first.In(s.zone).ZoneBounds()
	return change.UTC(), change.UTC()
}
