package objectives

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// This file keeps the objectives that are set in the manager.

const (
	// settingsPrefix begins their keys in the control state.
	settingsPrefix = "objectives/"
	// maxSettings bounds the memory of the ledger, at about 100 KB for each.
	maxSettings   = 500
	maxNameBytes  = 500
	day           = 24 * time.Hour
	defaultWindow = 30 * day
)

// A setting is the stored form of an objective. Its fields mean what those of api.ObjectiveSetting do.
type setting struct {
	Group   binnacle.Group `json:"group"`
	Name    string         `json:"name"`
	Target  float64        `json:"target"`
	Latency float64        `json:"latency_seconds,omitempty"`
	Window  float64        `json:"window_seconds"`

	WithoutPlanned bool `json:"without_planned,omitempty"`
}

func (set setting) id() api.ObjectiveID { return api.ObjectiveID{Group: set.Group, Name: set.Name} }

// version is "" for a setting that counts as absent.
func (set setting) version() string {
	if set.check() != nil {
		return ""
	}
	return etag.Of(set.Target, set.Latency, set.Window, set.WithoutPlanned)
}

func keyOf(id api.ObjectiveID) string {
	return url.PathEscape(string(id.Group)) + "/" + url.PathEscape(id.Name)
}

func openSettings(ctx context.Context, o Options) (*objects.Store[setting], error) {
	return objects.Open(ctx, o.State, objects.Kind[setting]{
		Prefix: settingsPrefix, Plural: "objectives", Limit: maxSettings, Version: setting.version,
		Name:  func(set setting) string { return keyOf(set.id()) },
		Group: func(set *setting) *binnacle.Group { return &set.Group }, Services: o.Services,
		Audit: func(ctx context.Context, _ string, old, changed setting) {
			feature.Changed(ctx, "objective", old.String(), changed.String())
		},
	}, o.Log)
}

func durationOf(seconds float64) time.Duration {
	return time.Duration(math.Round(seconds * float64(time.Second)))
}

func (set setting) terms() usage.Objective {
	return usage.Objective{Target: set.Target, Latency: durationOf(set.Latency), Window: durationOf(set.Window)}
}

func (set setting) subject() verdicts.Subject {
	subject := verdicts.Subject{Group: set.Group, Latency: durationOf(set.Latency)}
	if !set.id().CoversService() {
		subject.Method, subject.Route, _ = strings.Cut(set.Name, " ")
	}
	return subject
}

func subjectsOf(all []setting) []verdicts.Subject {
	subjects := make([]verdicts.Subject, len(all))
	for i, set := range all {
		subjects[i] = set.subject()
	}
	return subjects
}

// String returns the terms for people, or "" for the zero value.
func (set setting) String() string {
	if set == (setting{}) {
		return ""
	}
	terms := set.terms()
	text := fmt.Sprintf("%v %%", set.Target)
	if terms.Latency > 0 {
		text += fmt.Sprintf(" within %v", terms.Latency)
	}
	if terms.Window%day == 0 {
		text += fmt.Sprintf(" over %dd", terms.Window/day)
	} else {
		text += fmt.Sprintf(" over %dh", terms.Window/time.Hour)
	}
	if set.WithoutPlanned {
		text += ", without planned harm"
	}
	return text
}

// nameOf returns the name of an objective as it is stored. A route without a method is that of GET.
func nameOf(typed string) string {
	typed = strings.TrimSpace(typed)
	if strings.HasPrefix(typed, "/") {
		return "GET " + typed
	}
	if method, route, isEndpoint := strings.Cut(typed, " "); isEndpoint {
		return strings.ToUpper(method) + " " + strings.TrimSpace(route)
	}
	return cmp.Or(typed, api.ServiceObjective)
}

// check says what is wrong with a setting. Its comparisons are written so that NaN fails them.
func (set setting) check() error {
	method, route, _ := strings.Cut(set.Name, " ")
	isEndpoint := tally.Method(method) == method && route != "" && len(set.Name) <= maxNameBytes && binnacle.Line(route) == route
	isTarget := set.Target >= usage.MinTarget && set.Target < 100
	isWindow := set.Window >= usage.MinWindow.Seconds() && set.Window <= usage.MaxWindow.Seconds() && math.Mod(set.Window, time.Hour.Seconds()) == 0
	switch {
	case !set.id().CoversService() && !isEndpoint:
		return fmt.Errorf("the name is %.100q: want service, latency, or a method and a route of up to %d bytes, such as GET /orders/{id}", set.Name, maxNameBytes)
	case set.Name == api.LatencyObjective && set.Latency == 0:
		return errors.New("the objective latency needs a latency, such as 500ms; the one for failures is called service")
	case !isTarget:
		return fmt.Errorf("the target is %v: want a percentage from 50 to below 100, such as 99.9", set.Target)
	case !isWindow:
		return errors.New("the window must be whole hours or days from 1h to 90d, such as 30d")
	}
	return checkLatency(set.Latency)
}

func checkLatency(seconds float64) error {
	var names []string
	for _, bound := range verdicts.Latencies() {
		if seconds == 0 || math.Abs(bound.Seconds()-seconds) < time.Nanosecond.Seconds()/4 {
			return nil
		}
		names = append(names, bound.String())
	}
	return fmt.Errorf("the latency %vs is no bound of KrakenD's buckets, so it cannot be judged exactly; choose among %s", seconds, words.And(names))
}

// settingOf returns the setting of an objective. One that a newer version has stored with other terms counts as absent.
func (s *Service) settingOf(id api.ObjectiveID) (setting, bool) {
	set, isSet := s.settings.Present()[keyOf(id)]
	return set, isSet && set.check() == nil
}

// isSetForNodes reports whether the manager has a setting for an objective of nodes. Their groups inherit none.
func (s *Service) isSetForNodes(id api.ObjectiveID) bool {
	set, isSet := s.settings.All()[keyOf(id)]
	return isSet && set.check() == nil
}

// settingsBeside returns the settings that no objective of nodes overrides, in no order.
func (s *Service) settingsBeside(declared []consumers.Objective) (all []setting) {
	isDeclared := make(map[api.ObjectiveID]bool, len(declared))
	for _, d := range declared {
		isDeclared[d.ID] = true
	}
	for _, set := range s.settings.Present() {
		if !isDeclared[set.id()] && set.check() == nil {
			all = append(all, set)
		}
	}
	return all
}

// ids returns those of all objectives.
func (s *Service) ids() (all []api.ObjectiveID, _ error) {
	declared, err := s.o.Store.Objectives()
	for _, d := range declared {
		all = append(all, d.ID)
	}
	for _, set := range s.settingsBeside(declared) {
		all = append(all, set.id())
	}
	return all, err
}

// isDeclared reports whether nodes have an objective in their configuration.
func (s *Service) isDeclared(id api.ObjectiveID) (bool, error) {
	declared, err := s.o.Store.Objectives()
	return slices.ContainsFunc(declared, func(d consumers.Objective) bool { return d.ID == id }), err
}

// put stores a setting that is checked for the caller of ctx, or removes it if it is nil.
func (s *Service) put(ctx context.Context, id api.ObjectiveID, set *setting) error {
	return s.settings.Put(ctx, "objective "+id.Name+" of "+s.describe(id.Group), keyOf(id), id.Group, set)
}
