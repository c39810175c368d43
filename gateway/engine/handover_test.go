package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestReplacedGenerationStopsConsuming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, released := newGeneration(), make(chan struct{}, 2)
		g.OnHandover(time.Minute, func() { released <- struct{}{} })
		g.begin()
		g.acquire() // a stream of another endpoint
		defer g.release()
		testkit.Step(time.Hour)
		g.retire()
		testkit.Step(time.Minute)
		if len(released) > 0 {
			t.Fatal("the consumer was released while a request could wait for it")
		}
		testkit.Step(handoverGrace)
		if len(released) == 0 {
			t.Error("the stream keeps the consumer open")
		}
	})
}
