package origin

import (
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestWhatLiesBehindABackend(t *testing.T) {
	const two = healthy + ", >search 0 40, >>index 5 20, >>index 21 30, >>bank? 5 20, >mute? 0 10"

	for backend, want := range map[binnacle.BackendID]string{
		"orders": "[{ stock } {payments Redis redis} { payments }] true",
		"search": "[{ index } { an HTTP service bank}] true",
		"mute":   "[] false",
	} {
		if got := fmt.Sprint(Read(traceOf(two), kept, plainName).Behind(backend)); got != want {
			t.Errorf("%s: got %s; want %s", backend, got, want)
		}
	}
}
