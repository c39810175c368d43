package metrics

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/model/exemplar"
)

func TestThinnedExemplarsKeepTheSlowRequests(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]exemplar.QueryResult, 10)
	for i := range all {
		for second := range int64(3600) {
			all[i].Exemplars = append(all[i].Exemplars, exemplar.Exemplar{Ts: second * 1000, Value: r.Float64()})
		}
		all[i].Exemplars[r.IntN(3600)].Value = 5
	}
	total, slow, minutes := 0, 0, map[int64]bool{}
	for _, series := range thinExemplars(all) {
		for _, e := range series.Exemplars {
			total, minutes[e.Ts/60_000] = total+1, true
			if e.Value == 5 {
				slow++
			}
		}
	}
	if total > maxExemplars || slow != 10 || len(minutes) != 60 {
		t.Errorf("got %d exemplars, %d slow ones, in %d minutes; want at most %d, 10 and 60", total, slow, len(minutes), maxExemplars)
	}
}
