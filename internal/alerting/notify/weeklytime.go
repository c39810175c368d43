package notify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // The image has no time zones.
)

// This file says when a receiver gets its weekly message.

const daysInWeek = 7

// A weeklyTime is a time of one weekday in a zone.
type weeklyTime struct {
	day          time.Weekday
	hour, minute int
	zone         *time.Location
}

// parseWeeklyTime reads a text such as "mon 09:00 Europe/Berlin".
func parseWeeklyTime(text string) (w weeklyTime, _ error) {
	const shortestDay = 3

	fields := strings.Fields(text)
	if len(fields) != 3 {
		return w, errors.New("want a weekday, a time and a zone, such as mon 09:00 Europe/Berlin")
	}
	typed := strings.ToLower(fields[0])
	for len(typed) < shortestDay || !strings.HasPrefix(strings.ToLower(w.day.String()), typed) {
		if w.day++; w.day > time.Saturday {
			return w, fmt.Errorf("%.20q is no weekday: want one such as mon or Friday", fields[0])
		}
	}
	clock, err := time.Parse("15:04", fields[1])
	if err != nil {
		return w, fmt.Errorf("%.20q is no time of day: want one such as 09:00", fields[1])
	}
	w.hour, w.minute = clock.Hour(), clock.Minute()
	w.zone, err = ParseZone(fields[2])
	return w, err
}

// ParseZone reads the name of a time zone. The empty one is UTC.
func ParseZone(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name)
	if err != nil || zone == time.Local { // The managers of a group can have different local zones.
		return nil, fmt.Errorf("%.60q is no time zone: want a name such as Europe/Berlin or UTC", name)
	}
	return zone, nil
}

// String returns the form that parseWeeklyTime reads.
func (w weeklyTime) String() string {
	return fmt.Sprintf("%s %02d:%02d %s", strings.ToLower(w.day.String()[:3]), w.hour, w.minute, w.zone)
}

// last returns the latest such time that is not after now. A time that daylight saving skips or repeats comes once.
func (w weeklyTime) last(now time.Time) time.Time {
	year, month, today := now.In(w.zone).Date()
	back := int(now.In(w.zone).Weekday()-w.day+daysInWeek) % daysInWeek
	// A skipped time can stand for one on the day before, so the search begins a week ahead.
	for back -= daysInWeek; ; back += daysInWeek {
		if t := time.Date(year, month, today-back, w.hour, w.minute, 0, 0, w.zone); !t.After(now) {
			return t
		}
	}
}

// setWeeklyTimes sets the time in the choices of each target that gets the weekly message.
func (s Settings) setWeeklyTimes(targets []target, chosen []choices) error {
	all := names(targets)
	var chats []string
	for i, t := range targets {
		if isChat(t.format) {
			chats = append(chats, all[i])
		}
	}
	var errs []error
	for _, setting := range splitSettings(s.Weekly) {
		name, text, _ := strings.Cut(setting, "=")
		when, err := parseWeeklyTime(text)
		isKnown := false
		for i, t := range targets {
			if slices.Contains(chats, all[i]) && (name == all[i] || name == t.format) {
				chosen[i].setWeekly(when)
				isKnown = true
			}
		}
		if !isKnown {
			err = fmt.Errorf("want a chat, a mailbox or their format before the \"=\"; the manager has %s", cmp.Or(strings.Join(chats, ", "), "none"))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("--alert-weekly %q: %w", setting, err))
		}
	}
	return errors.Join(errs...)
}

// setWeekly replaces the time of the weekly message, and leaves a hint if there was another.
func (c *choices) setWeekly(when weeklyTime) {
	if c.weekly != nil && c.weekly.String() != when.String() {
		hint := fmt.Sprintf("--alert-weekly gives it two times, and %s replaces %s: a receiver gets one message a week.", when, c.weekly)
		c.hints = append(c.hints, hint)
	}
	c.weekly = &when
}
