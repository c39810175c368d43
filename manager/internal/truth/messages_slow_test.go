//go:build slow && !race

package truth

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestEachScene plays the scenes that the first seeds have left out.
func TestEachScene(t *testing.T) {
	if rest := len(scenes) - int(*seedCount); rest > 0 {
		playTeams(t, *firstSeed+*seedCount, uint64(rest))
	}
}

// TestSeveralFaults plays the first seeds that draw two or three.
func TestSeveralFaults(t *testing.T) {
	playTeams(t, uint64(len(scenes)), uint64(testkit.Bulk(len(scenes), len(scenes)/2)))
}

// TestRelatedFaults plays the first seeds that draw those.
func TestRelatedFaults(t *testing.T) {
	playTeams(t, runOfRelatedFaults*uint64(len(scenes)), uint64(testkit.Bulk(len(scenes), len(relatedKinds))))
}

// One of two replicas reports the denials at two endpoints first, after a few usual ones.
func TestTheFirstReplicaToReportIsNotBlamed(t *testing.T) {
	setup := teamSetup{replicas: 2, period: 30 * sec, rate: 10, warmUp: 490 * sec}
	readChat(t, 28, setup, outage{"cart", 420 * sec, 1, []response{lockedOut}}, func(r *reading) {
		for _, l := range r.lines {
			if l.has("only on") {
				r.untrue(l, "blames a replica, although all have had the fault")
			}
		}
		if got, want := int(r.report.incidents[0].Requests), len(r.harms[0].visits); got < want {
			r.fail("the incident has %d of %d rejected requests", got, want)
		}
	})
}

// The gateways of a fix begin within the last export with harm, and do not have it.
func TestTheGatewaysOfAFixConfineNothing(t *testing.T) {
	setup := teamSetup{replicas: 2, period: 10 * sec, rate: 10, warmUp: 674 * sec, isWide: true, acknowledges: true}
	s := relatedFaults{deploys: []time.Duration{0, 211 * sec, 482 * sec}}
	s.faults = []fault{
		{until: 271 * sec, backend: "search", share: 1, responses: []response{noRoute}, version: "2"},
		{from: 211 * sec, until: 542 * sec, backend: "search", share: 1, responses: []response{refused}, version: "3"},
	}
	playRelated(t, 1799544667, setup, s)
}

func TestAnOutageRecoversWithTheRejectionsAfterIt(t *testing.T) {
	setup := teamSetup{replicas: 1, period: 10 * sec, rate: 3, warmUp: 510 * sec, restart: 192 * sec, downtime: 32 * sec}
	s := severalFaults{faults: []fault{
		{until: 155 * sec, backend: "catalog", share: 1, responses: []response{refused}},
		{from: 77500 * ms, until: 301500 * ms, backend: "catalog", share: 1, responses: []response{lockedOut}},
	}}
	readChat(t, 1799544868, setup, s, func(r *reading) { r.checkAccounts(s) })
}

// One export has the last 404s that a backend has passed on, and its first failures.
func TestRefusalsThatReachedClientsExplainNoFailure(t *testing.T) { playSeveral(t, 1799544833) }

