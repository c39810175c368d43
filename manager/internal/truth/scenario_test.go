package truth

import (
	"math/rand/v2"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

// A scenario says what happens in one run.
type scenario struct {
	seed     uint64
	rng      *rand.Rand
	troubles []trouble
	timing

	nodeInterval, stockInterval time.Duration
	// windows are those of live activity that the probes ask for in turn.
	windows []time.Duration
	// downtime is how long the manager is away, and refusal how long it refuses the stock gateway.
	downtime, refusal time.Duration
	// downAt is when the manager leaves. Its disk is full from fullAt on, for fullFor.
	downAt, fullAt, fullFor time.Duration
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

	// hasSpans makes the nodes trace their requests.
	hasSpans bool
	// maxBehind is for how long the manager may lack an export, unless it is 0.
	maxBehind time.Duration
	// holdsCounts says that some trouble keeps exports from the manager.
	holdsCounts bool
	// isSlow says that responses take long, and outages counts the troubles that make a node spool. Only both
	// together may turn the steps of a node into estimates.
	isSlow  bool
	outages int
	// hidesOutage says that the counts of the outage may reach the manager only after it.
	hidesOutage bool
	// cutsOffStock says that the stock gateway falls silent, so the manager may think that it has stopped.
	cutsOffStock bool
	// recoversEarly shortens the outage.
	recoversEarly time.Duration
	// spared has the indexes of the nodes that the outage does not reach.
	spared []int
	// told is a part of the sentence of an incident.
	told string
	// thins lets the steps of the run expire after all other comparisons.
	thins bool
	// misplaced is how many requests of a series may count in another step than their own.
	misplaced float64

	actions []action
}

// An action happens some time after the first request.
type action struct {
	after time.Duration
	do    func(*world)
}

// newScenario returns a scenario with some troubles. The seed gives the requests, and the moments of the questions.
func newScenario(seed uint64, troubles ...trouble) *scenario {
	s := &scenario{seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), troubles: troubles}
	s.nodeInterval = step
	s.stockInterval = step
	s.windows = activity.Windows
	s.timing = timing{midnight: 4 * time.Minute, stockPhase: 3500 * ms, replicaLag: time.Second}
	for _, t := range troubles {
		t.addTo(s)
	}
	return s
}

func (s *scenario) at(after time.Duration, do func(*world)) {
	s.actions = append(s.actions, action{after, do})
}
