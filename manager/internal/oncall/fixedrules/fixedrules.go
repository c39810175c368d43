// Package fixedrules words the alerts of the rules that apply a fixed threshold to the share of errors.
//
// These rules find steady failures, which the detector of incidents takes for usual. But they know neither endpoints
// nor causes, and they fire for minutes after a recovery. So a Reviewer reads the stored traffic, and gives each such
// alert an account in the form of an incident. People and the status get the account, and programs get the alert
// until its failures have ended.
//
// Package failures measures that traffic. account.go decides what people hear of it, and usual.go what they hear
// of a backend's usual 4xx. marks.go spares them the failures of optional endpoints.
package fixedrules

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	reviewEvery  = tally.Step
	reviewWithin = 25 * time.Second
	// keptFor is how long a case is kept after anybody has needed it.
	keptFor = 15 * time.Minute
	// maxCases bounds the cases. Further alerts keep the words of their rule.
	maxCases = 50
)

// Options configure a Reviewer. All are required.
type Options struct {
	Traffic         tally.Metrics
	Firing, Pending func() []api.Alert
	// Incidents returns those of the traffic that last or have just ended.
	Incidents func() []api.Incident
	Describe  func(api.Incident, wording.Failures) api.Incident
	Marks     func() importance.Table
	// Wake has the receivers look at the alerts again. It must not block.
	Wake func()
	Log  *slog.Logger
}

// A Reviewer keeps the accounts. It is safe for concurrent use.
type Reviewer struct {
	o Options
	// restsUntil is the earliest time of the next round that reviews all cases. Only the loop uses it.
	restsUntil time.Time

	mu    sync.Mutex // guards cases; no option is called while it is held
	cases map[subject]*alertCase
}

// A subject is what an alert is about: a group, or a backend in it.
type subject struct {
	group   binnacle.Group
	backend binnacle.BackendID
	// isOfAnyGroup says that the alert has no group. Its account is that of the group with the most failures.
	isOfAnyGroup bool
}

// An alertCase is an alert with what has been found out about it.
type alertCase struct {
	alert api.Alert
	// fired is when the alert last fired, and asked when a receiver last had it open.
	fired, asked time.Time
	// raised is when it last fired or was pending. isOver says that its failures had ended by then.
	raised time.Time
	isOver bool
	findings
	leniency
}

// New returns a Reviewer whose Feature must run.
func New(o Options) *Reviewer { return &Reviewer{o: o, cases: map[subject]*alertCase{}} }

// Feature declares the loop and the lines of the status.
func (r *Reviewer) Feature() feature.Feature {
	return feature.Feature{Name: "fixed rules", Run: r.run, Attention: r.attention}
}

// subjectOf reports false for the alerts of all other rules.
func subjectOf(a api.Alert) (subject, bool) {
	port, _ := strconv.Atoi(a.Labels["server_port"]) // It is 0 if there is none.
	backend := binnacle.MakeBackendID(a.Labels["server_address"], port)
	group := binnacle.Group(a.Labels[binnacle.LabelGroup])
	switch a.Name() {
	case alerting.BackendErrorsRule:
		return subject{backend: backend, isOfAnyGroup: true}, a.Redundant
	case alerting.GroupBackendErrorsRule:
		return subject{group: group, backend: backend}, a.Redundant
	case alerting.FleetErrorsRule:
		return subject{group: group}, a.Redundant
	}
	return subject{}, false
}

