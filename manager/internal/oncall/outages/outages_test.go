package outages

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// TestSumAgreesWithCountingSeconds draws episodes that overlap, pause and outlast their plans.
func TestSumAgreesWithCountingSeconds(t *testing.T) {
	const seconds = 200

	rng := rand.New(rand.NewPCG(1, 2))
	at := func(second int) time.Time { return time.Unix(int64(1e9+second), 0) }
	draw := func(most int) (spans []timerange.Span) {
		for range rng.IntN(most + 1) {
			start := rng.IntN(seconds)
			spans = append(spans, timerange.Span{Since: at(start), Until: at(start + rng.IntN(60))})
		}
		return spans
	}
	has := func(spans []timerange.Span, second int) bool {
		return slices.ContainsFunc(spans, func(s timerange.Span) bool { return !at(second).Before(s.Since) && at(second).Before(s.Until) })
	}
	for range 500 {
		episodes := make([]Episode, rng.IntN(5))
		for i := range episodes {
			e := &episodes[i]
			e.Kind = []api.IncidentKind{api.IncidentFailing, api.IncidentNoTraffic, api.IncidentSlow}[rng.IntN(3)]
			e.Severity = []api.Severity{api.Critical, api.Critical, api.Warning}[rng.IntN(3)]
			e.IsSilent = e.Kind == api.IncidentNoTraffic && rng.IntN(2) == 0
			e.Spans, e.Planned = timerange.Union(draw(3)...), timerange.Union(draw(2)...)
		}
		var want api.Outage
		for second := 20; second < seconds; second++ {
			isOut, isPlanned, isSilent := false, true, true
			for _, e := range episodes {
				if e.Severity == api.Critical && e.Kind != api.IncidentSlow && has(e.Spans, second) {
					isOut, isPlanned, isSilent = true, isPlanned && has(e.Planned, second), isSilent && e.IsSilent
				}
			}
			for sum, applies := range map[*float64]bool{&want.Seconds: true, &want.Planned: isPlanned, &want.Silent: isSilent} {
				if isOut && applies {
					*sum++
				}
			}
		}
		if got := Sum(episodes, timerange.Span{Since: at(20), Until: at(seconds)}); got != want {
			t.Fatalf("got %v; want %v for %+v", got, want, episodes)
		}
	}
}

func TestThePartsOfAnEpisodeHaveEachRequestOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range 500 {
		var e Episode
		e.Counts = api.HarmCounts{api.HarmFailed: 1 + rng.Uint64N(300), api.HarmIncomplete: 1 + rng.Uint64N(9)}
		left := e.Counts.Total()
		for range 1 + rng.IntN(4) {
			n := rng.Uint64N(left + 1)
			left -= n
			e.Endpoints, e.AtEndpoints = append(e.Endpoints, api.IncidentEndpoint{}), append(e.AtEndpoints, n)
		}
		e.EndpointCount = len(e.Endpoints) + rng.IntN(2)
		var sum api.HarmCounts
		for _, part := range e.ByEndpoint() {
			sum = sum.Plus(part.Counts)
		}
		if !maps.Equal(sum, e.Counts) {
			t.Fatalf("got %v from the parts; want %v", sum, e.Counts)
		}
	}
}
