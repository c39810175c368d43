package evaluator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/teststorage"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// world is what the rules see.
type world struct {
	own   atomic.Value // string
	rules atomic.Pointer[Evaluator]
}

// options have a store that answers no query.
func (w *world) options(t *testing.T) Options {
	store := teststorage.New(t)
	w.own.Store("")
	return Options{
		Interval: 15 * time.Second, OwnLabels: labels.FromStrings("job", "binnacle-manager", "instance", "m1"),
		WriteOwn:   func(out io.Writer) { fmt.Fprintln(out, w.own.Load()) },
		Query:      func(context.Context, string, time.Time) (promql.Vector, error) { return nil, errors.New("away") },
		Appendable: store, Queryable: store, Evaluated: func() {},
	}
}

func (w *world) want(t *testing.T, after time.Duration, want ...string) {
	t.Helper()
	testkit.Step(after)
	var got []string
	for _, a := range w.rules.Load().Results().Firing {
		got = append(got, a.Summary())
	}
	if !slices.Equal(got, want) {
		t.Fatalf("firing: got %q; want %q", got, want)
	}
}

func (w *world) start(t *testing.T, o Options) (e *Evaluator, stop func()) {
	t.Helper()
	o.Log, o.Metrics = testkit.Log(t), metrics.NewSet()
	e, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	w.rules.Store(e)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := e.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return e, stop
}

func TestOwnMetricsNeedNoStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w world
		e, stop := w.start(t, w.options(t))
		const nodes = "not a sample\nunused 1\nbinnacle_nodes{state=\"down\"} 1\nbinnacle_backups_failed_total "
		w.own.Store(nodes + "0\nbinnacle_metrics_read_only 1\n" + `binnacle_node_down{group="edge",node="gw-2"} 1`)
		w.want(t, 15*time.Second, "Node gw-2 of edge is down")
		w.want(t, time.Minute, "Node gw-2 of edge is down", "The manager m1 has stopped writing to disk")
		w.own.Store(nodes + "1")
		w.want(t, 15*time.Second, "The manager m1 could not back up its control state")
		w.want(t, 2*time.Hour)
		stop()
		if s := e.own.series; len(s) != 2 || len(s[`{__name__="binnacle_nodes", instance="m1", job="binnacle-manager", state="down"}`].Floats) != 1 {
			t.Errorf("memory holds %d series; want the two that rules read, and one sample of the gauge", len(s))
		}
	})
}

func TestWakeSendsAnIncidentAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w world
		e, _ := w.start(t, w.options(t))
		w.want(t, time.Minute)
		const gauge = `binnacle_incident{incident="failing/backend/a\"b:80",group="edge",severity="critical",summary="%s"} 1`
		w.own.Store(fmt.Sprintf(gauge, "Some requests to GET /{{ id }} have failed."))
		e.Wake()
		w.want(t, 0, "Some requests to GET /{{ id }} have failed.")
		first := e.Results().Firing[0]
		w.own.Store(fmt.Sprintf(gauge, "All requests have failed."))
		w.want(t, 30*time.Second, "All requests have failed.")
		if got := e.Results().Firing[0]; !got.Since.Equal(first.Since) {
			t.Errorf("a new sentence made a new alert: got %+v; want %+v", got, first)
		}
	})
}

func writeRules(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAlertOutlivesOutageAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w world
		var away atomic.Bool
		o := w.options(t)
		o.RulesFile = writeRules(t, "\ufeffgroups:\r\n- name: mine\r\n  rules:\r\n  - {alert: Slow, expr: slow, for: 10m}\r\n")
		o.Query = func(context.Context, string, time.Time) (promql.Vector, error) {
			if away.Load() {
				return nil, errors.New("away")
			}
			return promql.Vector{{F: 1}}, nil
		}
		e, stop := w.start(t, o)
		w.want(t, 10*time.Minute)
		w.want(t, time.Minute, "Slow")
		away.Store(true)
		w.want(t, time.Minute, "Slow")
		if got := e.failures.Get(); got != 4 {
			t.Errorf("%d failed evaluations are counted; want 4", got)
		}
		stop()
		away.Store(false)
		w.start(t, o)
		w.want(t, 3*o.Interval, "Slow")
	})
}

