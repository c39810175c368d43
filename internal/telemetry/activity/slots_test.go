package activity

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// TestSlotsHoldWhatWasAdded adds requests for two hours, some of them late, and compares each window with their list.
func TestSlotsHoldWhatWasAdded(t *testing.T) {
	type request struct {
		stepEnd int64
		column  binnacle.Outcome
		bucket  int
	}
	rng := rand.New(rand.NewPCG(1, 1))
	in := ingest{tables: new(tables)}
	var k key
	var all []request
	for now := 1000 * longestWindow; now < 1002*longestWindow; now += storeStep {
		in.compactor.stepsSince = (&progress{newestStep: now}).stepsNeededSince()
		for range rng.IntN(8) {
			r := request{now, binnacle.Outcome(rng.IntN(int(numColumns))), rng.IntN(20) - 50}
			if rng.IntN(5) == 0 {
				r.stepEnd -= rng.Int64N(500) * storeStep
			}
			all = append(all, r)
			one := in.slotOf(&increase{count: 1, buckets: []bucket{{r.bucket, 1}}}, r.column, r.stepEnd)
			in.record([]*key{&k}, destination{windows: true}, 1, one, true)
		}

		i := rng.IntN(numWindows)
		length := Windows[i]
		w := in.windowLocked(length, now-rng.Int64N(maxRetreat/storeStep+1)*storeStep)
		if missing := int64(length) - (w.until - w.since); missing != 0 && (length != time.Hour || missing >= coarseStep) {
			t.Fatalf("the window of %v lacks %v", length, time.Duration(missing))
		}
		var want [numColumns]uint64
		var gotLatency, wantLatency dense
		for _, r := range all {
			if r.stepEnd > w.since && r.stepEnd <= w.until {
				want[r.column]++
				if hasLatency(r.column) {
					wantLatency.add(r.bucket, 1)
				}
			}
		}
		if got := k.cachedSum(i, w, new(dense)).n; got != want {
			t.Fatalf("%v up to %d: got %v from the cache; want %v", length, w.until, got, want)
		}
		if got := k.slots.sumOf(w, &gotLatency).n; got != want || gotLatency.n != wantLatency.n {
			t.Fatalf("%v up to %d: got %v in %v; want %v in %v", length, w.until, got, gotLatency.list(nil), want, wantLatency.list(nil))
		}
	}
	if most := 50 * int(numColumns); len(slices.Collect(in.compactor.compact(k.slots).all)) > most {
		t.Errorf("got %d bytes of slots; want at most %d slots", len(k.slots), most)
	}
}

// TestRatesOfASlowSender wants ten requests a second in each window from the first export on, also
// when the store cannot write.
func TestRatesOfASlowSender(t *testing.T) {
	for disk, minFree := range map[string]int64{"with room": 1, "full": math.MaxInt64} {
		t.Run(disk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := openStore(t, metrics.Options{History: history, MinFreeBytes: minFree})
				a := openOn(t, store, Options{})
				const interval = 45
				testkit.Step(3 * time.Second)
				n := newFakeNode("slow")
				testkit.Step(interval * time.Second)
				for range 10 {
					n.serve("/a", 200, 10*interval, 0.01)
					m, err := wire.FromPdata(n.export(time.Now()))
					if err != nil {
						t.Fatal(err)
					}
					if _, _, err := store.WriteMetrics(t.Context(), binnacle.Origin{}, m); (err != nil) != (disk == "full") {
						t.Fatalf("the export got the error %v", err)
					}
					for range interval / 5 {
						testkit.Step(5 * time.Second)
						for _, w := range Windows {
							if got := a.Cluster(w); got == nil || math.Abs(got.RequestsPerSecond-10) > 1e-9 {
								t.Fatalf("at %v, over %v: got %+v; want 10 requests a second", time.Now().UTC(), w, got)
							}
						}
					}
				}
			})
		})
	}
}
