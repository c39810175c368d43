package truth

import (
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// This file draws scenes with several faults. account_test.go checks what people are told of them.

// severalFaults begin at once, overlap, or follow each other with or without a pause.
type severalFaults struct {
	faults []fault
	// silenced is an endpoint with announced work during the first fault, or nil.
	silenced *endpoint
}

var limited = response{http.StatusTooManyRequests, noCall}

// The seeds are divided in runs that each have room for all scenes with one fault. These kinds of runs take turns.
const (
	runOfOneFault = iota
	runOfSeveralFaults
	runOfRelatedFaults
	kindsOfRuns
)

func runOf(seed uint64) int { return int(seed / uint64(len(scenes)) % kindsOfRuns) }

func drawSeveral(seed uint64) (teamSetup, severalFaults) {
	d := dice{rand.New(rand.NewPCG(seed, 6))}
	setup := teamSetup{
		replicas:    pick(d.Rand, 1, 2),
		period:      pick(d.Rand, 10*sec, 30*sec),
		rate:        pick(d.Rand, 0.7, 3, 3, 10),
		usual:       pick(d.Rand, no4xx, no4xx, passedOn),
		warmUp:      d.between(8*minute, 12*minute),
		hasTwoHosts: d.IntN(2) == 0,
		hasNodes:    d.IntN(3) == 0,
	}
	if d.IntN(4) == 0 {
		setup.restart = d.between(sec, 8*minute)
		setup.downtime = d.between(5*sec, 40*sec)
	}
	var s severalFaults
	var last fault
	for range pick(d.Rand, 2, 2, 3) {
		f := d.fault(setup)
		if len(s.faults) > 0 {
			midway := (last.from + last.until) / 2
			f.from = pick(d.Rand, last.from, midway, midway, last.until, last.until, last.until+d.between(minute, 5*minute))
		}
		f.until = f.from + d.between(2*minute, 5*minute)
		s.faults = append(s.faults, f)
		last = f
	}
	if d.IntN(4) == 0 {
		s.silenced = pick(d.Rand, products, getCart, postCart)
	}
	return setup, s
}

// fault draws one without its times. The two endpoints of the cart are two programs on one host.
func (d dice) fault(setup teamSetup) fault {
	f := fault{backend: pick(d.Rand, products, getCart, getCart).backend, share: 1}
	if f.backend == getCart.backend {
		f.only = pick(d.Rand, nil, nil, getCart, postCart)
	}
	f.responses = []response{pick(d.Rand, refused, refused, unavailable, unavailable, served, lockedOut, limited, notFound)}
	switch r := f.responses[0]; {
	case r == served:
		f.took = 900 * ms
	case r.status < http.StatusInternalServerError:
	case setup.hasTwoHosts:
		f.host = d.IntN(3)
	default:
		f.share = pick(d.Rand, 1, 1, 0.35)
	}
	return f
}

func (s severalFaults) addTo(w *team) {
	for _, f := range s.faults {
		w.faults = append(w.faults, &f)
		w.lasting = max(w.lasting, f.until)
	}
	if s.silenced == nil {
		return
	}
	w.at(-minute, func() {
		request := api.SilenceRequest{Duration: (minute + s.silenceEnd()).String(), Reason: "maintenance"}
		request.Matchers = []api.Matcher{{Name: "service", Op: "=~", Value: ".+"}, {Name: "endpoint", Value: s.silenced.String()}}
		_, err := w.manager.silences.Create(w.t.Context(), request, "operator")
		check(w.t, err)
	})
}

// silenceEnd returns how long after the scene's start its silence ends.
func (s severalFaults) silenceEnd() time.Duration { return s.faults[0].until + minute }