// TestMessageRegressions plays scenes that once had an untrue message.
func TestMessageRegressions(t *testing.T) {
	for name, c := range map[string]struct {
		seed  uint64
		setup teamSetup
		scene scene
	}{
		"usual 404s become 500": {
			1, teamSetup{replicas: 1, period: 30 * sec, rate: 3, usual: turnedInto500, warmUp: 12 * minute},
			calm{},
		},
		"an episode ends within another that has its requests": {
			913226, teamSetup{replicas: 2, period: 30 * sec, rate: 3, usual: turnedInto500, warmUp: 1196 * sec, restart: 400 * sec, downtime: 20 * sec},
			outage{"cart", 123 * sec, 1, []response{unavailable, refused, refused}},
		},
		"the clients of a backend with two hosts leave": {
			913015, teamSetup{replicas: 2, period: 10 * sec, rate: 0.7, usual: passedOn, warmUp: 762 * sec, hasTwoHosts: true, acknowledges: true},
			clientsLeave{220 * sec, refused},
		},
		"the manager restarts after a recovery": {
			1, teamSetup{replicas: 1, period: 10 * sec, rate: 3, warmUp: 12 * minute, restart: 6 * minute, downtime: 20 * sec},
			outage{"cart", 3 * minute, 1, []response{refused}},
		},
		"an outage ends while the manager is away": {
			1, teamSetup{replicas: 2, period: 10 * sec, rate: 3, warmUp: 12 * minute, restart: 2 * minute, downtime: 3 * minute},
			outage{"cart", 3 * minute, 1, []response{refused}},
		},
		"two causes take turns in thin traffic": {
			2, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, usual: passedOn, warmUp: 749 * sec},
			outage{"catalog", 4 * minute, 1, []response{unavailable, refused, refused}},
		},
		"an outage begins while a rule fires for usual 404s": {
			1057, teamSetup{replicas: 2, period: 30 * sec, rate: 3, usual: turnedInto500, warmUp: 846 * sec},
			outage{"catalog", 336 * sec, 1, []response{refused}},
		},
		"the count has 503s and usual 404s as one": {
			1, teamSetup{replicas: 1, period: 10 * sec, rate: 10, usual: turnedInto500, warmUp: 12 * minute},
			outage{"catalog", 2 * minute, 1, []response{unavailable}},
		},
		"the manager restarts during a thin outage": {
			1060, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, usual: turnedInto500, warmUp: 836 * sec, restart: 192 * sec, downtime: 38 * sec},
			outage{"payments", 785 * sec, 1, []response{unavailable}},
		},
		"the manager restarts after an outage of 404s": {
			1025, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, warmUp: 889 * sec, restart: 602 * sec, downtime: 20 * sec},
			outage{"cart", 384 * sec, 1, []response{wrongPath}},
		},
		"a replica exports its last failure after the recovery": {
			131294, teamSetup{replicas: 2, period: 30 * sec, rate: 10, usual: passedOn, warmUp: 1144 * sec, restart: 460 * sec, downtime: 29 * sec},
			outage{"catalog", 93 * sec, 1, []response{unavailable, refused, unavailable}},
		},
		"new 404s begin beside usual ones": {
			3137, teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: passedOn, warmUp: 1026 * sec},
			outage{"cart", 249 * sec, 1, []response{notFound}},
		},
		"new 404s are first placed at the whole service": {
			40205, teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: turnedInto500, warmUp: 843 * sec},
			outage{"cart", 453 * sec, 1, []response{notFound}},
		},
		"the manager restarts just after the clients have left": {
			40099, teamSetup{replicas: 1, period: 10 * sec, rate: 10, warmUp: 1177 * sec, restart: 256 * sec, downtime: 16 * sec},
			clientsLeave{249 * sec, refused},
		},
		"an outage begins amid few usual 404s": {
			40082, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, usual: turnedInto500, warmUp: 770 * sec},
			outage{"catalog", 163 * sec, 1, []response{unavailable, refused, unavailable}},
		},
		"the manager restarts after a crash loop": {
			3092, teamSetup{replicas: 2, period: 10 * sec, rate: 10, warmUp: 1144 * sec, restart: 368 * sec, downtime: 15 * sec},
			crashLoop{40 * sec, 11 * sec},
		},
		"a second cause becomes an episode at one endpoint": {
			5150, teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: turnedInto500, warmUp: 825 * sec},
			outage{"cart", 61 * sec, 1, []response{unavailable, refused, refused}},
		},
		"the manager restarts while half of the traffic is missing": {
			2095, teamSetup{replicas: 2, period: 30 * sec, rate: 3, usual: passedOn, warmUp: 1134 * sec, restart: 636 * sec, downtime: 28 * sec},
			clientsLeave{263 * sec, wrongPath},
		},
		"the calls of usual 404s fall into other steps than their responses": {
			10137, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, usual: turnedInto500, warmUp: 989 * sec, restart: 429 * sec, downtime: 39 * sec},
			quickDeploys{129 * sec},
		},
		"a partial outage begins with calm steps": {
			10299, teamSetup{replicas: 1, period: 30 * sec, rate: 0.7, warmUp: 939 * sec, restart: 92 * sec, downtime: 36 * sec},
			outage{"cart", 267 * sec, 0.35, []response{unavailable}},
		},
		"a wrong path beside usual 404s lasts until its clients leave": {
			10207, teamSetup{replicas: 1, period: 30 * sec, rate: 0.7, usual: passedOn, warmUp: 1104 * sec},
			clientsLeave{293 * sec, wrongPath},
		},
		"a rule sees only the tail of an outage after a restart": {
			20106, teamSetup{replicas: 2, period: 10 * sec, rate: 0.2, warmUp: 751 * sec, restart: 824 * sec, downtime: 29 * sec},
			returningOutage{213 * sec, 285 * sec},
		},
		"one export has the reason of the rarer cause": {
			20090, teamSetup{replicas: 1, period: 30 * sec, rate: 3, usual: passedOn, warmUp: 724 * sec},
			outage{"cart", 261 * sec, 1, []response{unavailable, refused, refused}},
		},
		"the manager restarts after the clients of an outage have left": {
			30151, teamSetup{replicas: 2, period: 10 * sec, rate: 10, usual: turnedInto500, warmUp: 1126 * sec, restart: 570 * sec, downtime: 29 * sec},
			clientsLeave{336 * sec, refused},
		},
		"a fixed rule is quicker than the detector": {
			3123, teamSetup{replicas: 2, period: 30 * sec, rate: 0.2, warmUp: 1176 * sec},
			outage{"cart", 641 * sec, 0.35, []response{unavailable}},
		},
		"the first long export has mostly the time before an outage": {
			40206, teamSetup{replicas: 2, period: 30 * sec, rate: 10, warmUp: 924 * sec},
			returningOutage{153 * sec, 300 * sec},
		},
		"the other replica has had only other endpoints and another cause": {
			40070, teamSetup{replicas: 2, period: 30 * sec, rate: 0.2, warmUp: 970 * sec},
			outage{"catalog", 356 * sec, 1, []response{unavailable, refused, refused}},
		},
		"the store has an earlier start than the detector": {
			40262, teamSetup{replicas: 2, period: 10 * sec, rate: 0.2, usual: passedOn, warmUp: 1154 * sec},
			outage{"cart", 217 * sec, 1, []response{unavailable, refused, unavailable}},
		},
		"the last export of an outage with two causes has little of it": {
			50006, teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: passedOn, warmUp: 846 * sec},
			outage{"catalog", 177 * sec, 1, []response{unavailable, refused, refused}},
		},
		"new 404s move away from an endpoint that turns its usual ones into 500": {
			60209, teamSetup{replicas: 2, period: 10 * sec, rate: 0.7, usual: turnedInto500, warmUp: 978 * sec},
			outage{"cart", 372 * sec, 1, []response{notFound}},
		},
		"new 404s stay placed at the whole service": {
			60137, teamSetup{replicas: 2, period: 30 * sec, rate: 0.7, usual: turnedInto500, warmUp: 1010 * sec},
			outage{"cart", 256 * sec, 1, []response{notFound}},
		},
		"a short outage is mostly in its first and last export": {
			60174, teamSetup{replicas: 1, period: 30 * sec, rate: 0.2, usual: passedOn, warmUp: 796 * sec},
			returningOutage{115 * sec, 182 * sec},
		},
		"usual 404s that are passed on do not hide the end of a thin outage": {
			60194, teamSetup{replicas: 1, period: 30 * sec, rate: 0.7, usual: passedOn, warmUp: 1007 * sec},
			outage{"catalog", 354 * sec, 1, []response{unavailable, refused, refused}},
		},
		"the manager restarts just before it would see a crash loop": {
			60212, teamSetup{replicas: 2, period: 30 * sec, rate: 3, usual: passedOn, warmUp: 997 * sec, restart: 180 * sec, downtime: 17 * sec},
			crashLoop{50 * sec, 13 * sec},
		},
		"an outage begins in the export that makes up for a restart": {
			70074, teamSetup{replicas: 1, period: 10 * sec, rate: 10, usual: turnedInto500, warmUp: 876 * sec, restart: 410 * sec, downtime: 35 * sec},
			returningOutage{130 * sec, 309 * sec},
		},
		"the last gateway stops two exports after a restart of the manager": {
			80206, teamSetup{replicas: 1, period: 30 * sec, rate: 10, usual: passedOn, warmUp: 967 * sec, restart: 232 * sec, downtime: 39 * sec},
			replicasLeave{340 * sec, 273 * sec},
		},
		"all of the first few requests after a restart fail by chance": {
			80115, teamSetup{replicas: 2, period: 10 * sec, rate: 0.7, usual: passedOn, warmUp: 734 * sec, restart: 305 * sec, downtime: 37 * sec},
			outage{"cart", 381 * sec, 0.35, []response{unavailable}},
		},
		"an endpoint's usual 404s look like new ones for one export": {
			92155, teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: turnedInto500, warmUp: 1027 * sec, restart: 443 * sec, downtime: 10 * sec},
			clientsLeave{246 * sec, wrongPath},
		},
	} {
		t.Run(name, func(t *testing.T) { playTeam(t, c.seed, c.setup, c.scene) })
	}
	for name, seed := range map[string]uint64{
		"a partial fault in thin traffic begins before the detector sees it": 70071,
		"a partial fault has few requests for its share":                     92283,
		"two reasons are critical only together":                             70130,
		"a thin outage is critical in time":                                  92095,
		"nearly all requests of a thin outage fail":                          80047,
		"the second reason of a thin outage is no news":                      92282,
		"the pause of an outage is long":                                     120030,
		"an outage returns in thin traffic":                                  120102,
		"the pause of an outage ends within a step":                          120246,
		"the other replica has failed for another reason":                    777062,
		"a thin outage has few failures beside usual 404s":                   777098,
		"the manager restarts before it sees that the clients have left":     777199,
		"usual rejections lie beside a lockout":                              120137,
	} {
		setup, s := drawTeam(seed)
		t.Run(name, func(t *testing.T) { playTeam(t, seed, setup, s) })
	}
}

