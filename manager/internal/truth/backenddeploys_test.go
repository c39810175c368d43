package truth

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// This file has pipelines record deploys of backends, and checks which of them the chat hears of.

// A backendDeploy is a line of the pipelines' log.
type backendDeploy struct {
	at      time.Time
	backend binnacle.BackendID
	version string
}

// scheduleBackendDeploys draws up to two deploys of each backend, before and during the scene.
func (w *team) scheduleBackendDeploys() {
	if w.deploySeed == 0 {
		return
	}
	d := dice{rand.New(rand.NewPCG(w.deploySeed, 150))}
	for _, e := range []*endpoint{products, getCart, checkout} {
		for n := range pick(d.Rand, 0, 1, 1, 2) {
			after := pick(d.Rand, -d.between(sec, 6*minute), -sec, d.between(sec, 6*minute))
			w.at(after, func() { w.recordDeploy(e.backend, fmt.Sprint("v", n+2)) })
		}
	}
}

// recordDeploy names a backend by its first host.
func (w *team) recordDeploy(backend binnacle.BackendID, version string) {
	if !w.manager.running {
		return
	}
	request := api.NewBackendDeploy{Backend: string(backend), Version: version, Environment: w.environment}
	if w.hasTwoHosts {
		request.Backend += "-1"
	}
	_, err := w.manager.oncall.BackendDeploys.Record(w.t.Context(), request, "pipeline")
	check(w.t, err)
	w.backendDeploys = append(w.backendDeploys, backendDeploy{time.Now(), backend, version})
}

var claimedDeploy = regexp.MustCompile(`Version (\S+) of backend ([a-z]+)\S* was deployed at (\d\d:\d\d) UTC`)

// checkBackendDeploys wants a line to name only a deploy that the harm of its backend has followed. The line must not
// show that harm as the earlier one.
func (r *reading) checkBackendDeploys() {
	r.checkDeployIsNamed()
	for _, l := range r.lines {
		m := claimedDeploy.FindStringSubmatch(l.change)
		if m == nil {
			continue
		}
		isOfOneProblem := !l.has("Also: ")
		if start := claimedTimes.FindStringSubmatch(l.times); start != nil && start[1] < m[3] && isOfOneProblem {
			r.untrue(l, "dates its harm before the deploy that it names")
		}
		at := slices.IndexFunc(r.backendDeploys, func(d backendDeploy) bool { return d.version == m[1] && string(d.backend) == m[2] })
		if at < 0 || !r.backendDeploys[at].at.Truncate(minute).Equal(l.minute(m[3])) {
			r.untrue(l, "names a deploy that did not happen then")
			continue
		}
		d := r.backendDeploys[at]
		hasFollowed := func(h harm) bool {
			return h.topic == ofRequests && h.visits[0].to.backend == d.backend && h.since.Before(l.at) && h.since.After(d.at.Add(-r.slack(h)-r.period))
		}
		if !slices.ContainsFunc(r.harms, hasFollowed) {
			r.untrue(l, "names the deploy of %s at %s, which no harm of that backend has followed", d.backend, d.at.UTC().Format(time.TimeOnly))
		}
	}
}

// checkDeployIsNamed wants the first line about a lone outage to name a deploy of its backend from before it.
func (r *reading) checkDeployIsNamed() {
	first := slices.IndexFunc(r.lines, func(l line) bool { return l.topic() == ofRequests })
	if first < 0 || len(r.team.faults) != 1 || len(r.harms) == 0 || r.harms[0].topic != ofRequests {
		return
	}
	l, h := r.lines[first], r.harms[0]
	v := h.visits[0]
	// Harm that looks usual can be dated before its first request.
	isPlain := v.status >= http.StatusInternalServerError && !h.looksUsualAtFirst() && !r.hasLostExports(l, h)
	isEarlier := func(d backendDeploy) bool { return d.backend == v.to.backend && d.at.Before(h.since) }
	if isPlain && slices.ContainsFunc(r.backendDeploys, isEarlier) && !claimedDeploy.MatchString(l.change) {
		r.untrue(l, "does not name the deploy of %s before it", v.to.backend)
	}
}
