package gate

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

// traffic is the tally of each endpoint in one look.
type traffic map[string]Tally

func good(n float64) Tally { return Tally{Requests: n, Responses: Responses{Total: n, Calls: n}} }

// with returns n requests, all of which edit marks as bad.
func with(n float64, edit func(t *Tally, n float64)) Tally {
	t := good(n)
	edit(&t, n)
	return t
}

func rejected(t *Tally, n float64) {
	t.Client, t.Responses.Reasons = n, map[string]float64{"token_missing": n}
}
func incomplete(t *Tally, n float64) {
	t.Responses.Incomplete, t.Responses.Reasons = n, map[string]float64{"incomplete": n}
}
func failing(t *Tally, n float64)     { t.Errors = n }
func empty(t *Tally, n float64)       { t.Responses.Empty = n }
func redirected(t *Tally, n float64)  { t.Responses.Redirects = n }
func callsFail(t *Tally, n float64)   { t.Responses.FailedCalls = n }
func slowOverAll(t *Tally, n float64) { t.Slow50, t.Slow99 = n, n }

func (t Tally) add(u Tally, times float64) Tally {
	r, s := &t.Responses, u.Responses
	for to, n := range map[*float64]float64{
		&t.Requests: u.Requests, &t.Errors: u.Errors, &t.Client: u.Client, &t.Slow50: u.Slow50, &t.Slow99: u.Slow99,
		&r.Total: s.Total, &r.Incomplete: s.Incomplete, &r.Empty: s.Empty, &r.Redirects: s.Redirects, &r.Calls: s.Calls, &r.FailedCalls: s.FailedCalls,
	} {
		*to += float64(int(n * times))
	}
	if r.Reasons == nil {
		r.Reasons = map[string]float64{}
	}
	for name, n := range s.Reasons {
		r.Reasons[name] += float64(int(n * times))
	}
	return t
}

// bakeOf describes a bake with the same traffic in each look. The baseline has 100 looks of before.
type bakeOf struct {
	canary, control, before traffic
	changes                 Changes
}

func (s bakeOf) look(n int) Look {
	l := Look{Endpoints: map[string]Sides{}, Changes: s.changes}
	for name := range s.canary {
		l.Endpoints[name] = Sides{
			Canary: Tally{}.add(s.canary[name], float64(n)), Control: Tally{}.add(s.control[name], float64(n)), Baseline: Tally{}.add(s.before[name], 100),
		}
		e := l.Endpoints[name]
		l.All = Sides{Canary: l.All.Canary.add(e.Canary, 1), Control: l.All.Control.add(e.Control, 1), Baseline: l.All.Baseline.add(e.Baseline, 1)}
	}
	return l
}

// bake returns the first verdict that fails, or else the last. The state is stored between looks.
func (s bakeOf) bake(t *testing.T, g *State, looks int) (v api.Verdict) {
	t.Helper()
	for n := 1; n <= looks && v.Result != api.VerdictFail; n++ {
		v = g.Judge(s.look(n))
		stored, err := json.Marshal(g)
		*g = (State{})
		if err != nil || json.Unmarshal(stored, g) != nil {
			t.Fatalf("store the state: %v", err)
		}
	}
	return v
}

func wantVerdict(t *testing.T, v api.Verdict, result api.VerdictResult, parts ...string) {
	t.Helper()
	if v.Result != result || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(v.Reason, p) }) {
		t.Errorf("got %s: %s; want %s with %q", v.Result, v.Reason, result, parts)
	}
}

var changesB = Changes{Changed: []string{"GET /b"}, Confined: true}

func TestGateJudgesWhatClientsGot(t *testing.T) {
	for expect, harm := range map[string]func(*Tally, float64){"incomplete": incomplete, "empty": empty, "redirects": redirected, "failed_calls": callsFail} {
		t.Run(expect, func(t *testing.T) {
			usual := traffic{"GET /a": good(40), "GET /b": good(10)}
			bad := traffic{"GET /a": good(40), "GET /b": with(10, harm)}
			wantVerdict(t, bakeOf{bad, usual, usual, changesB}.bake(t, &State{}, 10), api.VerdictFail, "--expect "+expect)
			wantVerdict(t, bakeOf{bad, nil, usual, changesB}.bake(t, &State{Before: true}, 10), api.VerdictFail, "--expect "+expect)
			// It is no harm where it is usual.
			wantVerdict(t, bakeOf{bad, bad, bad, changesB}.bake(t, &State{}, 30), api.VerdictPass)
			wantVerdict(t, bakeOf{bad, nil, bad, changesB}.bake(t, &State{Before: true}, 30), api.VerdictPass)
		})
	}
}

