package traffic

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name                              string
		forCaller                         bool
		since, until, last, now, from, to float64
	}{
		{"widened for the manager", false, 12, 38, 0, 100, 10, 40},
		{"moved back for a caller", true, 12, 38, 0, 100, 10, 30},
		{"the adjacent range", true, 38, 55, 0, 100, 30, 50},
		{"whole steps", true, 10, 40, 0, 100, 10, 40},
		{"within one step", true, 12, 18, 0, 100, 10, 20},
		{"the last 20 s of the manager", false, 85, 105, 0, 105, 80, 100},
		{"the newest step may not be stored yet", true, 80.5, 0, 20, 100.5, 70, 90},
		{"a fixed start stays", true, 80, 0, 0, 100.3, 80, 90},
		{"an end in the future", true, 10, 500, 0, 105, 10, 100},
		{"within the running step", true, 103, 105, 0, 105, 90, 100},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			seconds := func(n float64) time.Duration { return time.Duration(n * 1e9) }
			time.Sleep(seconds(c.now))
			q := api.TrafficQuery{Since: begin.Add(seconds(c.since)), Last: seconds(c.last)}
			if c.until != 0 {
				q.Until = begin.Add(seconds(c.until))
			}
			var list api.TrafficList
			_, err := Reader{forCaller: c.forCaller}.plan(&list, q, tally.Reader{}, nil)
			if from, to := list.Since.Sub(begin), list.Until.Sub(begin); err != nil || from != seconds(c.from) || to != seconds(c.to) {
				t.Errorf("%s: got %v to %v, %v; want %v to %v", c.name, from, to, err, seconds(c.from), seconds(c.to))
			}
		})
	}
}

func TestInvalidQueries(t *testing.T) {
	for _, q := range []api.TrafficQuery{{By: "node,"}, {By: "consumer", Backend: "users:80"}, {Step: time.Second}, {Route: "/\xff"}} {
		if _, err := (Reader{}).Read(t.Context(), q); !errors.Is(err, ErrQuery) {
			t.Errorf("%+v: got %v; want ErrQuery", q, err)
		}
	}
}