// steadyFault begins before the first request, so the detector takes it for usual.
type steadyFault struct {
	share    float64
	response response
}

func (s steadyFault) addTo(w *team) {
	w.faults = append(w.faults, newFault(-time.Hour, 0, products.backend, s.share, []response{s.response}))
}

// TestOnlyUsual4xxAreWarnings wants one conversation for other failures that a fixed rule finds. It is critical, and
// ends with them.
func TestOnlyUsual4xxAreWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		usual usual4xx
		scene scene
		cause string
	}{
		"steady 503s":              {no4xx, steadyFault{0.16, unavailable}, "status 503 from backend catalog"},
		"the endpoint serves none": {no4xx, steadyFault{1, wrongPath}, "status 404 from backend catalog"},
		"the share of 404s rises":  {turnedInto500, outage{"catalog", 8 * minute, 0.5, []response{wrongPath}}, "status 404 from backend catalog"},
	} {
		t.Run(name, func(t *testing.T) {
			setup := teamSetup{replicas: 1, period: 10 * sec, rate: 3, usual: c.usual, warmUp: 20 * minute}
			readChat(t, 1, setup, c.scene, func(r *reading) { r.wantOneCritical(c.cause) })
		})
	}
}

func (r *reading) wantOneCritical(cause string) {
	critical := slices.DeleteFunc(slices.Clone(r.lines), func(l line) bool { return l.state != "CRITICAL" })
	if len(critical) != 1 {
		r.fail("got %d critical lines; want 1", len(critical))
		return
	}
	h := r.harms[0]
	if l := critical[0]; !l.has(cause) || !l.has(products.String()) || l.at.After(h.until) {
		r.untrue(l, "does not tell of %s at %v in %v", cause, products, h.period)
	}
	for _, l := range r.lines {
		if l.isEnd() && l.at.Before(h.until) {
			r.untrue(l, "comes during %v", h.period)
		}
		if !l.isEnd() && l.at.After(h.until.Add(r.reportingDelay())) {
			r.untrue(l, "comes after %v", h.period)
		}
	}
	if !slices.ContainsFunc(r.lines, line.isEnd) {
		r.untrue(critical[0], "has no end")
	}
}
