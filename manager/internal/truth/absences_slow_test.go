//go:build slow

package truth

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// An absence is a time in which the manager stores nothing, while clients send one request in each step.
// Its times count from its start.
type absence struct {
	lasting time.Duration
	// turn is when a month ends.
	turn time.Duration
	// isFull says that the disk is full. Otherwise the manager is stopped.
	isFull bool
	// deploys replace the process of the gateway. Each new one has another name, unless keepsName is set.
	deploys   []time.Duration
	keepsName bool
	// restarts are those of the manager, within the absence or after it.
	restarts []time.Duration
	// visit is the time of a second replica, which comes and goes.
	visit [2]time.Duration
	// ofNode lets a node serve, in place of a stock gateway. Its spool is lost at spoolLost, unless that is 0.
	ofNode    bool
	spoolLost time.Duration
	// losesNothing says that each request reaches the manager in the end.
	losesNothing bool
}

func TestAbsencesLoseNoCountInSilence(t *testing.T) {
	const minute, hour, day = time.Minute, time.Hour, 24 * time.Hour
	at := func(times ...time.Duration) []time.Duration { return times }

	for name, a := range map[string]absence{
		"a stop of 12 hours":            {lasting: 12 * hour, turn: 5 * hour, losesNothing: true},
		"a stop of 9 days":              {lasting: 9 * day, turn: 5 * day, losesNothing: true},
		"a stop beyond the steps":       {lasting: 25 * day, turn: 4 * day, losesNothing: true},
		"a stop beyond the hours":       {lasting: 70 * day, turn: 3 * day, losesNothing: true},
		"a stop with deploys":           {lasting: 9 * day, turn: 5 * day, deploys: at(day, 3*day)},
		"a stop with restarts":          {lasting: 12 * hour, turn: 5 * hour, deploys: at(hour, 7*hour), keepsName: true},
		"a stop and a second one":       {lasting: 12 * hour, turn: 5 * hour, deploys: at(7 * hour), restarts: at(12*hour + minute)},
		"a full disk":                   {isFull: true, lasting: 20 * minute, turn: 8 * minute, losesNothing: true},
		"a short full disk":             {isFull: true, lasting: 100 * sec, turn: 30 * sec, deploys: at(80 * sec)},
		"a full disk with deploys":      {isFull: true, lasting: 20 * minute, turn: 8 * minute, deploys: at(5*minute, 12*minute)},
		"a full disk with restarts":     {isFull: true, lasting: 20 * minute, turn: 8 * minute, deploys: at(12 * minute), keepsName: true},
		"a full disk and a stop":        {isFull: true, lasting: 20 * minute, turn: 8 * minute, deploys: at(5 * minute), restarts: at(15 * minute)},
		"a full disk with a visitor":    {isFull: true, lasting: 20 * minute, turn: 8 * minute, visit: [2]time.Duration{5 * minute, 12 * minute}},
		"a node's spool":                {ofNode: true, lasting: 30 * minute, turn: 20 * minute, deploys: at(10 * minute), losesNothing: true},
		"a node's spool on a full disk": {ofNode: true, isFull: true, lasting: 10 * minute, turn: 7 * minute, deploys: at(5 * minute), losesNothing: true},
		"a node's lost spool":           {ofNode: true, lasting: 30 * minute, turn: 20 * minute, deploys: at(10 * minute), spoolLost: 25 * minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, a.play)
		})
	}
}

// Clients also send requests for so long before and after an absence.
const beforeAbsence, afterAbsence = 4 * time.Minute, 10 * time.Minute

// An absentWorld is an absence that is being played.
type absentWorld struct {
	absence
	*world
	away   period
	served []time.Time
	// serving has the stock gateways that run.
	serving []*stockGateway
}

func (a absence) play(t *testing.T) {
	turn := time.Date(2000, time.February, 1, 0, 0, 0, 0, time.UTC)
	w := &absentWorld{absence: a, away: period{turn.Add(-a.turn), turn.Add(a.lasting - a.turn)}}
	time.Sleep(time.Until(w.away.since.Add(-beforeAbsence - time.Minute)))
	w.world = &world{scenario: newScenario(0), t: t, manager: newManager(t, false), begin: w.away.since.Add(-beforeAbsence)}
	w.manager.start()
	defer func() { w.manager.stop() }()
	w.schedule()
	if a.ofNode {
		w.serveByNode()
	} else {
		w.serveByStock()
	}
	w.compareMonths()
	w.compareTimes()
	w.comparePeak()
}

