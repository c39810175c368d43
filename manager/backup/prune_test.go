package backup

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestTheLastBackupBeforeEachLossStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dropped time.Time
		s, traffic := source(t, statetest.Memory(t)), &sparseTraffic{bytes: 1, losses: Losses{Created: time.Now()}}
		s.Traffic = traffic
		r := NewRegular(Options{
			Source: s, Every: time.Hour, Keep: 3, Dropped: func() time.Time { return dropped }, Log: slog.New(slog.DiscardHandler), Metrics: metrics.NewSet(),
		})
		backUp := func(times int) (last Info) {
			for range times {
				var err error
				if last, err = r.Now(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour)
			}
			return last
		}
		wantKept := func(when string, want ...Info) {
			t.Helper()
			time.Sleep(time.Minute)
			backUp(5)
			isWanted := func(k Kept, b Info) bool { return k.Path == b.Path && b.VerifyCounts("traffic") == nil }
			if got := r.Kept(); !slices.EqualFunc(got, want, isWanted) || len(s.copies()) != 2+len(want) {
				t.Errorf("%s: got %+v among %d copies; want %+v", when, got, len(s.copies()), want)
			}
		}
		wantKept("without a loss")
		traffic.losses.Damaged, traffic.losses.DamagedSince = time.Now(), time.Now().Add(-time.Minute)
		wantKept("after damage to what no backup has")

		first := backUp(1)
		traffic.losses.Damaged, traffic.losses.DamagedSince = time.Now(), traffic.losses.Created
		wantKept("after damage", first)
		second := backUp(1)
		traffic.losses = Losses{Created: time.Now()}
		wantKept("after the loss of the whole store", first, second)
		dropped = time.Now()
		wantKept("after they were dropped")
	})
}
