package main

import "testing"

func TestDurationsOfAnEndpoint(t *testing.T) {
	for text, want := range map[string]string{"90s": "90s", "1w": "168h0m0s", "${env:TTL}": "${env:TTL}"} {
		if got, err := asDuration(text); got != want || err != nil {
			t.Errorf("asDuration(%q): got %q, %v; want %q", text, got, err, want)
		}
	}
}
