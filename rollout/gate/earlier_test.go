package gate

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestEarlierHarmClearsOnlyItself(t *testing.T) {
	failing := func(n float64, why string) Tally {
		return with(n, func(t *Tally, n float64) { t.Errors, t.Responses.Reasons = n, map[string]float64{why: n} })
	}
	before := traffic{"GET /orders": good(38).add(failing(2, "backend_status"), 1), "GET /brands": good(10)}
	f := func(why, changed string, control traffic, want api.VerdictResult) {
		t.Helper()
		bake := bakeOf{traffic{"GET /orders": failing(40, why), "GET /brands": good(10)}, control, before, Changes{Changed: []string{changed}, Confined: true}}
		g, v := &State{Before: control == nil}, api.Verdict{}
		for look := 1; look <= 10; look++ {
			v = g.Judge(bake.look(look))
		}
		wantVerdict(t, v, want)
		if got := FindCollapse(bake.look(10), 0, 0.1).Reason; control == nil && (got != "") != (want == api.VerdictFail) {
			t.Errorf("%s after a change of %s: got the collapse %q", why, changed, got)
		}
	}
	f("backend_status", "GET /brands", nil, api.VerdictInconclusive)
	f("backend_timeout", "GET /brands", nil, api.VerdictFail)
	f("backend_status", "GET /orders", nil, api.VerdictFail)
	f("backend_status", "GET /brands", before, api.VerdictFail)
}
