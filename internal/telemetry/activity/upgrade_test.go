package activity

import (
	"archive/zip"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// playUntilUpgrade ends with n0 reporting, n1 cut off, and n2 halfway through its spool.
func (f *steadyFleet) playUntilUpgrade() {
	f.add(40, 3*time.Second).failing = true
	n1, n2 := f.add(20, 6*time.Second), f.add(20, 9*time.Second)
	f.pass(4 * time.Minute)
	n2.cutOff = true
	f.pass(time.Minute)
	n1.cutOff = true
	f.pass(2 * time.Minute)
	n2.cutOff = false
	f.pass(9500 * time.Millisecond)
	f.deliver(6)
	f.pass(time.Second)
	f.stop()
}

// TestUpgrade goes on from what playUntilUpgrade has left with the code of 33831910, the last
// that wrote the roll-ups. Without a history, that stored them as the releases before it.
func TestUpgrade(t *testing.T) {
	for _, name := range []string{"without-history", "with-history"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, begin := newSteadyFleet(t, nil), time.Now()
				f.playUntilUpgrade()
				old, err := zip.OpenReader(filepath.Join("testdata", "upgrade", name+".zip"))
				if err != nil {
					t.Fatal(err)
				}
				defer old.Close()
				f.dir, f.nodes[1].cutOff = t.TempDir(), false
				if err := os.CopyFS(f.dir, old); err != nil {
					t.Fatal(err)
				}
				f.pass(4 * time.Second)
				f.start()
				for range 60 { // The inherited values are no recent traffic.
					f.pass(3 * time.Second)
					now, err := f.store.Query(t.Context(), "sum(rate("+binnacle.RollupNode+"_count[1m]))", time.Now())
					if err != nil || len(now) != 1 || now[0].F > 1.5*80 {
						t.Fatalf("at %v: got %v, %v; want about 80 a second", time.Now().UTC(), now, err)
					}
				}
				f.away(time.Second, true)
				f.pass(time.Minute)
				// The first samples of the views make up for the lag of the written series, and for the last exports.
				f.wantSteady([]drawn{{"histogram_count(sum(rate(" + binnacle.RollupGroup + "[2m])))", 10 * time.Second}}, begin.Add(3*time.Minute), 0.2)
				f.wantCounted(begin, f.finish())
			})
		})
	}
}

// wantCounted wants the tables, live activity and each roll-up of durations to have so many requests since a time.
func (f *steadyFleet) wantCounted(since time.Time, want uint64) {
	live := f.a.Cluster(time.Hour)
	got := map[string]float64{"total": float64(total(live)), "window": float64(requests(live))}
	for kd := range rollupEndpointIrregular {
		name := kd.def().Name
		all, err := f.store.Increases(f.t.Context(), name+"_count", since.Add(-time.Hour), time.Now())
		got[name] = 0
		if err != nil {
			f.t.Fatal(err)
		}
		for _, inc := range all {
			got[name] += inc.By
		}
	}
	table, err := tally.Reader{Metrics: f.store}.Read(f.t.Context(), tally.Query{Since: since, Until: time.Now()})
	if err != nil {
		f.t.Fatal(err)
	}
	got["table"] = table.Rows[tally.Key{}].Requests()
	maps.DeleteFunc(got, func(_ string, n float64) bool { return n == float64(want) })
	if len(got) > 0 {
		f.t.Errorf("got %v; want %d", got, want)
	}
}
