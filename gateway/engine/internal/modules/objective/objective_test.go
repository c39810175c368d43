package objective

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestFaults(t *testing.T) {
	for text, want := range map[string]string{
		`{"target": 99.9, "latency": "800ms", "window": "90d", "@comment": 1}`: "",
		`{}`:                                              "target",
		`{"target": 0.999, "latency": 800}`:               "latency target",
		`{"target": 100, "window": "91d"}`:                "target window",
		`{"target": "99%", "latency": "-1s"}`:             "latency target",
		`{"target": 99, "window": "90m", "within": "1s"}`: "window within",
	} {
		var block any
		err := json.Unmarshal([]byte(text), &block)
		if _, faults, ok := read(block); err != nil || ok != (want == "") || strings.Join(slices.Sorted(maps.Keys(faults)), " ") != want {
			t.Errorf("%s: got %v, %v; want faults at %q", text, faults, err, want)
		}
	}
}
