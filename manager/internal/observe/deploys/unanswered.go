package deploys

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// A stock gateway counts a request when it ends, so an endpoint that hangs looks unused until its timeout.

const (
	// awaitedFor is how long a trial waits for the timeouts of such an endpoint. A job waits longer by default.
	awaitedFor = 12 * time.Minute
	// judgedAfterAnswer is the time that its first answers then have to show harm.
	judgedAfterAnswer = 2 * time.Minute
)

// unanswered returns the endpoints that had steady requests, and have had no answer from the new processes.
func (e *evidence) unanswered() (names []string) {
	t, usual, fresh := e.trial, e.usual, sum(e.new)
	for _, endpoint := range slices.Sorted(maps.Keys(usual)) {
		before := usual[endpoint].requests
		if !isEndpoint(endpoint) || before < gate.SteadyRequests || fresh[endpoint].requests > 0 {
			continue
		}
		// A gateway answers preflights by itself, with or without a route.
		isPreflight := strings.HasPrefix(t.names[endpoint], preflights+" ")
		if isPreflight || e.vanished[endpoint] || e.removed[endpoint] {
			continue
		}
		others := usual.routed().requests - before
		queue := gate.Queue{IsUnreported: true, Missed: before * float64(len(t.new)) / float64(len(t.before))}
		if others > 0 && fresh.routed().requests > 0 { // The new processes can have a small share of the traffic.
			queue.Missed = min(queue.Missed, fresh.routed().requests*before/others)
		}
		if queue.IsSilent() && t.wasSteady(endpoint) && !t.wasLongPoll(endpoint) {
			names = append(names, words.Clip(t.names[endpoint], maxText))
		}
	}
	return names
}

// wasSteady reports whether an endpoint with requests before the deploy has never paused for half as long as since then.
func (t *trial) wasSteady(endpoint string) bool {
	var pause, longest int
	first := slices.IndexFunc(t.before, func(look traffic) bool { return look[endpoint].requests > 0 })
	for _, look := range t.before[first:] {
		pause++
		if look[endpoint].requests > 0 {
			pause = 0
		}
		longest = max(longest, pause)
	}
	return 2*longest < len(t.new)
}

// wasLongPoll reports whether most requests of an endpoint were as slow as the gateway's buckets can tell.
func (t *trial) wasLongPoll(endpoint string) bool {
	const slowSeconds = 5

	row := t.served.rows[endpoint]
	return row != nil && row.Latency != nil && quantile(0.5, row.Latency) >= slowSeconds
}

func describeUnanswered(names []string) string {
	const maxNamed = 3

	list := names[:min(len(names), maxNamed)]
	if more := len(names) - len(list); more > 0 {
		list = append(slices.Clone(list), words.Plural(more, "more endpoint"))
	}
	return fmt.Sprintf("%s had steady requests, and no answer since the deploy; they may be waiting for their timeout", words.And(list))
}
