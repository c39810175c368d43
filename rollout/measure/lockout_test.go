package measure

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	byconsumer "github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

func TestUnrecognizedConsumers(t *testing.T) {
	type sent = map[caller]byconsumer.Counts
	counts := func(n uint64, why reason.Reason) byconsumer.Counts {
		return byconsumer.Counts{Results: []byconsumer.Result{{Reason: why, N: n}}}
	}
	acme, globex := caller{"acme", "GET /a"}, caller{"globex", "GET /a"}
	for name, c := range map[string]struct {
		q               Experiment
		canary          sent
		pinned, stopped bool
		usual, rejected float64
		want            float64
	}{
		"its key is not found":      {rejected: 20, want: 20},
		"it is pinned to this node": {rejected: 20, pinned: true, stopped: true, want: 20},
		"it has stopped everywhere": {rejected: 20, stopped: true},
		"a bot goes on as before":   {usual: 1000, rejected: 130},
		"its key was removed":       {q: Experiment{RemovedKeys: []string{"acme"}}, rejected: 20},
		"another key was removed":   {q: Experiment{RemovedKeys: []string{"globex"}}, canary: sent{}, rejected: 110},
		"its key has a new name":    {q: Experiment{Changes: gate.Changes{RenamedKeys: map[string]string{"acme": "globex"}}}, rejected: 20},
		"another key was revoked":   {canary: sent{globex: counts(100, reason.APIKeyInvalid)}, rejected: 100},
		"the endpoint is unchanged": {q: Experiment{Changes: gate.Changes{Confined: true}}, rejected: 20},
	} {
		own := sent{acme: counts(200, ""), globex: counts(1000, "")}
		b := consumerBaseline{own: own, all: sent{acme: counts(600, "")}, requests: 1200, rejected: map[string]rejections{"GET /a": {n: c.usual}}}
		control := sent{acme: counts(40, "")}
		if c.pinned {
			b.all = own
		}
		if c.stopped {
			control = nil
		}
		if c.canary == nil {
			c.canary = sent{globex: counts(100, "")}
		}
		if got := b.unrecognized(c.q, c.canary, control, map[string]rejections{"GET /a": {n: c.rejected}}, 120)[acme]; got != c.want {
			t.Errorf("%s: got %v refused requests; want %v", name, got, c.want)
		}
	}
}

func TestInvalidKeyCountsIfTheRevisionMayHaveLostIt(t *testing.T) {
	sent := byconsumer.Counts{Results: []byconsumer.Result{{Status: 401, Reason: reason.APIKeyInvalid, N: 20}}}
	for mayLose, want := range map[bool]float64{false: 0, true: 20} {
		if got, _ := refusals(sent, nil, mayLose); got.Bad != want {
			t.Errorf("may lose its key %t: got %v refusals; want %v", mayLose, got.Bad, want)
		}
	}
}
