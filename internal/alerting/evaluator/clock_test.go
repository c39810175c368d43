package evaluator

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
)

const steppedRules = `
groups:
- name: binnacle-manager
  rules:
  - {alert: Own, expr: own > 0, annotations: {summary: own}}
  - {alert: Waiting, expr: waiting > 0, for: 20m, annotations: {summary: waiting}}
- name: stored
  rules:
  - {alert: Stored, expr: stored > 0, for: 1m, annotations: {summary: stored}}
`

func TestAStepOfTheClockResolvesNothing(t *testing.T) {
	for _, step := range []time.Duration{-time.Second, 7 * time.Second, -time.Hour, 48 * time.Hour} {
		t.Run(step.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var w world
				var offset atomic.Int64
				var hasSamples atomic.Bool
				o := w.options(t)
				o.RulesFile = filepath.Join(t.TempDir(), "rules.yaml")
				if err := os.WriteFile(o.RulesFile, []byte(steppedRules), 0o600); err != nil {
					t.Fatal(err)
				}
				o.Now = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
				o.Query = func(_ context.Context, _ string, at time.Time) (found promql.Vector, _ error) {
					if hasSamples.Load() {
						found = promql.Vector{{T: at.UnixMilli(), F: 1, Metric: labels.EmptyLabels()}}
					}
					return found, nil
				}
				hasSamples.Store(true)
				w.own.Store("own 1\nwaiting 1")
				e, _ := w.start(t, o)
				w.want(t, 3*time.Minute, "own", "stored")

				offset.Store(int64(step))
				// A large step leaves the window of a rule without samples for some time.
				hasSamples.Store(step.Abs() < emptyingStep)
				for second := range 600 {
					if second == 120 {
						hasSamples.Store(true)
					}
					if second%7 == 0 {
						e.Wake()
					}
					w.want(t, time.Second, "own", "stored")
				}
				hasSamples.Store(false)
				w.own.Store("waiting 1")
				w.want(t, 8*time.Minute, "waiting")
			})
		})
	}
}
