package rollout_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file has the reverts of TestSafeguardsHoldInAnyOrder, and the clients that they lock out.

// trafficTest runs f in a bubble, with a store for the traffic.
func trafficTest(t *testing.T, f func(*testing.T, *metrics.Store)) {
	vm.NewSet().NewSummary("first") // It starts a goroutine that never ends, so it must be outside the bubble.
	synctest.Test(t, func(t *testing.T) {
		store, err := metrics.Open(metrics.Options{Dir: t.TempDir(), History: 24 * time.Hour, Log: testkit.LogAt(t, slog.LevelError)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = store.Close() })
		f(t, store)
	})
}

// leakAndRevert opens an endpoint with consent, and then reverts that.
func (w *world) leakAndRevert() {
	f := w.nextFile()
	f.open |= w.anyEndpoint()
	w.refused = append(w.refused, f)
	w.accept()
	w.pass()
	w.revert()
}

// revert pushes the file that a rollback must lead to, while a client without a token uses the open endpoints.
func (w *world) revert() {
	from := w.desiredFile()
	allowed, hasTarget := w.rollbackTargets(from)
	if !hasTarget || len(allowed) > 1 || !w.isHeard {
		return
	}
	target := allowed[0]
	w.tell("revert from %+v to %+v", from, target.file)
	anonymous := guardedWith(response{http.StatusUnauthorized, reason.TokenMissing})
	w.serve(from.open, anonymous)
	n := w.pushFile(target.file, true)
	opens := target.file.open&^from.open != 0
	if opens {
		if _, isStarted := w.rollOut(n, false); isStarted {
			w.fail("rule 1: a revert has removed a validator without consent")
		}
	}
	if _, isStarted := w.rollOut(n, opens); !isStarted {
		w.fail("a revert was refused")
	}
	w.poll(false)
	w.serve(from.open, anonymous)
	w.pass()
	if got := w.desiredFile(); got != target.file {
		w.fail("rule 3: after the revert, the group should run %+v", got)
	}
	w.noteUndone(from, target)
}

// A response is what all clients of an endpoint get.
type response struct {
	status int
	reason reason.Reason
}

// guardedWith returns the responses of files whose validators give r.
func guardedWith(r response) func(guardedFile, int) response {
	return func(f guardedFile, endpoint int) response {
		if f.open&(1<<endpoint) != 0 {
			return response{status: http.StatusOK}
		}
		return r
	}
}

// serve lets the present nodes answer requests to some endpoints for 20 seconds, by the files of their plans.
func (w *world) serve(endpoints uint, respond func(f guardedFile, endpoint int) response) {
	const interval = 5 * time.Second

	for range 4 {
		testkit.Step(interval)
		for _, n := range w.nodes {
			if n.isAway || endpoints == 0 {
				continue
			}
			revision := w.Plan(n.id, def).Revision.Number
			responses := map[string]response{}
			for i := range guardedEndpoints {
				if endpoints&(1<<i) != 0 {
					responses[fmt.Sprint("/e", i)] = respond(w.fileOf(revision), i)
				}
			}
			origin := binnacle.Origin{Managed: true, Node: n.id, Group: def, Revision: revision}
			_, _, err := w.traffic.WriteMetrics(w.t.Context(), origin, w.export(n.id, interval, responses))
			w.must(err)
		}
	}
}

// export returns a node's export of the last interval, in which each route has had the same number of requests.
func (w *world) export(id binnacle.NodeID, interval time.Duration, responses map[string]response) *wire.Metrics {
	const requests = 100

	md := pmetric.NewMetrics()
	resource := md.ResourceMetrics().AppendEmpty()
	resource.Resource().Attributes().PutStr("service.name", binnacle.ServiceGateway)
	resource.Resource().Attributes().PutStr("service.instance.id", string(id))
	all := resource.ScopeMetrics().AppendEmpty().Metrics()
	durations := all.AppendEmpty()
	durations.SetName("http.server.request.duration")
	durations.SetUnit("s")
	durations.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	failures := all.AppendEmpty()
	failures.SetName(reason.MetricRequests)
	failures.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	failures.Sum().SetIsMonotonic(true)
	start, end := pcommon.NewTimestampFromTime(time.Now().Add(-interval)), pcommon.NewTimestampFromTime(time.Now())
	for route, r := range responses {
		p := durations.ExponentialHistogram().DataPoints().AppendEmpty()
		p.SetStartTimestamp(start)
		p.SetTimestamp(end)
		p.Attributes().PutStr("http.request.method", "GET")
		p.Attributes().PutStr("http.route", route)
		p.Attributes().PutInt("http.response.status_code", int64(r.status))
		p.SetCount(requests)
		p.SetSum(1.5 * requests)
		p.Positive().BucketCounts().Append(requests)
		if r.reason == "" {
			continue
		}
		failure := failures.Sum().DataPoints().AppendEmpty()
		failure.SetStartTimestamp(start)
		failure.SetTimestamp(end)
		p.Attributes().CopyTo(failure.Attributes())
		failure.Attributes().PutStr(reason.Attribute, string(r.reason))
		failure.SetIntValue(requests)
	}
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(md)
	w.must(err)
	var export wire.Metrics
	w.must(export.Read(body, wire.Limits{Elements: 1000, Attributes: 1000, Depth: 10}))
	return &export
}
