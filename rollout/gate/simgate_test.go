package gate

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// quality is how the requests of a simulated side turn out, as shares.
type quality struct {
	errors, s401, s404, client, slow50, slow99 float64
}

var endpointNames = []string{"GET /a", "GET /b", "POST /c", "GET /d/{id}"}

// endpointShare is how the traffic is spread.
var endpointShare = []float64{0.6, 0.25, 0.1, 0.05}

// simGate plays one gate: looks at traffic that reaches perLook requests on
// each side between two looks.
type simGate struct {
	rnd     *rand.Rand
	state   State
	all     Sides
	ends    map[string]*Sides
	history *History
}

// add serves n requests of a quality on one side.
func (g *simGate) add(q quality, n float64, side func(*Sides) *Tally) {
	left, share := int(n), 1.0
	for i, name := range endpointNames {
		requests := left
		if i < len(endpointNames)-1 {
			requests = int(g.binomial(left, endpointShare[i]/share))
		}
		left, share = left-requests, share-endpointShare[i]
		t := Tally{Requests: float64(requests)}
		t.Errors = g.binomial(requests, q.errors)
		t.Status = map[string]float64{"401": g.binomial(requests, q.s401), "404": g.binomial(requests, q.s404)}
		t.Client = g.binomial(requests, q.client) + t.Status["401"] + t.Status["404"]
		t.Slow50, t.Slow99 = g.binomial(requests, q.slow50), g.binomial(requests, q.slow99)
		for _, to := range []*Tally{side(&g.all), side(g.ends[name])} {
			to.Requests += t.Requests
			to.Errors += t.Errors
			to.Client += t.Client
			to.Slow50 += t.Slow50
			to.Slow99 += t.Slow99
			if to.Status == nil {
				to.Status = map[string]float64{}
			}
			for s, c := range t.Status {
				to.Status[s] += c
			}
		}
	}
}

func (g *simGate) binomial(n int, p float64) float64 {
	if p <= 0 {
		return 0
	}
	mean := float64(n) * p
	if n > 5000 {
		return math.Min(float64(n), math.Max(0, math.Round(mean+math.Sqrt(mean*(1-p))*g.rnd.NormFloat64())))
	}
	x := 0
	for i := skip(g.rnd, p); i < n; i += 1 + skip(g.rnd, p) {
		x++
	}
	return float64(x)
}

// skip is the number of failures before a success.
func skip(r *rand.Rand, p float64) int {
	if p >= 1 {
		return 0
	}
	return int(math.Log(1-r.Float64()) / math.Log1p(-p))
}

// Look serves n requests on each side and has the gate look.
func (g *simGate) look(canary, control quality, n float64) api.Verdict {
	g.add(canary, n, func(s *Sides) *Tally { return &s.Canary })
	if !g.state.Before {
		g.add(control, n, func(s *Sides) *Tally { return &s.Control })
	}
	ends := make(map[string]Sides, len(g.ends))
	for name, s := range g.ends {
		ends[name] = *s
	}
	return g.state.Judge(Look{At: time.Unix(0, 0), All: g.all, Endpoints: ends, History: g.history})
}