func TestRareChangedEndpoint(t *testing.T) {
	usual := traffic{"GET /a": good(100), "GET /b": good(0.1)}
	s := bakeOf{traffic{"GET /a": good(100), "GET /b": with(0.1, rejected)}, usual, usual, changesB}

	// Two requests hold the step. With those of later steps they fail it.
	g := &State{}
	wantVerdict(t, s.bake(t, g, 20), api.VerdictInconclusive, "GET /b")
	var v api.Verdict
	for range 5 {
		g = g.Carry(false)
		if v.Result != api.VerdictFail {
			v = s.bake(t, g, 20)
		}
	}
	wantVerdict(t, v, api.VerdictFail, "GET /b", "token missing", "--expect token_missing")

	s.changes.Changed = []string{"GET /a"}
	wantVerdict(t, s.bake(t, &State{}, 22), api.VerdictPass)
	s.changes.Confined = false // a change of the service affects all endpoints
	wantVerdict(t, s.bake(t, &State{}, 20), api.VerdictInconclusive, "GET /b")
}

func TestSingleRequestToChangedEndpoint(t *testing.T) {
	try := func(usualRejections float64, harm func(*Tally, float64)) api.Verdict {
		b := good(0.4)
		b.Client = usualRejections / 100
		usual := traffic{"GET /a": good(100), "GET /b": b}
		return bakeOf{traffic{"GET /a": good(100), "GET /b": with(0.1, harm)}, usual, usual, changesB}.bake(t, &State{}, 15)
	}
	wantVerdict(t, try(2, rejected), api.VerdictPass)
	wantVerdict(t, try(0, rejected), api.VerdictInconclusive, "GET /b")
	wantVerdict(t, try(2, failing), api.VerdictInconclusive, "GET /b")
}

func TestChanceAmongManyEndpoints(t *testing.T) {
	// On some of 500 thin endpoints, the canary's two requests are both rejected.
	try := func(suspects int, changes Changes) api.Verdict {
		usual, canary := traffic{"GET /a": good(100)}, traffic{"GET /a": good(100)}
		for i := range 499 {
			name := fmt.Sprintf("GET /b%d", i)
			usual[name], canary[name] = good(0.1), good(0.1)
			if i < suspects {
				canary[name] = with(0.1, rejected)
			}
		}
		return bakeOf{canary, usual, usual, changes}.bake(t, &State{}, 22)
	}
	wantVerdict(t, try(1, Changes{}), api.VerdictPass)
	wantVerdict(t, try(1, Changes{Changed: []string{"GET /b0"}}), api.VerdictInconclusive, "GET /b0")
	if v := try(200, Changes{}); v.Result == api.VerdictPass {
		t.Errorf("with 200 suspects: got a pass: %s", v.Reason)
	}
}

// Right after another rollout, an endpoint has had few requests or none under the previous revision.
func TestDeadEndpointWithLittlePast(t *testing.T) {
	failsAfter := func(before Tally, past Counts) (requests int) {
		s := bakeOf{traffic{"GET /a": good(1000), "GET /b": with(1, rejected)}, nil, traffic{"GET /a": good(1000), "GET /b": before}, changesB}
		for g := (&State{Before: true}); requests < 100; {
			requests++
			l := s.look(requests)
			b := l.Endpoints["GET /b"]
			b.Past = past
			l.Endpoints["GET /b"], l.All = b, Sides{Canary: good(1000), Baseline: good(1000)}
			if g.Judge(l).Result == api.VerdictFail {
				break
			}
		}
		return requests
	}
	for name, c := range map[string]struct{ got, want int }{
		"eight requests":      {failsAfter(good(0.08), Counts{}), 14},
		"one request":         {failsAfter(good(0.01), Counts{}), deadRequests},
		"only earlier ones":   {failsAfter(Tally{}, Counts{Requests: 500}), 3},
		"it has never worked": {failsAfter(with(0.08, rejected), Counts{}), 100},
		"nothing is known":    {failsAfter(Tally{}, Counts{}), 100},
	} {
		if c.got != c.want {
			t.Errorf("%s: the gate failed after %d requests; want %d", name, c.got, c.want)
		}
	}
}

