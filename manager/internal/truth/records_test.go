package truth

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func (w *tracedWorld) record(backend, version string) uint64 {
	request := api.NewBackendDeploy{Backend: backend, Version: version, Environment: "production"}
	answer, err := w.manager.oncall.BackendDeploys.Record(w.t.Context(), request, "pipeline")
	check(w.t, err)
	return answer.Items[0].ID
}

func (w *tracedWorld) wantTraces(id uint64, want api.TracedState) {
	w.t.Helper()
	if got := get[api.Deploy](w.manager, "/v1/deploys/%d", id).OfBackend.Traces; got != want {
		w.t.Errorf("deploy %d: got the state %q; want %q", id, got, want)
	}
}

// fail breaks a program in production for a minute, and returns the first line about that.
func (w *tracedWorld) fail(program string) line {
	w.t.Helper()
	began := time.Now()
	w.broken["production "+program] = true
	w.serve(minute)
	clear(w.broken)
	return w.firstLine("GET /"+program, began)
}

func TestTracesTellWhetherARecordedVersionHasRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		defer w.stop()
		w.serve(3 * minute)

		// One pipeline is cancelled, and the version of the other crashes at its start.
		cancelled, crashed := w.record("billing", "2.0"), w.record("orders", "2.0")
		w.serve(5 * minute)
		if l := w.fail("orders"); !l.has("Version 2.0 of backend orders was recorded") || !l.has("not seen in traces") {
			t.Errorf("got the line %v; want it to name the record with its doubt", l)
		}
		w.serve(6 * minute)
		w.wantTraces(cancelled, api.TracesMissing)
		w.wantTraces(crashed, api.TracesAwaited)
		if l := w.fail("billing"); l.has("Version") {
			t.Errorf("got the line %v; want it to name no version that has not run", l)
		}
		w.serve(5 * minute)
		w.wantTraces(crashed, api.TracesMissing)

		// The pipeline has the whole commit, and the spans its beginning.
		whole := w.record("billing", "4f9e2d1b6a0c83e57d2f4a19c6b0e8d3a7f51c24")
		w.serve(10 * sec)
		w.versions["production billing"] = []string{"4f9e2d1"}
		w.serve(minute)
		w.wantTraces(whole, api.TracesSeen)
		for _, id := range []uint64{cancelled, crashed} {
			check(t, w.manager.oncall.BackendDeploys.Remove(t.Context(), id))
		}
		w.wantDeploys("krakend (production): billing 1.0 to 4f9e2d1b6a0c83e57d2f4a19c6b0e8d3a7f51c24 at [/billing]")
	})
}

func TestABackendThatGainsANamespaceKeepsItsNameAndItsVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		defer w.stop()
		w.serve(2 * minute)
		w.namespace = "shop"
		w.versions["production billing"] = []string{"2.0"}
		w.serve(minute)
		w.manager.stop()
		w.manager.start()
		w.versions["production billing"] = []string{"3.0"}
		w.serve(minute)
		w.wantDeploys("krakend (production): billing 1.0 to 2.0 at [/billing]", "krakend (production): billing 2.0 to 3.0 at [/billing]")
	})
}

func TestAVersionThatFollowsTheHarmIsNotItsCause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		defer w.stop()
		w.serve(5 * minute)
		w.versions["production orders"] = []string{"2.0"}
		w.broken["production orders"] = true
		w.broken["production billing"] = true
		w.serve(2 * minute)
		w.versions["production billing"] = []string{"1.1"}
		w.serve(3 * minute)

		blamed := map[string]string{}
		for _, in := range get[api.List[api.Incident]](w.manager, "/v1/incidents").Items {
			for _, o := range in.Origins {
				blamed[o.Service] = o.Only.Version
			}
		}
		if got, want := fmt.Sprint(blamed), "map[billing: orders:2.0]"; got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	})
}

func TestTheFirstBackendWithANameHasAQualifiedOneToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		defer w.stop()
		w.namespace = "pay"
		w.serve(3 * minute)

		names := w.manager.pipeline.BackendNames.Directory()
		for typed, want := range map[string]string{"pay/billing": "[billing]", "search/billing": "[]", "-/billing": "[]"} {
			if got := fmt.Sprint(names.Namesakes(typed)); got != want {
				t.Errorf("%s selects %s; want %s", typed, got, want)
			}
		}
		if got := get[api.Deploy](w.manager, "/v1/deploys/%d", w.record("pay/billing", "2.0")).OfBackend.Backend; got != "billing" {
			t.Errorf("got a record of %q; want one of billing", got)
		}
	})
}
