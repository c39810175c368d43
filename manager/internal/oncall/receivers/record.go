package receivers

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// This file tells the audit log and the event log of a change, without its secrets.

func withoutSecrets(r api.ReceiverSettings) *api.ReceiverSettings {
	r.URL, r.Key, r.Password = "", "", ""
	return &r
}

// record notes a change. old is zero for an addition, and changed for a removal.
func (s *Store) record(ctx context.Context, name string, old, changed notify.Stored) {
	a, b := old.Settings, changed.Settings
	feature.Changed(ctx, "receiver", a.Name, b.Name)
	for what, sides := range map[string][2]string{
		"format":       {a.Format, b.Format},
		"host":         {hostOf(a.URL), hostOf(b.URL)},
		"server":       {a.Server, b.Server},
		"to":           {a.To, b.To},
		"from":         {a.From, b.From},
		"user":         {a.User, b.User},
		"severity":     {string(a.Severity), string(b.Severity)},
		"services":     {strings.Join(a.Services, ","), strings.Join(b.Services, ",")},
		"environments": {strings.Join(a.Environments, ","), strings.Join(b.Environments, ",")},
		"weekly":       {a.Weekly, b.Weekly},
	} {
		if sides[0] != sides[1] {
			feature.Changed(ctx, what, sides[0], sides[1])
		}
	}
	isEdit := old.ID != "" && changed.ID != ""
	if isEdit && a.URL+a.Key+a.Password != b.URL+b.Key+b.Password {
		feature.Changed(ctx, feature.SecretField, "", "replaced")
	}

	event := api.Event{Kind: events.ReceiverRemoved, Actor: feature.Caller(ctx).Name}
	switch {
	case old.ID == "":
		return
	case !isEdit:
		event.Message = "The receiver " + name + " was removed."
	case old.ID != changed.ID:
		event.Message = "The receiver " + name + " was replaced by one with another destination."
	case narrows(a, b):
		event.Kind = events.ReceiverNarrowed
		event.Message = "The receiver " + name + " now gets only: " + describeFilters(b) + "."
	default:
		return
	}
	s.o.Record(ctx, event)
}

// narrows reports whether a receiver would miss an alert that it used to get.
func narrows(old, changed api.ReceiverSettings) bool {
	return alerting.Worse(changed.Severity, cmp.Or(old.Severity, api.Info)) ||
		narrowsNames(old.Services, changed.Services) || narrowsNames(old.Environments, changed.Environments)
}

// narrowsNames reports whether a name that one list admits is not admitted by another.
func narrowsNames(old, changed []string) bool {
	admits := func(list []string, name string) bool {
		isLimited := slices.ContainsFunc(list, func(n string) bool { return !strings.HasPrefix(n, "!") })
		return !slices.Contains(list, "!"+name) && (!isLimited || slices.Contains(list, name))
	}
	// The empty name stands for those that neither list has.
	return slices.ContainsFunc(slices.Concat(old, changed, []string{""}), func(name string) bool {
		name = strings.TrimPrefix(name, "!")
		return admits(old, name) && !admits(changed, name)
	})
}

func describeFilters(r api.ReceiverSettings) string {
	var parts []string
	if len(r.Services) > 0 {
		parts = append(parts, "services "+strings.Join(r.Services, ","))
	}
	if len(r.Environments) > 0 {
		parts = append(parts, "environments "+strings.Join(r.Environments, ","))
	}
	if r.Severity != "" {
		parts = append(parts, "severity from "+string(r.Severity))
	}
	return strings.Join(parts, "; ")
}

// recordSettings notes their change.
func (s *Store) recordSettings(ctx context.Context, old, changed settings) {
	if old.TimeZone != changed.TimeZone {
		feature.Changed(ctx, "time zone", old.TimeZone, changed.TimeZone)
	}
	if old.PageURL != changed.PageURL {
		feature.Changed(ctx, "page URL", old.PageURL, changed.PageURL)
	}
	if old.Watchdog != changed.Watchdog {
		feature.Changed(ctx, "heartbeat", hostOf(old.Watchdog.URL), hostOf(changed.Watchdog.URL))
	}
	if old.Watchdog != changed.Watchdog && hostOf(old.Watchdog.URL) == hostOf(changed.Watchdog.URL) {
		feature.Changed(ctx, feature.SecretField, "", "replaced")
	}
}
