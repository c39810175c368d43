package gate

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestRepair(t *testing.T) {
	slow := with(10, slowOverAll)
	for name, c := range map[string]struct {
		was, is, other Tally
		want           api.VerdictResult
	}{
		"slower than its rejections":  {with(10, rejected), slow, good(40), api.VerdictPass},
		"the backend rejects some":    {with(10, failing), with(8, slowOverAll).add(with(2, rejected), 1), good(40), api.VerdictPass},
		"it fails in another way":     {with(10, failing), with(10, rejected), good(40), api.VerdictFail},
		"it has errors now":           {with(10, rejected), good(7).add(with(3, failing), 1), good(40), api.VerdictFail},
		"slower than what was served": {good(8).add(with(2, rejected), 1), slow, good(40), api.VerdictFail},
		"others are rejected":         {with(10, failing), good(10), good(36).add(with(4, rejected), 1), api.VerdictFail},
	} {
		t.Run(name, func(t *testing.T) {
			was, is := traffic{"GET /a": good(40), "GET /b": c.was}, traffic{"GET /a": c.other, "GET /b": c.is}
			thresholds := map[string][2]float64{"": {0.1, 1}, "GET /a": {0.1, 1}, "GET /b": {0.006, 0.012}}
			wantVerdict(t, bakeOf{is, was, was, changesB}.bake(t, &State{Slow: thresholds}, 30), c.want)
			wantVerdict(t, bakeOf{is, nil, was, changesB}.bake(t, &State{Slow: thresholds, Before: true}, 30), c.want)
		})
	}
}
