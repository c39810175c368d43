// Package fixedrules finds the failures behind the alerts of the rules that apply a fixed threshold to the share of
// errors.
//
// These rules see steady failures, which the detector takes for usual. But they know neither endpoints nor causes,
// and they fire for minutes after a recovery. So Find reads the stored traffic, and package episodes makes incidents
// of its findings. locate.go finds harm, usual.go a backend's usual 4xx, and exposures.go what marks ask about.
package fixedrules

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

const (
	// keptFor is how long a finding is kept after anybody has needed it.
	keptFor = 15 * time.Minute
	// maxFindings bounds the findings. Further alerts keep the words of their rule.
	maxFindings = 50
)

// RuleOf returns what an alert is about. It reports false for the alerts of all other rules.
func RuleOf(a api.Alert) (episodes.Rule, bool) {
	port, _ := strconv.Atoi(a.Labels["server_port"]) // It is 0 if there is none.
	backend := binnacle.MakeBackendID(a.Labels["server_address"], port)
	group := binnacle.Group(a.Labels[binnacle.LabelGroup])
	switch a.Name() {
	case alerting.BackendErrorsRule:
		return episodes.Rule{Backend: backend, IsOfAnyGroup: true}, a.Redundant
	case alerting.GroupBackendErrorsRule:
		return episodes.Rule{Group: group, Backend: backend}, a.Redundant
	case alerting.FleetErrorsRule:
		return episodes.Rule{Group: group}, a.Redundant
	}
	return episodes.Rule{}, false
}

// An Inquiry asks for the failures behind an alert.
type Inquiry struct {
	Alert api.Alert
	// IsRaised says that it fires or is pending, and IsOpen that people are owed its end.
	Fires, IsRaised, IsOpen bool
	// IsCovered says that an incident or another rule tells of its failures.
	IsCovered bool
}

// A Finding is what the traffic shows of one alert.
type Finding struct {
	episodes.SteadyFinding
	Alert api.Alert
	// IsUnread says that the traffic could not be read.
	IsUnread bool
	// HasCeased says that only the window of its rule keeps the alert up.
	HasCeased bool
	// Exposures has the endpoints of its recent failures, if there are marks. HasExposures says that they are known.
	Exposures    map[binnacle.Group][]importance.Exposure
	HasExposures bool

	// query selects the failures. needed is when somebody last asked for them, and searched when they were last sought.
	query            failures.Query
	needed, searched time.Time
	// leftUntil is the end of the time for which harm is left to the detector, or zero.
	leftUntil time.Time
	// suspected is since when there have been other failures beside a backend's usual 4xx, or zero.
	suspected time.Time
}

// Findings are a result of Find. They are never changed. The zero value has none.
type Findings struct {
	ByRule map[episodes.Rule]Finding
	// HasNews says that an alert's failures have ceased, returned or moved since the result before.
	HasNews bool
	// restsUntil is the earliest time of the next round that looks at all.
	restsUntil time.Time
}

// Lacks reports whether the failures of a rule will not be known soon.
func (all Findings) Lacks(rule episodes.Rule) bool {
	f, isKept := all.ByRule[rule]
	return f.IsUnread || (!isKept && len(all.ByRule) >= maxFindings)
}

// A Round has what Find knows beside its last result.
type Round struct {
	Now       time.Time
	Traffic   tally.Metrics
	Inquiries map[episodes.Rule]Inquiry
	// Incidents has those that were made of the last result.
	Incidents map[episodes.Rule]episodes.Steady
	HasMarks  bool
}

// Find returns the findings that follow some earlier ones. One whose traffic cannot be read stays as it was.
func Find(ctx context.Context, before Findings, r Round) (_ Findings, err error) {
	all := Findings{ByRule: r.due(before), restsUntil: before.restsUntil}
	isResting := r.Now.Before(all.restsUntil)
	// The rules of all backends ask for the same requests.
	reader := tally.Reader{Metrics: r.Traffic, Recent: new(tally.Recent)}
	for rule, old := range all.ByRule {
		l := look{Rule: rule, Inquiry: r.Inquiries[rule], last: old, incident: r.Incidents[rule], now: r.Now, reader: reader}
		if l.IsRaised && !(isResting && old.HasExposures) {
			err = errors.Join(err, l.expose(ctx, r.HasMarks))
		}
		f := l.last
		if !isResting || !l.canWait() {
			var readErr error
			f, readErr = l.follow(ctx)
			err = errors.Join(err, readErr)
		}
		hasMoved := r.HasMarks && (f.HasExposures != old.HasExposures || !reflect.DeepEqual(f.Exposures, old.Exposures))
		all.HasNews = all.HasNews || hasMoved || f.HasCeased != old.HasCeased
		all.ByRule[rule] = f
	}
	if !isResting {
		// One outage can fire the rules of many backends, so they rest by the cost of all.
		all.restsUntil = r.Now.Add(failures.Rest(time.Since(r.Now)))
	}
	return all, err
}

// due returns the findings that somebody needs, with a new one for each further inquiry.
func (r Round) due(before Findings) map[episodes.Rule]Finding {
	due := map[episodes.Rule]Finding{}
	for rule, f := range before.ByRule {
		isAlive := r.Incidents[rule].Lasts() || r.Inquiries[rule].IsRaised
		if !isAlive { // Its next failures are judged anew.
			f.Exposures, f.HasExposures = nil, false
		}
		if isAlive || r.Now.Sub(f.needed) <= keptFor {
			due[rule] = f
		}
	}
	for rule, q := range r.Inquiries {
		f, isKept := due[rule]
		if !isKept && len(due) >= maxFindings {
			continue
		}
		if q.Fires || !isKept {
			f.Alert, f.Alerted = q.Alert, q.Alert.Since
		}
		if q.Fires {
			f.Fired = r.Now
		}
		f.needed = r.Now
		due[rule] = f
	}
	return due
}