// Review is notify.Options.Review for the alerts of those rules. If the traffic cannot be read, an alert keeps the
// words and the severity of its rule.
func (r *Reviewer) Review(a api.Alert, isOpen bool) (api.Incident, bool) {
	s, isFixed := subjectOf(a)
	if !isFixed {
		return api.Incident{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.caseLocked(s, a)
	if c == nil {
		return api.Incident{}, false
	}
	if isOpen {
		c.asked = time.Now()
	}
	return c.told(), !c.isUnread || len(c.account.Summary) > 0
}

// Lasting returns some alerts that fire, without those whose failures have ended, and as severe as the marks allow.
func (r *Reviewer) Lasting(alerts []api.Alert) []api.Alert {
	lasting := make([]api.Alert, 0, len(alerts))
	hasMarks := len(alerts) > 0 && !r.o.Marks().IsEmpty()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range alerts {
		passes := true
		if s, isFixed := subjectOf(a); isFixed && r.caseLocked(s, a) != nil {
			a, passes = r.cases[s].passOn(a, hasMarks)
			passes = passes && !r.cases[s].isOver
		}
		if passes {
			lasting = append(lasting, a)
		}
	}
	return lasting
}

// Places returns the account of an alert with its endpoints and backends. It reports false if there is none.
func (r *Reviewer) Places(a api.Alert) (api.Incident, bool) {
	s, isFixed := subjectOf(a)
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.cases[s]
	if !isFixed || c == nil || len(c.account.Summary) == 0 {
		return api.Incident{}, false
	}
	in := c.told()
	in.Endpoints = c.query.Endpoints
	in.Backends = nil
	for _, reason := range c.failures.Reasons {
		in.Backends = append(in.Backends, reason.Backend)
	}
	return in, true
}

// caseLocked finds or adds the case of an alert. It returns nil if there are too many.
func (r *Reviewer) caseLocked(s subject, a api.Alert) *alertCase {
	if r.cases[s] == nil && len(r.cases) < maxCases {
		r.cases[s] = &alertCase{alert: a}
	}
	return r.cases[s]
}

// Covers reports whether an alert of a group only repeats the account of a backend.
func (r *Reviewer) Covers(a api.Alert) bool {
	s, isFixed := subjectOf(a)
	r.mu.Lock()
	defer r.mu.Unlock()
	return isFixed && r.isCoveredLocked(s)
}

func (r *Reviewer) isCoveredLocked(s subject) bool {
	c := r.cases[s]
	if c == nil || s.backend != "" || c.account.Severity != api.Critical {
		return false
	}
	backend := c.mostBlamed()
	own := r.cases[subject{group: s.group, backend: backend}]
	ofAny := r.cases[subject{backend: backend, isOfAnyGroup: true}]
	covers := func(other *alertCase) bool { return other.tellsOf(s.group) && (c.isMild() || !other.isMild()) }
	return backend != "" && (covers(own) || covers(ofAny))
}

// tellsOf reports whether a case has an account of a group that lasts. c may be nil.
func (c *alertCase) tellsOf(g binnacle.Group) bool {
	return c != nil && c.lasts() && slices.Contains(c.account.Groups, g)
}

// yields reports whether the other rule for the same backend tells of the failures. The rule for each group takes
// precedence, unless people have heard the other one already.
func yields(s subject, cases map[subject]alertCase, alerts []api.Alert) bool {
	if s.isOfAnyGroup {
		return slices.ContainsFunc(alerts, func(a api.Alert) bool {
			other, isFixed := subjectOf(a)
			return isFixed && !other.isOfAnyGroup && other.backend == s.backend
		})
	}
	ofAny := cases[subject{backend: s.backend, isOfAnyGroup: true}]
	return s.backend != "" && ofAny.tellsOf(s.group)
}

// attention returns a line for each account that lasts, unless an incident or another account tells of it.
func (r *Reviewer) attention([]api.Node) (lines []api.Trouble) {
	incidents := r.o.Incidents()
	firing := r.o.Firing()
	r.mu.Lock()
	defer r.mu.Unlock()
	for s, c := range r.cases {
		isAdvice := c.account.Severity == api.Warning
		if c.lasts() && !r.isCoveredLocked(s) && (isAdvice || !alerting.IsCovered(c.alert, incidents)) {
			lines = append(lines, lineOf(c.alert, c.told()))
		}
	}
	for _, a := range firing {
		s, isFixed := subjectOf(a)
		c := r.cases[s]
		lacksAccount := (c == nil && len(r.cases) >= maxCases) || (c != nil && c.isUnread && len(c.account.Summary) == 0)
		if isFixed && lacksAccount && !alerting.IsCovered(a, incidents) {
			line := api.Trouble{Key: alerting.Key(a), Severity: a.Severity(), Subject: "Alert:", Text: a.Summary(), Link: "/alerts", Since: a.Since}
			line.Group, line.OfService = alerting.GroupOf(a)
			lines = append(lines, line)
		}
	}
	return lines
}

// lineOf leaves the time out of the sentence, because readers write it after the text.
func lineOf(a api.Alert, account api.Incident) api.Trouble {
	var text strings.Builder
	for _, p := range account.Summary[1:] {
		text.WriteString(strings.TrimSuffix(p.Text, " since "))
	}
	return api.Trouble{
		Key:      alerting.Key(a),
		Severity: account.Severity,
		Subject:  account.Summary[0].Text,
		Text:     strings.Trim(text.String(), " ."),
		Link:     account.Link,

		// An account is of one group, also that of a rule which adds up all.
		Group:     account.Groups[0],
		OfService: true,
	}
}

func (r *Reviewer) run(ctx context.Context) error {
	var failing bool
	for sleep.For(ctx, reviewEvery) == nil {
		err := r.reviewAll(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			r.o.Log.Warn("alerts about errors keep the words of their rules, because the traffic cannot be read", "err", err)
		}
		failing = err != nil
	}
	return nil
}

func (r *Reviewer) reviewAll(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, reviewWithin)
	defer cancel()
	now := time.Now()
	cases := r.dueCases(now)
	if len(cases) == 0 {
		return nil
	}
	incidents := r.o.Incidents()
	alerts := slices.Concat(r.o.Firing(), r.o.Pending())
	isResting := now.Before(r.restsUntil)
	recent := new(tally.Recent)
	marks := r.o.Marks()
	var hasNews bool
	for s, c := range cases {
		v := review{Options: &r.o, subject: s, alertCase: c, now: now, recent: recent}
		v.isCovered = alerting.IsCovered(c.alert, incidents) || yields(s, cases, alerts)
		if c.raised.Equal(now) && !c.hasPaged && !(isResting && c.isJudged) {
			optional, judgeErr := v.judge(ctx, marks) // Failures that cannot be read are not known to be optional.
			err = errors.Join(err, judgeErr)
			hasNews = hasNews || (!c.isJudged && !marks.IsEmpty()) || optional != c.optional
			r.mu.Lock()
			r.cases[s].isJudged, r.cases[s].optional = true, optional
			r.mu.Unlock()
		}
		if isResting && (c.canWait(now) || v.isCovered) {
			continue
		}
		var isOver bool
		found, readErr := v.next(ctx)
		if goesOn := found.lasts() || (now.Before(found.leftUntil) && !v.isCovered); readErr == nil && !goesOn {
			isOver, readErr = v.haveFailuresEnded(ctx)
		}
		if readErr != nil {
			found = c.findings
			err = errors.Join(err, readErr)
		}
		found.isUnread = readErr != nil
		hasNews = hasNews || isOver != c.isOver || found.lasts() != c.lasts() || found.account.Severity != c.account.Severity
		r.mu.Lock()
		r.cases[s].findings, r.cases[s].isOver = found, isOver
		r.mu.Unlock()
	}
	if !isResting {
		// One outage can fire the rules of many backends, so they rest by the cost of all.
		r.restsUntil = now.Add(failures.Rest(time.Since(now)))
	}
	if hasNews {
		r.o.Wake()
	}
	return err
}

// dueCases notes the alerts that fire, forgets the cases that nobody needs, and returns copies of the others.
func (r *Reviewer) dueCases(now time.Time) map[subject]alertCase {
	pending := r.o.Pending()
	raised := slices.Concat(pending, r.o.Firing())
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, a := range raised {
		s, isFixed := subjectOf(a)
		if !isFixed || r.caseLocked(s, a) == nil {
			continue
		}
		c := r.cases[s]
		c.raised = now
		if i >= len(pending) {
			c.alert, c.fired = a, now
		}
	}
	maps.DeleteFunc(r.cases, func(_ subject, c *alertCase) bool {
		return !c.lasts() && now.Sub(c.raised) > keptFor && now.Sub(c.asked) > keptFor
	})
	copies := map[subject]alertCase{}
	for s, c := range r.cases {
		if !c.raised.Equal(now) && !c.lasts() { // Its next failures are judged anew.
			c.leniency = leniency{}
		}
		copies[s] = *c
	}
	return copies
}
