package gate

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/strangers"
)

// A last step has no control nodes, so a bot that has just come shows only on the canary. Earlier
// steps have passed, so it gets the benefit of the doubt.

// rejectionsAreOnTop reports whether the additional client errors of an endpoint, or of all traffic
// for "", are those of strangers. The endpoint then keeps its part of the successful requests.
func (g *State) rejectionsAreOnTop(endpoint string, l Look) bool {
	if !g.onlyGross() {
		return false
	}
	if endpoint == "" {
		return l.rejectionsAreConfined()
	}
	s := l.Endpoints[endpoint]
	admitted := func(t Tally) float64 { return t.Requests - t.Client }
	got := admitted(s.Canary)
	expected := admitted(s.Baseline) * (admitted(l.All.Canary) - got) / (admitted(l.All.Baseline) - admitted(s.Baseline))
	if !(expected > 0) || math.IsInf(expected, 0) {
		return false
	}
	sample := strangers.Sample{
		Expected: expected, Admitted: got, Added: s.Canary.Client - s.Baseline.Client*expected/admitted(s.Baseline),
		Variation: 1 / admitted(s.Baseline),
	}
	// Beside a flood, the test asks only whether nearly all clients are gone.
	halved := got < min(expected/2, expected-3*math.Sqrt(expected))
	return !halved && (sample.Displaced() < 0 || sample.Outnumbered())
}

// rejectionsAreConfined reports whether client errors are as usual, apart from requests without a
// route and from the worst endpoint, which has its own comparison.
func (l Look) rejectionsAreConfined() bool {
	var worst Tally
	for _, s := range l.Endpoints {
		if s.Canary.Client > worst.Client {
			worst = s.Canary
		}
	}
	all := l.All.Canary
	apart := worst.Client + all.scaled(all.Responses.Reasons[string(reason.NoRoute)])
	rest := Counts{all.Requests - apart, all.Client - apart}
	return rest.Requests > 0 && rest.Share()-l.All.Baseline.of(whatAnyClient).Share() < grossLimits(whatAnyClient).effect/2
}
