package limits

import (
	"context"
	"maps"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// play sends a minute of the small fleet to stores with these limits.
func play(t *testing.T, series metrics.Options, streams activity.Options) *Watch {
	w := &Watch{Stat: diskspace.Stat, Dir: t.TempDir(), MaxSeries: series.MaxSeries, Name: func(id binnacle.NodeID) string { return "node " + string(id) }}
	w.Heap = func() (int64, int64) { return 1e9, math.MaxInt64 }
	series.Dir = filepath.Join(w.Dir, "metrics")
	series.History = 24 * time.Hour
	var err error
	if w.Metrics, err = metrics.Open(series); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Metrics.Close() })
	if w.Activity, err = activity.Open(w.Metrics, streams); err != nil {
		t.Fatal(err)
	}
	nodes, err := fleet.New(1, fleet.Small).Simulate(fleet.Options{Sink: otlp.SinkFuncs{
		Metrics: func(ctx context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
			_, _, err := w.Metrics.WriteMetrics(ctx, from, m)
			return otlp.Result{}, err
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	if _, err := nodes.Run(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	return w
}

func severities(w *Watch) map[string]api.Severity {
	found := map[string]api.Severity{}
	for _, t := range w.Troubles() {
		if key := strings.TrimPrefix(t.Key, "limit/"); key != "disk" { // That depends on the machine.
			found[key] = t.Severity
		}
	}
	return found
}

func TestSeriesAndStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The limits on streams apply to a manager that discards its samples.
		counting := metrics.Options{Discard: true}
		free := play(t, metrics.Options{}, activity.Options{})
		series, streams := free.Metrics.SeriesInMemory(), play(t, counting, activity.Options{}).Activity.StreamUsage()
		nodeSeries, nodeStreams := free.Metrics.Senders()[0].Series, 0
		for _, n := range streams.BySender {
			nodeStreams = max(nodeStreams, n)
		}
		for _, c := range []struct {
			percent      int
			total, nodes api.Severity
		}{{75, "", ""}, {85, api.Warning, api.Warning}, {120, api.Critical, api.Warning}} {
			limit := func(used int) int { return used * 100 / c.percent }
			watches := []*Watch{
				play(t, metrics.Options{MaxSeries: limit(series)}, activity.Options{}),
				play(t, metrics.Options{MaxSeriesPerInstance: limit(nodeSeries)}, activity.Options{}),
				play(t, counting, activity.Options{MaxStreams: limit(streams.Streams)}),
				play(t, counting, activity.Options{MaxStreamsPerSender: limit(nodeStreams)}),
			}
			got, want := map[string]api.Severity{}, map[string]api.Severity{"series": c.total, "streams": c.total, "series_per_node": c.nodes, "streams_per_node": c.nodes}
			var lines []api.Trouble
			for _, w := range watches {
				maps.Copy(got, severities(w))
				lines = append(lines, w.Troubles()...)
			}
			maps.DeleteFunc(want, func(_ string, s api.Severity) bool { return s == "" })
			if !maps.Equal(got, want) {
				t.Errorf("at %d %%: got %v; want %v", c.percent, got, want)
			}
			for _, line := range lines {
				text := line.Subject + " " + line.Text
				if line.Key != "limit/disk" && (!strings.Contains(text, "node gw-0") || !strings.Contains(text, "endpoint /v1/") || strings.Contains(text, "has reached") != (c.percent > 100)) {
					t.Errorf("at %d %%: got %q; want a node, an endpoint, and whether the limit is reached", c.percent, text)
				}
			}
		}
	})
}

func TestSizeOfAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := play(t, metrics.Options{}, activity.Options{})
		w.TracesBytes = 1000
		for size, want := range map[int]api.Severity{799: "", 800: api.Warning} {
			file := filepath.Join(w.Dir, "traces", "a", "b")
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			} else if err := os.WriteFile(file, make([]byte, size), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(validFor)
			if got := severities(w)["traces_bytes"]; got != want {
				t.Errorf("with %d of 1,000 bytes: got %q; want %q", size, got, want)
			}
		}
	})
}

func TestHeap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := play(t, metrics.Options{}, activity.Options{})
		for live, want := range map[int64]api.Severity{79: "", 80: api.Warning, 101: api.Critical} {
			w.Heap = func() (int64, int64) { return live, 100 }
			time.Sleep(validFor)
			if got := severities(w)["series_memory"]; got != want {
				t.Errorf("with %d of 100 bytes: got %q; want %q", live, got, want)
			}
		}
	})
}

func TestDisk(t *testing.T) {
	f := func(own, free, size float64, want api.Severity) {
		t.Helper()
		var got api.Severity
		if l := diskLimit(map[string]int64{"metrics": int64(own * 1e9)}, int64(free*1e9), int64(size*1e9)); near(l.used, l.max) {
			got = l.trouble().Severity
		}
		if got != want {
			t.Errorf("%v GB used and %v free of %v: got %q; want %q", own, free, size, got, want)
		}
	}
	f(70, 30, 100, "")
	f(81, 19, 100, api.Warning)
	f(1, 19, 100, "") // Others fill it.
	f(1, 1, 100, api.Warning)
	f(1, 0.1, 100, api.Critical)
	f(0.2, 0.8, 1, "")
}

func TestInodes(t *testing.T) {
	for free, want := range map[uint64]api.Severity{100_000: "", 40_000: api.Warning, 100: api.Critical} {
		var got api.Severity
		if d := (diskspace.Disk{FreeBytes: 9e9, Bytes: 10e9, FreeInodes: free, Inodes: 655_360}); lacksInodes(d) {
			got = inodeLimit(d).trouble().Severity
		}
		if got != want {
			t.Errorf("with %d free inodes: got %q; want %q", free, got, want)
		}
	}
}

func TestMain(m *testing.M) {
	vm.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	m.Run()
}
