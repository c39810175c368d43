package replication

import (
	"testing"
	"time"
)

func TestSpansAreCopiedOnlyWhileAManagerStoresThem(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		const exports = 6 // in each call of expect
		expect := func(when string, spans int64) {
			t.Helper()
			settle(2 * time.Second)
			for _, m := range c.all() {
				m.spansSeen.Store(0)
				m.sendersSeen.Store(0)
			}
			time.Sleep(exports * 2 * time.Second) // The time is virtual.
			for _, m := range c.all() {
				if m.spansSeen.Load() != spans || m.sendersSeen.Load() != exports {
					t.Errorf("%s: %s got %d spans and %d resources; want %d and %d", when, m.name, m.spansSeen.Load(), m.sendersSeen.Load(), spans, exports)
				}
			}
		}
		c.dropsSpans = true
		c.join("a")
		b := c.join("b")
		expect("none stores spans", exports/2)

		b.stop()
		settle(4 * time.Second)
		c.dropsSpans = false
		b.start()
		expect("b stores spans", exports)
	})
}
