package agent

import (
	"testing"
	"time"
)

func TestDrainLimitComesFromTheConfiguration(t *testing.T) {
	s := &supervisor{a: &Agent{opts: Options{DrainTimeout: time.Minute}}, runner: &workerRunner{}}
	for effective, want := range map[string]time.Duration{
		`{"version": 3, "max_shutdown_wait_time": "7s"}`: 7 * time.Second,
		`{"version": 3}`: time.Minute,
		``:               time.Minute, // a fallback that has not been started
	} {
		s.run = &prepared{effective: []byte(effective)}
		if got := s.drainLimit(); got != want {
			t.Errorf("drainLimit with %q: got %v; want %v", effective, got, want)
		}
	}
}
