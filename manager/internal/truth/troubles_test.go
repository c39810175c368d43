package truth

import (
	"math/rand/v2"
	"time"

	"github.com/binnacle-project/binnacle/telemetry/activity"
)

// troubles lists what real fleets do to their telemetry. None of it may change a count.
var troubles = []struct {
	name string
	add  func(*scenario)
}{
	{"a slow stock gateway", func(s *scenario) {
		s.stockInterval = pick(s.rng, 15*time.Second, 30*time.Second, 45*time.Second, time.Minute, 2*time.Minute)
	}},
	{"fast exports", func(s *scenario) {
		s.nodeInterval = pick(s.rng, 2*time.Second, 5*time.Second)
	}},
	{"restarts", func(s *scenario) {
		for i := range nodeCount {
			s.at(s.moment(), func(w *world) { w.check(w.nodes.Restart(w.t.Context(), i)) })
		}
		s.at(s.moment(), func(w *world) { w.stocks[0].restart() })
	}},
	{"a rollout and a rollback", func(s *scenario) {
		begin := s.moment()
		for i := range nodeCount {
			s.at(begin+time.Duration(i)*2*step, func(w *world) { w.apply(i, 2) })
		}
		s.at(begin+time.Minute, func(w *world) { w.apply(0, 1) })
	}},
	{"a spool", func(s *scenario) {
		node := s.rng.IntN(nodeCount)
		begin := s.moment()
		s.at(begin, func(w *world) { w.gateways[node].link.cut() })
		s.at(begin+s.steps(12), func(w *world) { w.gateways[node].link.mend() })
	}},
	{"a restart of the manager", func(s *scenario) {
		// The detector judges only what comes on time, so the manager returns before the outage.
		begin := 2*time.Minute + s.steps(6) + 9*time.Second
		s.at(begin, (*world).stopManager)
		s.downtime = s.steps(6)
		s.at(begin+s.downtime, (*world).startManager)
	}},
	{"a retention of 0", func(s *scenario) {
		s.discardsSamples = true
	}},
	{"a pool of Collectors that retry", func(s *scenario) {
		s.stockRoute.collectors = 3
	}},
	{"split exports", func(s *scenario) {
		s.stockRoute.splits = true
	}},
	{"a replica behind the same Collectors", func(s *scenario) {
		s.hasReplica = true
	}},
	{"old and new conventions", func(s *scenario) {
		s.hasBothConventions = true
	}},
	{"new attributes on running counters", func(s *scenario) {
		s.changesRawSeries = true
		s.at(s.moment(), func(w *world) { w.stocks[0].link.addAttributes() })
	}},
	{"a node with a wrong clock that is set right", func(s *scenario) {
		s.wrongNode = s.rng.IntN(nodeCount)
		s.nodeClock.behind = pick(s.rng, 50*time.Second, 2*time.Minute, -time.Minute, -time.Hour, 20*time.Hour)
		s.at(s.moment(), func(w *world) { w.gateways[s.wrongNode].link.setClockRight() })
	}},
	{"a stock gateway that is far ahead", func(s *scenario) {
		s.stockRoute.clock.behind = pick(s.rng, -10*time.Minute, -24*time.Hour)
	}},
	{"a stock gateway with a long past", func(s *scenario) {
		s.changesRawSeries = true
		s.stockRoute.past = pick(s.rng, beganLongAgo, unknownStarts)
	}},
	{"a limit on series", func(s *scenario) {
		s.changesRawSeries = true
		s.maxStockSeries = 1
	}},
	{"refused exports", func(s *scenario) {
		// They end before the outage, as a restart of the manager does.
		begin := 2*time.Minute + s.steps(6) + 9*time.Second
		s.refusal = s.steps(6)
		s.at(begin, func(w *world) { w.stocks[0].link.refused.Store(true) })
		s.at(begin+s.refusal, func(w *world) { w.stocks[0].link.refused.Store(false) })
	}},
}

// A scenario says what happens in one run.
type scenario struct {
	seed     uint64
	rng      *rand.Rand
	troubles []string

	nodeInterval, stockInterval time.Duration
	// windows are those of live activity that the probes ask for in turn.
	windows []time.Duration
	// downtime is how long the manager is away, and refusal how long it refuses the stock gateway.
	downtime, refusal time.Duration
	// maxStockSeries limits the series of all stock gateways, unless it is 0.
	maxStockSeries int
	// discardsSamples says that only a remote engine would have the series.
	discardsSamples bool

	// stockRoute is the way of the stock gateway's exports, and of those of its replica.
	stockRoute                     route
	hasReplica, hasBothConventions bool
	// changesRawSeries says that the stock gateway's own series rightly differ from the log.
	changesRawSeries bool
	// nodeClock is that of the node with the index wrongNode.
	nodeClock clock
	wrongNode int

	actions []action
}

// An action happens some time after the first request.
type action struct {
	after time.Duration
	do    func(*world)
}

// newScenario returns a scenario without troubles.
func newScenario(seed uint64) *scenario {
	return &scenario{seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), nodeInterval: step, stockInterval: step, windows: activity.Windows}
}

// addTroubles adds the row whose turn it is, and each other row to one seed in four.
func (s *scenario) addTroubles() {
	for i, trouble := range troubles {
		hasItsTurn := s.seed%uint64(len(troubles)) == uint64(i)
		if hasItsTurn || s.rng.IntN(4) == 0 {
			s.troubles = append(s.troubles, trouble.name)
			trouble.add(s)
		}
	}
}

func (s *scenario) at(after time.Duration, do func(*world)) {
	s.actions = append(s.actions, action{after, do})
}

// moment returns a time that leaves two minutes of traffic on either side. It lies between two whole
// seconds, so that no export can be taken for one that closes a step.
func (s *scenario) moment() time.Duration {
	const margin = 2 * time.Minute
	second := time.Duration(s.rng.Int64N(int64(length - 2*margin))).Truncate(time.Second)
	return margin + second + time.Duration(200+s.rng.IntN(600))*time.Millisecond
}

// steps returns the length of 1 to n steps.
func (s *scenario) steps(n int) time.Duration { return time.Duration(1+s.rng.IntN(n)) * step }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }
