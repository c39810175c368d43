package gate

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestStrangersInTheLastStep(t *testing.T) {
	usual := traffic{"GET /a": good(20), "GET /b": good(20), "GET /login": good(4)}
	f := func(a, login Tally, unrouted float64, looks int, want api.VerdictResult) {
		t.Helper()
		l := bakeOf{traffic{"GET /a": a, "GET /b": a, "GET /login": login}, nil, usual, Changes{}}.look(looks)
		l.All.Canary = l.All.Canary.add(with(unrouted, func(t *Tally, n float64) {
			t.Client, t.Responses.Reasons = n, map[string]float64{"no_route": n}
		}), 1)
		wantVerdict(t, (&State{Before: true, Proven: true}).Judge(l), want)
	}
	bot := with(25, rejected)
	f(good(20), good(4).add(bot, 1), 0, 10, api.VerdictPass)
	f(good(20), good(1).add(bot, 1), 0, 1, api.VerdictPass) // a lull
	f(good(20), good(4), 300, 10, api.VerdictPass)
	f(good(20), bot, 0, 10, api.VerdictFail)
	f(good(10).add(with(10, rejected), 1), good(4), 0, 10, api.VerdictFail)
	f(Tally{}, Tally{}, 300, 10, api.VerdictFail)
}
