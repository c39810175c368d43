package traffic

import (
	"errors"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestAlign(t *testing.T) {
	at := func(seconds float64) time.Time { return time.Unix(1000, 0).Add(time.Duration(seconds * 1e9)) }
	for _, c := range []struct{ since, until, now, from, to float64 }{
		{12, 38, 100, 10, 40},
		{10, 40, 100, 10, 40},
		{85, 105, 105, 80, 100},
		{80.5, 100.5, 100.5, 70, 90}, // the roll-ups of second 100 may not be stored yet
		{10, 500, 105, 10, 100},
		{103, 105, 105, 90, 100},
	} {
		if from, to := align(at(c.since), at(c.until), at(c.now)); !from.Equal(at(c.from)) || !to.Equal(at(c.to)) {
			t.Errorf("%+v: got %v to %v", c, from.Sub(at(0)), to.Sub(at(0)))
		}
	}
}

func TestInvalidQueries(t *testing.T) {
	for _, q := range []api.TrafficQuery{{By: "node,"}, {By: "consumer", Backend: "users:80"}, {Step: time.Second}, {Route: "/\xff"}} {
		if _, err := (Reader{}).Read(t.Context(), q); !errors.Is(err, ErrQuery) {
			t.Errorf("%+v: got %v; want ErrQuery", q, err)
		}
	}
}
