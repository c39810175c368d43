package truth

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file plays the person on call, and checks when that person is woken.

// pagerHost is that of PagerDuty.
const pagerHost = "pager.test"

func (m *manager) addPagerDuty() {
	file := filepath.Join(m.dir, "pagerduty.key")
	check(m.t, os.WriteFile(file, []byte(strings.Repeat("k", 32)), 0o600))
	m.receivers.PagerDutyKeyFiles = []string{file}
	m.receivers.PagerDutyURL = "http://" + pagerHost
}

// drawOnCall adds to a setup its hosts, its acknowledgements, a silence and a step of the clock.
func drawOnCall(seed uint64, setup teamSetup, s scene) teamSetup {
	d := dice{rand.New(rand.NewPCG(seed, 9))}
	setup.hasTwoHosts = d.IntN(3) == 0
	setup.acknowledges = d.IntN(2) == 0
	setup.clockStep = pick(d.Rand, 0, 0, -sec, 7*sec)
	if o, isOutage := s.(outage); isOutage && d.IntN(4) == 0 {
		setup.silence = max(o.lasting+d.between(-minute, 2*minute), 30*sec)
	}
	return setup
}

func (w *team) scheduleOnCall() {
	const lookEvery = 20 * sec

	if w.clockStep != 0 {
		w.at(-2*minute, func() { w.manager.clockOffset.Store(int64(w.clockStep)) })
	}
	if w.silence != 0 {
		w.at(-minute, w.addSilence)
	}
	for at := lookEvery; w.acknowledges && at < w.lasting; at += lookEvery {
		w.at(at, w.acknowledge)
	}
}

func (w *team) addSilence() {
	matcher, err := api.ParseMatcher("service=" + stockService)
	check(w.t, err)
	request := api.SilenceRequest{Matchers: []api.Matcher{matcher}, Duration: (minute + w.silence).String(), Reason: "maintenance"}
	_, err = w.manager.silences.Create(w.t.Context(), request, "operator")
	check(w.t, err)
}

// acknowledge acknowledges the critical incidents that last.
func (w *team) acknowledge() {
	if !w.manager.running {
		return
	}
	for _, in := range w.manager.oncall.List().Current {
		if in.ID != "" && in.Until.IsZero() && in.Severity == api.Critical && in.Acknowledged == nil {
			_, err := w.manager.silences.Acknowledge(w.t.Context(), in, "operator", "")
			check(w.t, err)
		}
	}
}

// checkPages wants a page for the first return of each critical harm, and an end for each page but not before.
func (r *reading) checkPages() {
	// The receivers look at an incident at different moments.
	const apart = 10 * sec

	events := r.manager.inboxes.read(pagerHost)
	var pages []line // Only an event with a new key wakes anybody.
	isOpen := map[string]bool{}
	for _, e := range events {
		if e.state == "trigger" && !isOpen[e.key] {
			pages = append(pages, e)
		}
		isOpen[e.key] = e.state != "resolve"
	}
	// The end follows the incident's by ten minutes, and thin traffic can take longer to show it than a run has left.
	isOverdue := slices.ContainsFunc(r.lines, func(l line) bool { return l.isEnd() }) &&
		r.end.Sub(r.lines[len(r.lines)-1].at) > alerting.ReopenWithin+minute
	for _, page := range pages {
		if isOpen[page.key] && page.topic() != ofUsual4xx && page.topic() != ofAbsence && r.restart == 0 && isOverdue {
			r.fail("PagerDuty's %s has no end", page.key)
		}
	}
	wasCritical := map[topic]bool{}
	for _, l := range r.lines {
		isNear := func(page line) bool { return page.at.Sub(l.at).Abs() <= apart }
		if l.state == "RETURNED" && wasCritical[l.topic()] && !slices.ContainsFunc(pages, isNear) {
			r.untrue(l, "pages nobody")
		}
		wasCritical[l.topic()] = l.state == "CRITICAL" || (wasCritical[l.topic()] && l.state != "RETURNED")
	}
}

// checkSilence wants no message during a silence, and none after it about harm that the exports showed to be over.
func (r *reading) checkSilence() {
	if r.silence == 0 || len(r.harms) == 0 {
		return
	}
	end := r.begin.Add(r.silence)
	h := r.harms[0]
	// An export without the harm begins at most one period after it, and takes another.
	isShownServed := slices.ContainsFunc(r.visits, func(v visit) bool {
		isInTime := v.at.After(h.until.Add(r.period)) && v.at.Before(end.Add(-r.period-step))
		return isInTime && v.to.backend == h.visits[0].to.backend && v.response == served
	})
	for _, l := range slices.Concat(r.lines, r.manager.inboxes.read(pagerHost)) {
		switch {
		case l.topic() != ofRequests, r.hasLostExports(l, h):
		case l.at.Before(end):
			r.untrue(l, "comes during the silence")
		case isShownServed:
			r.untrue(l, "is about harm that has ended during the silence")
		}
	}
}

// repeats counts the faults that were told, and those with a second message within a minute that adds no fact.
type repeats struct {
	mu               sync.Mutex // guards the rest
	faults, repeated int
}

// fact matches an endpoint, a backend, a status or another cause. A higher severity or count is none.
var fact = regexp.MustCompile(`(GET|POST) /[^ ,.]+|cart|catalog|payments|status \d+|no response|objective`)

func (c *repeats) count(r *reading) {
	lines := slices.DeleteFunc(slices.Clone(r.lines), func(l line) bool { return l.topic() != ofRequests })
	if len(lines) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults++
	for i, l := range lines[1:] {
		before := lines[i]
		isNew := func(words string) bool { return !before.has(words) }
		isSoon := !l.isEnd() && !before.isEnd() && l.at.Sub(before.at) <= minute
		if isSoon && !slices.ContainsFunc(fact.FindAllString(l.text, -1), isNew) {
			r.t.Logf("the %s of %s adds no fact", l.state, l.at.UTC().Format(time.TimeOnly))
			c.repeated++
			return
		}
	}
}

// check allows one fault in ten, rounded up.
func (c *repeats) check(t *testing.T) {
	const oneIn = 10

	t.Logf("%d of %d faults got a second message that adds no fact", c.repeated, c.faults)
	if c.repeated > (c.faults+oneIn-1)/oneIn {
		t.Errorf("want at most one in %d", oneIn)
	}
}