// TestWideFleet plays bakes of 1,500 endpoints with Zipf traffic, where a tenth of all requests is rejected.
func TestWideFleet(t *testing.T) {
	const bakes, last = 10, "GET /999" // the last in order
	play := func(seed uint64, dead string) (v api.Verdict) {
		random := rand.New(rand.NewPCG(seed, 1))
		popular := rand.NewZipf(random, 1.05, 5, 1499)
		l := Look{Endpoints: map[string]Sides{}}
		send := func(n int, side func(*Sides) *Tally, dead string) {
			for i := range n {
				name := fmt.Sprint("GET /", popular.Uint64())
				if i%500 == 0 {
					name = last
				}
				s := l.Endpoints[name]
				bad := indicator(random.IntN(10) == 0 || name == dead)
				for _, t := range []*Tally{side(&s), side(&l.All)} {
					t.Requests, t.Client = t.Requests+1, t.Client+bad
				}
				l.Endpoints[name] = s
			}
		}
		send(30_000, func(s *Sides) *Tally { return &s.Baseline }, "")
		for g := new(State); g.Looks < 12 && v.Result != api.VerdictFail; v = g.Judge(l) {
			send(1500, func(s *Sides) *Tally { return &s.Canary }, dead)
			send(3000, func(s *Sides) *Tally { return &s.Control }, "")
		}
		return v
	}
	for seed := range uint64(bakes) {
		wantVerdict(t, play(seed, ""), api.VerdictPass)
	}
	wantVerdict(t, play(0, last), api.VerdictFail, last)
}

func TestAddedEndpoint(t *testing.T) {
	usual, added := traffic{"GET /a": good(1000)}, Changes{Added: []string{"GET /b"}, Confined: true}
	try := func(b Tally) api.Verdict {
		return bakeOf{traffic{"GET /a": good(1000), "GET /b": b}, usual, usual, added}.bake(t, &State{}, 10)
	}
	wantVerdict(t, try(with(1, incomplete)), api.VerdictFail, "GET /b")
	wantVerdict(t, try(with(1, rejected)), api.VerdictPass) // nothing says that it should be open
}

func TestUntestedEndpoints(t *testing.T) {
	changes := Changes{Added: []string{"GET /new"}, Changed: []string{"GET /a", "GET /b"}, Confined: true}
	first, second := traffic{"GET /a": good(100)}, traffic{"GET /b": good(100)}
	g := &State{}
	if v := (bakeOf{first, first, first, changes}).bake(t, g, 5); !slices.Equal(v.Untested, []string{"GET /b", "GET /new"}) {
		t.Errorf("first step: untested are %q; want /b and /new", v.Untested)
	}
	if v := (bakeOf{second, second, second, changes}).bake(t, g.Carry(true), 5); !slices.Equal(v.Untested, []string{"GET /new"}) {
		t.Errorf("second step: untested are %q; want /new", v.Untested)
	}
}

func TestSlowdownWithoutControl(t *testing.T) {
	usual := traffic{"GET /a": good(20), "GET /b": good(20)}
	try := func(now traffic, changes Changes) api.Verdict {
		g := &State{Before: true, Slow: map[string][2]float64{"": {0.01, 0.02}, "GET /a": {0.01, 0.02}, "GET /b": {0.01, 0.02}}}
		return bakeOf{now, nil, usual, changes}.bake(t, g, 30)
	}
	both := traffic{"GET /a": with(20, slowOverAll), "GET /b": with(20, slowOverAll)}
	wantVerdict(t, try(both, changesB), api.VerdictPass)
	wantVerdict(t, try(traffic{"GET /a": with(20, slowOverAll), "GET /b": good(20)}, changesB), api.VerdictPass)
	wantVerdict(t, try(traffic{"GET /a": good(20), "GET /b": with(20, slowOverAll)}, changesB), api.VerdictFail, "--expect slow")
	wantVerdict(t, try(both, Changes{}), api.VerdictFail, "--expect slow")
}

