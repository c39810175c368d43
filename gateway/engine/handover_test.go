package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReplacedGenerationStopsConsuming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, released := newGeneration(), make(chan struct{}, 2)
		g.onHandover(time.Minute, func() { released <- struct{}{} })
		g.begin()
		g.acquire() // a stream of another endpoint
		defer g.release()
		time.Sleep(time.Hour)
		g.retire()
		time.Sleep(time.Minute)
		if len(released) > 0 {
			t.Fatal("the consumer was released while a request could wait for it")
		}
		time.Sleep(handoverGrace)
		synctest.Wait()
		if len(released) == 0 {
			t.Error("the stream keeps the consumer open")
		}
	})
}
