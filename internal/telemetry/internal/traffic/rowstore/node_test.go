package rowstore_test

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestExportsAreLateAfterThreeIntervals(t *testing.T) {
	for _, c := range []struct {
		name    string
		exports []time.Duration // in seconds, as is want
		managed bool
		want    time.Duration
	}{
		{"managed, new", []time.Duration{10}, true, 30},
		{"unmanaged, new", []time.Duration{10}, false, 180},
		{"every 10 s", []time.Duration{10, 20, 30, 40}, true, 30},
		{"every 2 s in a bake", []time.Duration{2, 4, 6, 8}, true, 30},
		{"every 60 s", []time.Duration{60, 120, 180, 240}, false, 180},
		{"every 2 minutes", []time.Duration{120, 240, 360}, false, 360},
		{"one outage", []time.Duration{10, 20, 30, 700}, true, 30},
		{"an export after a swap", []time.Duration{10, 20, 20, 30}, true, 30},
		{"every 10 minutes", []time.Duration{600, 1200, 1800}, false, 1800},
	} {
		for _, isIdle := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s, g, begin := newSite(t), newGateway("a", 0), time.Now()
				g.Managed = c.managed
				for _, at := range c.exports {
					s.pass(time.Until(begin.Add(at * time.Second)))
					if isIdle {
						s.Heard(&g.export().Export)
					} else {
						g.serveMany(1)
						s.write(g.export())
					}
				}
				if got := s.Deliveries()[0].LateAfter; got != c.want*time.Second {
					t.Errorf("%s, idle %v: got %v; want %v", c.name, isIdle, got, c.want*time.Second)
				}
			})
		}
	}
}