func TestOnlyBuiltInRulesAreRedundant(t *testing.T) {
	builtIn, err := alerting.PrometheusFile()
	if err != nil {
		t.Fatal(err)
	}
	f := func(name, old, changed string, want ...string) {
		synctest.Test(t, func(t *testing.T) {
			var w world
			o := w.options(t)
			o.RulesFile = writeRules(t, strings.ReplaceAll(string(builtIn), old, changed))
			o.Query = func(context.Context, string, time.Time) (promql.Vector, error) { return promql.Vector{{F: 1}}, nil }
			e, _ := w.start(t, o)
			testkit.Step(6 * time.Minute)
			var got []string
			for _, a := range e.Results().Firing {
				if a.Redundant {
					got = append(got, a.Name())
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q; want %q", name, got, want)
			}
		})
	}
	f("a copy", "", "", "BinnacleBackendErrors", "BinnacleFleetErrors", "BinnacleGroupBackendErrors", "BinnacleBackendHostEjected")
	f("another threshold", "> 0.05", "> 0.02", "BinnacleBackendErrors", "BinnacleGroupBackendErrors", "BinnacleBackendHostEjected")
	f("no rule for incidents", "alert: BinnacleIncident", "alert: Other")
}

func TestOnlyAnExactCopyOfTheRulesForIncidentsIsUnchanged(t *testing.T) {
	builtIn, err := alerting.PrometheusFile()
	if err != nil {
		t.Fatal(err)
	}
	f := func(old, changed, want string) {
		t.Helper()
		file, err := readRules(writeRules(t, strings.Replace(string(builtIn), old, changed, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(file.incidentRules()); got != want {
			t.Errorf("with %q: got the unchanged and the reworded rules %s; want %s", changed, got, want)
		}
	}
	const critical = "alert: BinnacleIncident\n"
	f("", "", "[BinnacleIncident BinnacleIncidentWarning] []")
	f("> 0.05", "> 0.02", "[BinnacleIncident BinnacleIncidentWarning] []")
	f("alert: BinnacleIncidentWarning", "alert: Ours", "[BinnacleIncident] []")
	f(critical, critical+"        for: 2m\n", "[] []")
	f(critical, critical+"        keep_firing_for: 2m\n", "[] []")
	f(`binnacle_incident{severity="warning"}`, `binnacle_incident{severity="warning",group="shop"}`, "[] []")
	f("name: binnacle-manager\n", "name: binnacle-manager\n    interval: 1m\n", "[] []")
	f("name: binnacle-manager\n", "name: binnacle-manager\n    labels: {team: shop}\n", "[] []")
	f(`{{ with printf "binnacle_incident{`, `Ours: {{ with printf "binnacle_incident{`, "[] [BinnacleIncident]")
}

func TestBadRuleFiles(t *testing.T) {
	const group = "groups:\n- name: g\n  rules:\n  - "
	for text, want := range map[string]string{
		"":                                       "has no rules",
		"\x00\x01":                               "control characters",
		group + "{alert: A, expr: 'sum('}":       "4:",
		group + "{alert: A, expr: up, four: 1m}": "four",
		group + "{record: 'a:b', expr: up}":      "recording rule",
	} {
		path := writeRules(t, text)
		if _, err := readRules(path); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: got %v; want the file and %q", text, err, want)
		}
	}
}

func TestFailingRuleIsHeldUntilItFires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w world
		o, back := w.options(t), time.Now().Add(5*time.Minute)
		o.RulesFile = writeRules(t, "groups: [{name: mine, rules: [{alert: Slow, expr: slow, for: 10m}]}]")
		o.Query = func(_ context.Context, _ string, at time.Time) (promql.Vector, error) {
			if at.Before(back) {
				return nil, errors.New("away")
			}
			return promql.Vector{{F: 1}}, nil
		}
		e, _ := w.start(t, o)
		synctest.Wait()
		var held time.Time
		for results := e.Results(); results.Firing == nil; results = e.Results() {
			held = timerange.Later(held, results.Unsure["Slow"])
			if !time.Now().Before(held) {
				t.Fatal("the alert neither fires nor is held")
			}
			testkit.Step(o.Interval)
		}
		w.want(t, 0, "Slow")
	})
}
