package truth

import (
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// The first export of a gateway has requests from before the manager's first start.
func TestAFirstRateDividesByTheTimeOfItsExport(t *testing.T) {
	const rate, period = 10, 45 * sec

	synctest.Test(t, func(t *testing.T) {
		m := newManager(t, false)
		w := &team{t: t, rng: rand.New(rand.NewPCG(1, 2)), manager: m, teamSetup: teamSetup{replicas: 1, period: period}}
		w.startGateways()
		serve := func(d time.Duration) {
			for range int(d/sec) * rate {
				w.send(postCart, "")
				time.Sleep(sec / rate)
			}
		}
		serve(period - 5*sec)
		m.start()
		defer m.stop()
		defer w.running[0].stop()
		serve(20 * sec)
		for _, since := range []string{"1m", "1h"} {
			list := get[api.TrafficList](m, "/v1/traffic?since=%s", since)
			// The first and the last step have only a part of their time.
			if len(list.Rows) != 1 || math.Abs(list.Rows[0].RequestsPerSecond-rate) > 0.25*rate {
				t.Errorf("since %s: got %+v; want %d requests a second", since, list.Rows, rate)
			}
		}
	})
}