// schedule lists the actions by their time from the first request.
func (w *absentWorld) schedule() {
	at := func(after time.Duration, do func()) { w.at(beforeAbsence+after, func(*world) { do() }) }
	if w.isFull {
		at(0, func() { w.manager.freeBytes.Store(0) })
		at(w.lasting, func() { w.manager.freeBytes.Store(diskSize) })
	} else {
		at(0, w.stopManager)
		at(w.lasting, w.startManager)
	}
	for _, after := range w.absence.restarts {
		at(after, w.stopManager)
		at(after+step, w.startManager)
	}
	for _, after := range w.deploys {
		at(after, w.deploy)
	}
	if w.visit[1] != 0 {
		at(w.visit[0], w.addStock)
		at(w.visit[1], func() { w.removeStock(1) })
	}
	if w.spoolLost != 0 {
		at(w.spoolLost, func() {
			l := w.gateways[0].link
			l.agent.stop()
			l.agent = startAgent(l, l.agent.certificate, 313*ms)
		})
	}
	slices.SortStableFunc(w.actions, func(a, b action) int { return cmp.Compare(a.after, b.after) })
}

func (w *absentWorld) deploy() {
	if w.ofNode {
		w.check(w.nodes.Restart(w.t.Context(), 0))
		return
	}
	w.removeStock(0)
	w.addStock()
}

// addStock starts a gateway that exports only when it is told to, so that a stop of months costs no exports.
func (w *absentWorld) addStock() {
	const never = 1000 * 24 * time.Hour

	g := w.addGateway("", binnacle.Origin{Peer: netip.MustParseAddr("192.0.2.1")})
	g.link.givesUp = true
	if !w.manager.running {
		g.link.cuts.Add(1)
	}
	stock := &stockGateway{gateway: g, t: w.t, interval: never, turn: make(chan struct{}, 1)}
	if !w.keepsName {
		stock.host = "host-" + strconv.Itoa(len(w.gateways))
	}
	stock.start()
	w.serving = append(w.serving, stock)
}

func (w *absentWorld) removeStock(i int) {
	w.serving[i].stop()
	w.serving = slices.Delete(w.serving, i, i+1)
}

func (w *absentWorld) serveByStock() {
	request := entry{Key: tally.Key{Method: http.MethodGet, Route: "/orders", Status: http.StatusOK}}
	time.Sleep(time.Until(w.begin))
	w.addStock()
	for after := time.Duration(0); after < beforeAbsence+w.lasting+afterAbsence; after += step {
		for len(w.actions) > 0 && w.actions[0].after <= after {
			w.actions[0].do(w.world)
			w.actions = w.actions[1:]
		}
		time.Sleep(time.Until(w.begin.Add(after + step/2)))
		for _, g := range w.serving {
			g.measure(request)
			w.served = append(w.served, time.Now())
		}
		time.Sleep(time.Until(w.begin.Add(after + step)))
		for _, g := range w.serving {
			if w.manager.running {
				w.check(g.provider.ForceFlush(w.t.Context()))
			}
		}
	}
	w.removeStock(0)
}

func (w *absentWorld) serveByNode() {
	f := fleet.New(0, fleet.Size{Nodes: 1, Endpoints: 1, Backends: 1, Callers: 1, Rate: 1})
	length := beforeAbsence + w.lasting + afterAbsence
	var requests []*fleet.Request
	for after := step / 2; after < length; after += step {
		r := &fleet.Request{At: after, Endpoint: f.Endpoints[0], Caller: &fleet.Caller{}}
		for range r.Endpoint.Backends {
			r.Calls = append(r.Calls, fleet.Call{Latency: ms, Status: http.StatusOK, Bytes: 100})
		}
		requests = append(requests, r)
		w.served = append(w.served, w.begin.Add(after))
	}
	f.Script = slices.Values(requests)
	id, certificate := w.manager.enroll(string(f.Nodes[0]))
	l := w.addGateway(id, binnacle.Origin{Managed: true, Node: id, Group: fleet.Group}).link
	l.agent = startAgent(l, certificate, 313*ms)
	var err error
	w.nodes, err = f.Simulate(fleet.Options{
		Interval:  step,
		Endpoint:  func(int) string { return "http://agent.test" },
		Transport: func(int) http.RoundTripper { return l },
	})
	w.check(err)

	time.Sleep(time.Until(w.begin))
	ended := make(chan error)
	go func() {
		_, err := w.nodes.Run(w.t.Context(), length)
		ended <- err
	}()
	for _, a := range w.actions {
		time.Sleep(time.Until(w.begin.Add(a.after + sec)))
		a.do(w.world)
	}
	w.check(<-ended)
	time.Sleep(2 * step)
	w.check(w.nodes.Close())
	l.agent.stop()
}

