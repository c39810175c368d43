package engine

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

func TestObjectivesAreCounted(t *testing.T) {
	s := newSink(t)
	tel := newTelemetry(t, s, 0)
	e := New(Options{Telemetry: tel})
	t.Cleanup(func() { e.Close(t.Context()) })
	// want compares the good, failed and slow requests since its last call, by route and consumer.
	want := func(declared int, counts map[string][3]uint64) {
		t.Helper()
		if err := tel.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		got, n := map[string][3]uint64{}, 0
		for _, r := range s.verdicts {
			n = max(n, len(r.Endpoints))
			for _, row := range r.Rows {
				key := r.Endpoints[row.Endpoint].Route + " " + r.Consumers[row.Consumer]
				sum := got[key]
				for _, result := range row.Results {
					sum[result.Status-usage.Good] += result.N
				}
				got[key] = sum
			}
		}
		s.verdicts = nil
		if n != declared || !maps.Equal(got, counts) {
			t.Errorf("got %d objectives with %v; want %d with %v", n, got, declared, counts)
		}
	}
	file := fmt.Sprintf(`{"version": 3, "timeout": "1m", "host": [%q],
		"extra_config": {"@objective": {"target": 99}, "auth/api-keys": {"keys": [{"key": "k", "@name": "acme"}]}}, "endpoints": [
		{"endpoint": "/slow/{id}", "backend": [{"url_pattern": "/a"}], "extra_config": {"@objective": {"target": 99.9, "latency": "1ns"}}},
		{"endpoint": "/key", "backend": [{"url_pattern": "/a"}], "extra_config": {"auth/api-keys": {}}},
		{"endpoint": "/incomplete", "backend": [{"url_pattern": "/a"}, {"url_pattern": "/missing"}]},
		{"endpoint": "/404", "output_encoding": "no-op", "backend": [{"url_pattern": "/missing"}]},
		{"endpoint": "/exempt", "backend": [{"url_pattern": "/missing"}], "extra_config": {"@objective": false}}]}`, newBackend(t, map[string]string{"/a": `{"a": 1}`}).URL)
	swapTo(t, e, []byte(file))
	for _, path := range []string{"/slow/1", "/key", "/incomplete", "/404", "/exempt", "/unknown", "/__health"} {
		callEngine(e, "GET", path, "")
	}
	callEngine(e, "GET", "/key", "", "Authorization", "k")
	want(2, map[string][3]uint64{" ": {2, 1, 0}, " acme": {1, 0, 0}, "/slow/{id} ": {0, 0, 1}})
	want(2, nil)

	swapTo(t, e, []byte(strings.ReplaceAll(file, "@objective", "@comment")))
	want(2, nil) // A swap begins with an export.
	callEngine(e, "GET", "/slow/1", "")
	want(0, nil)
}
