package main

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRunsInPipeline(t *testing.T) {
	for value, want := range map[string]bool{"": false, "false": false, "0": false, "true": true, "1": true, "woodpecker": true} {
		t.Setenv("CI", value)
		if got := runsInPipeline(); got != want {
			t.Errorf("with CI=%s: got %v; want %v", value, got, want)
		}
	}
}

func TestTheTimeoutBoundsTheQuestion(t *testing.T) {
	for delay, want := range map[time.Duration]error{29 * time.Second: nil, 31 * time.Second: errNoConsent} {
		synctest.Test(t, func(t *testing.T) {
			agree := func() error {
				time.Sleep(delay)
				return nil
			}
			if got := awaitConsent(t.Context(), 30*time.Second, agree); !errors.Is(got, want) {
				t.Errorf("with a yes after %v: got %v; want %v", delay, got, want)
			}
			time.Sleep(delay) // The late answer arrives.
		})
	}
}