// logged returns how many requests the clients have sent in a period.
func (w *absentWorld) logged(p period) int {
	first, _ := slices.BinarySearchFunc(w.served, p.since, time.Time.Compare)
	end, _ := slices.BinarySearchFunc(w.served, p.until, time.Time.Compare)
	return end - first
}

func (p period) query() string {
	return fmt.Sprintf("since=%s&until=%s", p.since.UTC().Format(time.RFC3339), p.until.UTC().Format(time.RFC3339))
}

// compareMonths wants each month to have its requests, or to say why not.
func (w *absentWorld) compareMonths() {
	var counted int
	var absent, spread float64
	for first := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC); first.Before(time.Now()); first = first.AddDate(0, 1, 0) {
		month := period{first, first.AddDate(0, 1, 0)}
		list := get[api.List[api.Availability]](w.manager, "/v1/availability?%s", month.query()).Items
		if len(list) != 1 {
			w.t.Errorf("%v: got %d services; want one", first.Month(), len(list))
			continue
		}
		a := list[0]
		counted += int(a.Requests)
		absent += a.Caveats.ManagerAbsent + a.Caveats.Unstored
		spread += a.Caveats.Spread
		isEstimated := slices.ContainsFunc(a.Gaps, func(g api.UsageGap) bool { return g.Cause == api.GapEstimated })
		isWrong := int(a.Requests) != w.logged(month)
		if (isWrong || isEstimated) && (a.Final || len(a.Gaps) == 0) {
			w.t.Errorf("%v: got %d of %d requests, final=%t, and the gaps %v", first.Month(), a.Requests, w.logged(month), a.Final, a.Gaps)
		}
		if isEstimated && a.Caveats.Spread+a.Caveats.ManagerAbsent == 0 {
			w.t.Errorf("%v: got the gaps %v; want a caveat about the absence", first.Month(), a.Gaps)
		}
		if w.losesNothing && !a.IncompleteSince.IsZero() {
			w.t.Errorf("%v: got the gaps %v; want none that lacks requests", first.Month(), a.Gaps)
		}
		if a.Unreported > time.Minute.Seconds() {
			w.t.Errorf("%v: got %v s in which no gateway reported; it was the manager that was away", first.Month(), a.Unreported)
		}
	}
	if counted > len(w.served) || (w.losesNothing && counted < len(w.served)) {
		w.t.Errorf("all months: got %d requests; want %d", counted, len(w.served))
	}

	if got := time.Duration(spread) * time.Second; w.losesNothing && got > w.lasting+time.Minute {
		w.t.Errorf("all months: got %v with spread requests; want at most the absence of %v", got, w.lasting)
	}

	// The last process makes up for its own time.
	var uncovered time.Duration
	switch {
	case w.losesNothing:
	case len(w.deploys) > 0:
		uncovered = slices.Max(w.deploys)
	default:
		uncovered = w.visit[1] - w.visit[0]
	}
	if got := time.Duration(absent) * time.Second; (got - uncovered).Abs() > time.Minute {
		w.t.Errorf("all months: got a manager that was absent for %v; want %v", got, uncovered)
	}
}

// compareTimes wants each day, hour or minute of the run to have its requests, or a gap that lacks some.
// Those that are spread must be spread evenly, as the clients have sent them.
func (w *absentWorld) compareTimes() {
	const rounding = 2

	length := time.Minute
	switch {
	case w.lasting > 48*time.Hour:
		length = 24 * time.Hour
	case w.lasting > time.Hour:
		length = time.Hour
	}
	for since := w.begin.Truncate(length); since.Before(w.away.until.Add(2 * time.Minute)); since = since.Add(length) {
		p := period{since, since.Add(length)}
		list := get[api.TrafficList](w.manager, "/v1/traffic?by=cluster&%s", p.query())
		var got int
		for _, row := range list.Rows {
			got += int(row.Requests)
		}
		want := w.logged(p)
		isMarked := slices.ContainsFunc(list.Gaps, func(g api.UsageGap) bool { return g.Cause != api.GapEstimated && g.Cause != api.GapUnstored })
		if got > want+rounding || (got < want-rounding && !isMarked) {
			w.t.Errorf("%v from %v on: got %d requests, and the gaps %v; want %d", length, since.UTC(), got, list.Gaps, want)
			return
		}
	}
}

// comparePeak wants no minute to have more requests than the clients have sent in any.
func (w *absentWorld) comparePeak() {
	most := 1 / step.Seconds()
	if w.visit[1] != 0 {
		most *= 2
	}
	peaks := get[api.TrafficPeaks](w.manager, "/v1/traffic/peaks?since=100d").Peaks
	if len(peaks) != 1 || peaks[0].RequestsPerSecond > most*1.01 {
		w.t.Errorf("got the peaks %+v; want one of at most %v a second", peaks, most)
	}
}
