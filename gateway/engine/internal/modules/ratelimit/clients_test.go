package ratelimit

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestClientBucketsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q module.Quota
		q.Max.Store(10)
		flooded, other := newStore(&q, 1e-6, 1, time.Hour), newStore(&q, 1e-6, 1, time.Hour)
		flooded.of("busy").Allow()
		other.of("quiet").Allow()
		for i := range 1000 {
			if !flooded.of(strconv.Itoa(i)).Allow() || flooded.of("busy").Allow() {
				t.Fatalf("at client %d: want new clients served and the busy one limited", i)
			}
		}
		if !other.of("new").Allow() || other.of("quiet").Allow() || q.Used.Load() != 11 {
			t.Errorf("got %d clients; want 11, and the other endpoint unaffected", q.Used.Load())
		}
		testkit.Step(2 * time.Hour)
		flooded.of("late")
		if flooded.byHash.Len() != 1 {
			t.Errorf("after their time: got %d clients; want 1", flooded.byHash.Len())
		}
	})
}
