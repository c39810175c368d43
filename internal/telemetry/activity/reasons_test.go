package activity

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// withCounter adds a cumulative counter of GET /a to an export. why may be empty.
func withCounter(md pmetric.Metrics, n *fakeNode, name string, why reason.Reason, value int64) pmetric.Metrics {
	m := md.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().AppendEmpty()
	m.SetName(name)
	m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	m.Sum().SetIsMonotonic(true)
	dp := m.Sum().DataPoints().AppendEmpty()
	times(dp, n.start, time.Now())
	dp.SetIntValue(value)
	_ = dp.Attributes().FromRaw(map[string]any{"http.request.method": "GET", "http.route": "/a", "http.response.status_code": 200, reason.Attribute: string(why)})
	return md
}

func TestIrregularResponsesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &life{t: t, dir: t.TempDir(), roll: &memRollups{}}
		l.start()
		n := newFakeNode("n1")
		for i := range int64(6) {
			testkit.Step(10 * time.Second)
			if i == 4 {
				l.stop()
				l.start()
			}
			for _, status := range []int{200, 302, 304} {
				n.serve("/a", status, 5, 0.01)
			}
			md := withCounter(n.export(time.Now()), n, reason.MetricRequests, reason.Incomplete, 2*(i+1))
			feed(t, l.a, managed("n1", "default", 1), withCounter(md, n, "binnacle.gateway.response.empty", "", i+1))
		}
		testkit.Step(11 * time.Second)
		for _, name := range []string{binnacle.RollupEndpointIrregular, binnacle.RollupNodeIrregular} {
			count := func(label, value string) uint64 { return l.roll.increase(name, map[string]string{label: value}) }
			if got := [...]uint64{count(reason.Label, "incomplete"), count(tally.LabelEmpty, "true"), count(tally.LabelStatus, "302"), l.roll.increase(name, nil)}; got != [...]uint64{12, 6, 30, 48} {
				t.Errorf("%s: got %v incomplete, empty, redirected and all; want 12, 6, 30 and 48", name, got)
			}
		}
		if got := l.a.Endpoints(5 * time.Minute)[Endpoint{"default", "GET", "/a"}]; got.Requests != 90 || got.Incomplete != 12 {
			t.Errorf("live: got %+v; want 12 incomplete responses of 90", got)
		}
	})
}

// The failures that a process had before an upgrade of the manager are in its own series.
func TestUpgradeDoesNotCountOldFailuresAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &life{t: t, dir: t.TempDir(), roll: &memRollups{}}
		if err := os.CopyFS(l.dir, os.DirFS("testdata/checkpoints")); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(l.dir, "version-3"), filepath.Join(l.dir, oldCheckpointFile)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(time.Unix(1_800_000_000-1, 0)))
		n := newFakeNode("n-exp")
		n.serve("/a", 200, 5, 0.01)
		time.Sleep(3 * time.Second)
		l.start()
		for _, failures := range []int64{4, 5} {
			testkit.Step(10 * time.Second)
			feed(t, l.a, managed(n.id, "default", 4), withCounter(n.export(time.Now()), n, reason.MetricRequests, reason.Incomplete, failures))
		}
		testkit.Step(time.Minute)
		if got := l.roll.increase(binnacle.RollupFailedRequests, nil); got != 1 || !l.a.CountedSince().After(l.a.started) {
			t.Errorf("got %d failures, counted since %v; want 1, counted since the upgrade", got, l.a.CountedSince())
		}
	})
}
