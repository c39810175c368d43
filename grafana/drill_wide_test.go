//go:build drill

package grafana

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	reference "github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var (
	wideDir    = flag.String("wide.dir", "", "keep the store of the wide fleet here, and use it again")
	wideLength = flag.Duration("wide.for", time.Hour, "how much of the wide fleet's time to play")
	wideRoute  = flag.String("wide.endpoint", ".*", "select the endpoints that match this regular expression")
	wideDays   = flag.Int("wide.days", 0, "store as 0.3.0 did, play no changes, and repeat the hour for so many days; each takes 3.2 GB")
	wideNames  = flag.String("wide.metrics", "", "repeat only the metrics that match this regular expression")
	widePanels = flag.String("wide.panels", "", "ask only for the panels that match this regular expression")
)

// These are the limits of a query in a manager with default settings and 1 GiB. The time is
// checked against CPU time, so that a busy machine changes nothing.
const (
	wideSamples = (1 << 30) * 8 / 10 / 3 / 16 / 8
	wideTimeout = 30 * time.Second
)

// TestDrillWideFleet runs each query with all values selected, over the default range and over
// seven days. The fleet has played an hour of these, with five restarts and ten rollouts. The log
// says for how many such hours each query would answer in time.
func TestDrillWideFleet(t *testing.T) {
	vm.NewSet().NewSummary("first") // The first one starts a goroutine without end, which must not be in a bubble.
	o := metrics.Options{Dir: cmp.Or(*wideDir, t.TempDir()), Query: metrics.QueryLimits{MaxSamples: wideSamples, Timeout: time.Hour}}
	if *wideDays == 0 { // Only the TSDB can be tiled.
		o.History = 400 * 24 * time.Hour
	}
	if files, _ := os.ReadDir(o.Dir); len(files) == 0 {
		hour := o
		if *wideDays > 0 {
			hour.Dir = t.TempDir()
		}
		synctest.Test(t, func(t *testing.T) {
			requests := playWide(t, hour)
			t.Logf("%d requests take %.1f bytes each", requests, float64(diskUsage(t, hour.Dir))/float64(requests))
		})
		if *wideDays > 0 {
			tile(t, hour.Dir, o.Dir, *wideDays, regexp.MustCompile(*wideNames).MatchString)
		}
	}
	*wideLength = cmp.Or(time.Duration(*wideDays)*24*time.Hour, *wideLength)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(*wideLength)
		store, err := metrics.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		all := Dashboards()
		for _, file := range slices.Sorted(maps.Keys(all)) {
			if regexp.MustCompile(*widePanels).MatchString(file + " opening") {
				openWide(t, store, file, all[file])
			}
		}
		for _, v := range []view{views[1], views[3]} {
			for _, file := range slices.Sorted(maps.Keys(all)) {
				for _, p := range all[file].AllPanels() {
					for _, q := range p.Targets {
						if name := file + " " + p.Title + " " + q.RefID + " " + model.Duration(v.span).String(); q.Datasource.UID == metricsSource.UID && regexp.MustCompile(*widePanels).MatchString(name) {
							askWide(t, store, name, v.of(p), q)
						}
					}
				}
			}
		}
	})
}

// openWide logs what the open rows of a dashboard cost: when it is opened a minute before the end, and
// when it is refreshed at the end. It asks at steps that no other query has, so that it leaves nothing in the cache for them.
func openWide(t *testing.T, store *metrics.Store, file string, d Dashboard) {
	var took []time.Duration
	for _, end := range []time.Time{time.Now().Add(-time.Minute - time.Second), time.Now().Add(-time.Second)} {
		before := cpuTime(t)
		for _, p := range d.Panels {
			v := views[1]
			if p.TimeFrom != "" {
				v = views[0]
			}
			for _, q := range p.Targets {
				if q.Datasource.UID != metricsSource.UID {
					continue
				}
				expr, step := v.of(p).request(q)
				var err error
				if q.Instant {
					_, err = store.Query(t.Context(), expr, end)
				} else {
					_, err = store.QueryRange(t.Context(), expr, end.Add(-v.span), end, step)
				}
				if err != nil {
					t.Errorf("%s, %s: %.60v", file, p.Title, errors.Unwrap(err))
				}
			}
		}
		took = append(took, (cpuTime(t) - before).Round(time.Millisecond))
	}
	t.Logf("%s: opens in %v, and is refreshed in %v", file, took[0], took[1])
}

func askWide(t *testing.T, store *metrics.Store, name string, v view, q Target) {
	q.Expr = strings.ReplaceAll(q.Expr, "$endpoint", *wideRoute)
	expr, step := v.request(q)
	before, end, series := cpuTime(t), time.Now(), 0
	var err error
	if q.Instant {
		vector, failed := store.Query(t.Context(), expr, end)
		series, err = len(vector), failed
	} else {
		matrix, failed := store.QueryRange(t.Context(), expr, end.Add(-v.span), end, step)
		series, err = len(matrix), failed
	}
	switch took := (cpuTime(t) - before).Round(time.Millisecond); {
	case err != nil || took > wideTimeout:
		t.Errorf("%s: after %v: %.60v", name, took, errors.Unwrap(err))
	case v.span > *wideLength && (!q.Instant || strings.Contains(q.Expr, "$__range")):
		t.Logf("%s: %d series in %v, so up to %.0f h", name, series, took, min(wideLength.Hours()*wideTimeout.Seconds()/took.Seconds(), v.span.Hours()))
	case took > time.Second/4:
		t.Logf("%s: %d series in %v", name, series, took)
	}
}

func cpuTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// playWide writes the wide fleet's telemetry into a store.
func playWide(t *testing.T, o metrics.Options) (requests int) {
	o.MaxSeries, o.MaxSeriesPerInstance = math.MaxInt32, math.MaxInt32
	store, err := metrics.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	live, err := activity.Open(store, activity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() { _ = live.Run(ctx) })
	running.Go(func() { _ = store.Run(ctx) })
	nodes, err := reference.New(1, reference.Wide).Simulate(reference.Options{Sink: otlp.SinkFuncs{
		Metrics: func(ctx context.Context, from binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
			if rejected, why, err := store.WriteMetrics(ctx, from, m); rejected > 0 || err != nil {
				t.Errorf("%d points of %s were rejected: %s, %v", rejected, from.Node, why, err)
			}
			return otlp.Result{}, nil
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	changes := reference.Changes(*wideLength, int(5*wideLength.Hours()), int(10*wideLength.Hours()))
	if *wideDays > 0 {
		changes = nil
	}
	counts, err := nodes.Run(ctx, *wideLength, changes...)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range counts {
		requests += n
	}
	return requests
}

func diskUsage(t *testing.T, dir string) (bytes int64) {
	err := filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}