func TestLastStepStopsOnlyGrossHarm(t *testing.T) {
	usual := traffic{"GET /a": good(100)}
	try := func(now Tally, passed bool) api.Verdict {
		g := (&State{}).Carry(passed)
		g.Before = true
		return bakeOf{traffic{"GET /a": now}, nil, usual, Changes{}}.bake(t, g, 30)
	}
	some := good(95).add(with(5, failing), 1)
	wantVerdict(t, try(some, false), api.VerdictFail)
	wantVerdict(t, try(some, true), api.VerdictPass, "no major regression")
	wantVerdict(t, try(good(1), true), api.VerdictPass)
	wantVerdict(t, try(good(70).add(with(30, failing), 1), true), api.VerdictFail)
}

func TestLastStepIgnoresABot(t *testing.T) {
	usual := traffic{"GET /a": good(100), "GET /b": good(5)}
	try := func(b Tally) api.Verdict {
		g := (&State{}).Carry(true)
		g.Before = true
		return bakeOf{traffic{"GET /a": good(100), "GET /b": b}, nil, usual, changesB}.bake(t, g, 30)
	}
	wantVerdict(t, try(good(5).add(with(3, rejected), 1)), api.VerdictPass)
	wantVerdict(t, try(good(5).add(with(15, rejected), 1)), api.VerdictPass)
	wantVerdict(t, try(good(3).add(with(2, rejected), 1)), api.VerdictFail)
	wantVerdict(t, try(with(15, rejected)), api.VerdictFail)
}

func TestFindCollapse(t *testing.T) {
	usual := traffic{"GET /a": good(20), "GET /b": good(2)}
	for _, tc := range []struct {
		name        string
		now, before traffic
		stuck       float64
		want        string
	}{
		{"healthy", usual, usual, 0, ""},
		{"all rejected", traffic{"GET /a": with(20, rejected), "GET /b": good(2)}, usual, 0, "100 of 110 requests failed; cause: token missing"},
		{"the changed endpoint is empty", traffic{"GET /a": good(20), "GET /b": with(2, empty)}, usual, 0, "10 of 10 requests to GET /b failed; cause: empty responses"},
		{"too few to be sure", traffic{"GET /a": good(20), "GET /b": with(0.4, rejected)}, usual, 0, "suspected"},
		{"a scanner", traffic{"GET /a": good(20).add(with(200, rejected), 1), "GET /b": good(2)}, usual, 0, ""},
		{"rejected before too", traffic{"GET /a": with(20, rejected)}, traffic{"GET /a": with(20, rejected)}, 0, ""},
		{"errors without a baseline", traffic{"GET /a": with(20, failing)}, nil, 0, "100 of 100 requests failed"},
		{"rejections without a baseline", traffic{"GET /a": with(20, rejected)}, nil, 0, ""},
		{"a backend hangs", traffic{"GET /a": {}}, usual, 100, "100 of 100 requests are still waiting"},
		{"no requests yet", traffic{"GET /a": {}}, usual, 0, "silent"},
	} {
		c := FindCollapse(bakeOf{tc.now, nil, tc.before, changesB}.look(5), tc.stuck, 0.05)
		got := c.Reason
		if got == "" && c.Suspected {
			got = "suspected"
		} else if got == "" && c.Silent {
			got = "silent"
		}
		if !strings.HasPrefix(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s: got %q; want %q", tc.name, got, tc.want)
		}
	}
}

// A young group has little traffic before its step, and waiting cannot add to that.
func TestLittleTrafficBeforeTheStep(t *testing.T) {
	for _, before := range []float64{0, 0.1, 1.5} { // times 100 requests
		try := func(now Tally) api.Verdict {
			return bakeOf{traffic{"GET /a": now}, nil, traffic{"GET /a": good(before)}, Changes{}}.bake(t, &State{Before: true}, 30)
		}
		wantVerdict(t, try(good(10)), api.VerdictPass, "too few requests to compare latency")
		wantVerdict(t, try(good(5)), api.VerdictInconclusive, "at least 200 are needed")
		for _, harm := range []func(*Tally, float64){failing, rejected, incomplete, empty} {
			if v := try(good(9).add(with(1, harm), 1)); v.Result == api.VerdictPass {
				t.Errorf("%.0f requests before, and %+v in 10: got a pass: %s", 100*before, with(1, harm), v.Reason)
			}
		}
	}
}
