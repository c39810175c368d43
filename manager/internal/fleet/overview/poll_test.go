package overview

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestPollsShareOverviews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var made atomic.Int64
		h := newHub(func() api.Overview {
			made.Add(1)
			return api.Overview{Time: time.Now()}
		})
		go func() { _ = h.run(t.Context()) }()
		for range 200 {
			got, err := h.poll(t.Context())
			if err != nil || time.Since(got.overview.Time) > overviewInterval {
				t.Fatalf("got %+v, %v; want a fresh overview", got, err)
			}
			testkit.Step(overviewInterval / 20)
		}
		testkit.Step(time.Hour)
		if got := made.Load(); got > 14 {
			t.Errorf("200 polls in 20 s, and an idle hour, made %d overviews; want about 12", got)
		}
	})
}
