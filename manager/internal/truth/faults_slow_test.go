//go:build slow && !race

package truth

import (
	"flag"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestEachTrouble plays enough further seeds for each row of the table to have its turn. Only a bulk run
// has time for all of them; the regressions repeat most troubles for each change.
func TestEachTrouble(t *testing.T) {
	end := *firstSeed + slowSeedCount() + uint64(testkit.Bulk(len(table), len(table)/4))
	first := *firstSeed + *seedCount
	playSeeds(t, first, end-first)
}

// slowSeedCount returns -truth.seeds if it is given, and else more seeds than the quick suite plays.
func slowSeedCount() uint64 {
	count := uint64(3)
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "truth.seeds" {
			count = *seedCount
		}
	})
	return count
}

// TestFaultsAreFound spoils one export of a node, and wants the readers to differ from the log.
func TestFaultsAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(pmetric.Metrics)
		// keepsTotal says that all requests still count once, so only their times are wrong.
		keepsTotal bool
	}{
		"dropped":           {dropExport, true},
		"doubled":           {doubleExport, false},
		"moved by one step": {moveExport, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(0)
			if c.keepsTotal {
				// Requests in the wrong step show only at the edge of a window, so one edge must pass each step.
				s.windows = s.windows[:1]
			}
			s.at(outageFrom+15*time.Second, func(w *world) { w.gateways[0].link.spoilNext(c.spoil) })
			differences := s.play(t)
			for _, r := range readers {
				readsOnlyTotals := r.name == "incidents" || r.name == "filters" || r.name == "budgets"
				// The busiest minute is another one, and this scenario lets no steps expire.
				missesExport := r.name == "priorities" || r.name == "peaks" || r.name == "thinned steps"
				canDiffer := !missesExport && (!readsOnlyTotals || !c.keepsTotal)
				if canDiffer && len(differences[r.name]) == 0 {
					t.Errorf("%s: got no difference from the log", r.name)
				}
			}
		})
	}
}

func dropExport(md pmetric.Metrics) {
	md.ResourceMetrics().RemoveIf(func(pmetric.ResourceMetrics) bool { return true })
}

// doubleExport adds a copy under the name of another process, because a mere repeat counts once.
func doubleExport(md pmetric.Metrics) {
	double := md.ResourceMetrics().AppendEmpty()
	md.ResourceMetrics().At(0).CopyTo(double)
	double.Resource().Attributes().PutStr("service.instance.id", "double")
}

func moveExport(md pmetric.Metrics) {
	for _, scope := range md.ResourceMetrics().At(0).ScopeMetrics().All() {
		for _, m := range scope.Metrics().All() {
			switch m.Type() {
			case pmetric.MetricTypeExponentialHistogram:
				for _, p := range m.ExponentialHistogram().DataPoints().All() {
					p.SetTimestamp(p.Timestamp() + pcommon.Timestamp(step))
				}
			case pmetric.MetricTypeSum:
				for _, p := range m.Sum().DataPoints().All() {
					p.SetTimestamp(p.Timestamp() + pcommon.Timestamp(step))
				}
			}
		}
	}
}

// spoilNext changes the next export behind the back of the log.
func (l *link) spoilNext(spoil func(pmetric.Metrics)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spoil = spoil
}
