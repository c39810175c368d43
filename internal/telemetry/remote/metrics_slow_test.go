//go:build slow

package remote

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestEngineAnswersAsTheEmbeddedStore(t *testing.T) {
	for _, classic := range testkit.Size([]bool{false, true}, []bool{false}) {
		t.Run(fmt.Sprint("classic=", classic), func(t *testing.T) {
			r := newRig(t, classic, 0)
			if !r.store.Oldest().IsZero() {
				t.Error("the store has kept samples; want none")
			}
			for _, q := range []string{
				`c_total`, `scalar(sum(c_total))`, `timestamp(sum(c_total) > 0)`, `e_seconds`, `count by (group) (e_seconds)`,
				`sum by (group) (e_seconds - (last_over_time(e_seconds[1h] @ start()) or e_seconds * 0))`,
				`sum by (group) (e_seconds) / on (group) sum by (group) (c_total)`,
			} {
				r.agree(t, q, 1e-9)
			}
			for _, name := range []string{"e_seconds", "x_seconds"} {
				for q, tolerance := range map[string]float64{
					`H`: 1e-9, `sum(rate(H[5m]))`: 1e-9, `H_count`: 0, `last_over_time({__name__="H_sum",group="g0"}[5m])`: 0, `H_bucket{le=~"0.1|0.25|.Inf"}`: 1e-9,
					`sum by (le) (rate(H_bucket[5m]))`:                          1e-9,
					`1 / histogram_count(H offset 1m) ^ 2`:                      1e-9,
					`histogram_avg(sum without (instance) (rate(H[5m])))`:       1e-9,
					`max_over_time(histogram_sum(increase(H[5m]))[10m:1m])`:     1e-9,
					`histogram_quantile(0.9, sum by (le) (rate(H_bucket[5m])))`: 0.06, // classic buckets are coarser
					`histogram_quantile(0.5, sum by (group) (rate(H[5m])) and count by (group) (H{group="g0"} offset 5m) or sum by (group) (rate(H[9m])))`: 0.06,
				} {
					r.agree(t, strings.ReplaceAll(q, "H", name), tolerance)
				}
				for _, form := range []string{name, name + "_count"} {
					r.expect(t, "label/group/values?match[]="+form, http.StatusOK, `["g0","g1"]`)
					r.expect(t, "series?match[]="+form, http.StatusOK, `"__name__":"`+form+`"`)
				}
			}
			r.expect(t, "query?stats=all&query=c_total", http.StatusOK, "n2")
			r.expect(t, "query?query=sum(", http.StatusBadRequest, "parse error")
			r.expect(t, "query?query="+url.QueryEscape("c_total * on () c_total"), http.StatusUnprocessableEntity, "duplicate series")
			r.expect(t, "query?query="+strings.Repeat("histogram_avg(e_seconds*", 60)+"1"+strings.Repeat(")", 60), http.StatusUnprocessableEntity, "too large")
		})
	}
}

func TestWindow(t *testing.T) {
	r := newRig(t, false, time.Hour)
	for _, q := range []string{
		`rate(c_total[5m])`, `increase(c_total[20m] offset 7m)`, `rate(e_seconds[5m])`, `rate(c_total[5m]) / rate(c_total[5m] @ end())`,
		`rate(c_total[5m] @ start())`, `max_over_time(rate(c_total[5m])[15m:1m])`, `histogram_quantile(0.99, sum(rate(e_seconds[5m])))`,
	} {
		r.agree(t, q, 1e-9)
	}
	last := func(d time.Duration) string {
		return fmt.Sprintf("query_range?query=sum(c_total)&step=600&start=%d&end=%d", r.now.Add(-d).Unix(), r.now.Unix())
	}
	before := r.engine.Requests.Load()
	r.expect(t, last(40*time.Minute), http.StatusOK, "values")
	if r.engine.Requests.Load() != before {
		t.Error("the engine was asked for a range within the window")
	}
	for from, store := range map[time.Duration]*metrics.Store{10 * time.Minute: r.store, 2 * time.Hour: r.oracle} {
		got, want := must(r.Source(r.now.Add(-from))(t.Context(), "sum(c_total)", r.now)), must(store.Query(t.Context(), "sum(c_total)", r.now))
		if got[0].F != want[0].F {
			t.Errorf("count of the source for the last %v: got %v; want %v", from, got, want)
		}
	}

	r.engine.Fault.Store(http.StatusBadGateway)
	r.expect(t, last(2*time.Hour), http.StatusOK, `]]}]},"warnings":["the result is incomplete before`)
	r.expect(t, "query?query=rate(c_total[2h])", http.StatusServiceUnavailable, "502 Bad Gateway")
	r.expect(t, "labels", http.StatusOK, `"le"],"warnings"`)
	if _, err := r.store.QueryRange(t.Context(), "c_total", r.now.Add(-2*time.Hour), r.now, time.Minute); !errors.Is(err, metrics.ErrIncomplete) {
		t.Errorf("the manager's own query over the seam: got %v; want it to fail", err)
	}
	r.o.Window = 24 * time.Hour // now the store is younger than its window
	r.expect(t, last(2*time.Hour), http.StatusOK, "only this manager's own store")
	r.engine.Fault.Store(0)
	r.agree(t, `rate(c_total[5m])`, 1e-9)
}
