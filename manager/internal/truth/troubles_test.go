package truth

import (
	"time"
)

const ms, sec = time.Millisecond, time.Second

// A trouble is something that real fleets do to their telemetry. None may change a count. Its times count from
// the first request. A new kind also needs a row in the table of draw_test.go.
type trouble interface{ addTo(*scenario) }

// timing places the run among the periods of the store, and the stock gateways within a step.
type timing struct{ midnight, stockPhase, replicaLag time.Duration }

func (t timing) addTo(s *scenario) { s.timing = t }

type slowStock struct{ interval time.Duration }

func (t slowStock) addTo(s *scenario) { s.stockInterval = t.interval }

type fastExports struct{ interval time.Duration }

func (t fastExports) addTo(s *scenario) { s.nodeInterval = t.interval }

// restarts has the times of the nodes, and then that of the stock gateway.
type restarts [nodeCount + 1]time.Duration

func (t restarts) addTo(s *scenario) {
	for i := range nodeCount {
		s.at(t[i], func(w *world) { w.check(w.nodes.Restart(w.t.Context(), i)) })
	}
	s.at(t[nodeCount], func(w *world) { w.stocks[0].restart() })
}

type rolloutAndRollback struct{ at time.Duration }

func (t rolloutAndRollback) addTo(s *scenario) {
	for i := range nodeCount {
		s.at(t.at+time.Duration(i)*2*step, func(w *world) { w.apply(i, 2) })
	}
	s.at(t.at+time.Minute, func(w *world) { w.apply(0, 1) })
}

// spool cuts one node off.
type spool struct {
	node        int
	at, lasting time.Duration
}

func (t spool) addTo(s *scenario) {
	s.outages++
	s.holdsCounts = true
	s.hidesOutage = true
	s.at(t.at, func(w *world) { w.gateways[t.node].link.cuts.Add(1) })
	s.at(t.at+t.lasting, func(w *world) { w.gateways[t.node].link.cuts.Add(-1) })
}

type managerRestart struct{ at, lasting time.Duration }

func (t managerRestart) addTo(s *scenario) {
	s.outages++
	s.holdsCounts = true
	s.downAt, s.downtime = t.at, t.lasting
	s.at(t.at, (*world).stopManager)
	s.at(t.at+t.lasting, (*world).startManager)
}

type noRetention struct{}

func (noRetention) addTo(s *scenario) { s.discardsSamples = true }

// collectorPool sends the exports of the stock gateways through three Collectors that retry.
type collectorPool struct{}

func (collectorPool) addTo(s *scenario) { s.stockRoute.collectors = 3 }

type splitExports struct{}

func (splitExports) addTo(s *scenario) { s.stockRoute.splits = true }

// replica adds a stock gateway behind the same Collectors.
type replica struct{}

func (replica) addTo(s *scenario) { s.hasReplica = true }

type bothConventions struct{}

func (bothConventions) addTo(s *scenario) { s.hasBothConventions = true }

// newAttributes are added to the running counters of the stock gateway.
type newAttributes struct{ at time.Duration }

func (t newAttributes) addTo(s *scenario) {
	s.changesRawSeries = true
	s.at(t.at, func(w *world) { w.stocks[0].link.addAttributes() })
}

type wrongClock struct {
	node             int
	behind, setRight time.Duration
}

func (t wrongClock) addTo(s *scenario) {
	s.wrongNode = t.node
	s.nodeClock.behind = t.behind
	s.at(t.setRight, func(w *world) { w.gateways[t.node].link.setClockRight() })
}

type stockAhead struct{ by time.Duration }

func (t stockAhead) addTo(s *scenario) { s.stockRoute.clock.behind = -t.by }

type longPast struct{ past past }

func (t longPast) addTo(s *scenario) {
	s.changesRawSeries = true
	s.stockRoute.past = t.past
}

type seriesLimit struct{}

func (seriesLimit) addTo(s *scenario) {
	s.changesRawSeries = true
	s.maxStockSeries = 1
}

type refusedStock struct{ at, lasting time.Duration }

func (t refusedStock) addTo(s *scenario) {
	s.holdsCounts = true
	s.refusal = t.lasting
	s.at(t.at, func(w *world) { w.stocks[0].link.refused.Store(true) })
	s.at(t.at+t.lasting, func(w *world) { w.stocks[0].link.refused.Store(false) })
}

// slowManager delays each response to a node. That leaves room for the counts, but not for a request with
// spans each second.
type slowManager struct{ response time.Duration }

func (t slowManager) addTo(s *scenario) {
	s.isSlow = true
	s.hasSpans = true
	s.maxBehind = 2 * step
	s.at(time.Minute, func(w *world) { w.manager.responseTime.Store(int64(min(t.response, w.nodeInterval/4))) })
	s.at(length-step, func(w *world) { w.manager.responseTime.Store(0) })
}

// backlog lets the manager fall behind the nodes, just keep up for a minute, and recover.
type backlog struct{ at, growing time.Duration }

func (t backlog) addTo(s *scenario) {
	s.isSlow = true
	s.hasSpans = true
	s.holdsCounts = true
	s.hidesOutage = true
	delay := func(w *world, d time.Duration) { w.manager.metricsTime.Store(int64(d)) }
	s.at(t.at, func(w *world) { delay(w, 19*sec) })
	s.at(t.at+t.growing, func(w *world) { delay(w, w.nodeInterval) })
	s.at(t.at+t.growing+time.Minute, func(w *world) { delay(w, 0) })
}

// refusingManager responds to the nodes with status 503, as it does when its memory is short.
type refusingManager struct{ at, lasting time.Duration }

func (t refusingManager) addTo(s *scenario) {
	s.outages++
	s.hasSpans = true
	s.holdsCounts = true
	s.hidesOutage = true
	refuse := func(w *world, refuses bool) {
		for _, g := range w.gateways[:nodeCount] {
			g.link.refused.Store(refuses)
		}
	}
	s.at(t.at, func(w *world) { refuse(w, true) })
	s.at(t.at+t.lasting, func(w *world) { refuse(w, false) })
}

// fullDisk must cover the outage. For half a minute before, the disk has room only for counts.
type fullDisk struct{ at, lasting time.Duration }

func (t fullDisk) addTo(s *scenario) {
	s.outages++
	s.hasSpans = true
	s.holdsCounts = true
	s.fullAt, s.fullFor = t.at, t.lasting
	s.at(t.at-30*sec, func(w *world) { w.manager.freeBytes.Store(lowDisk) })
	s.at(t.at, func(w *world) { w.manager.freeBytes.Store(0) })
	s.at(outageUntil-sec/2, (*world).expectOutageIsSeen)
	s.at(t.at+t.lasting, func(w *world) { w.manager.freeBytes.Store(diskSize) })
}
