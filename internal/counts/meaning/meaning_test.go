package meaning

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

func TestMetricOf(t *testing.T) {
	for _, tc := range []struct {
		name, unit      string
		ok, krakend     bool
		client, seconds bool
	}{
		{"http.server.request.duration", "s", true, false, false, true},
		{"http.client.request.duration", "s", true, false, true, true},
		{"http.server.duration", "", true, true, false, true},
		{"http.client.duration", "", true, true, true, true},
		{"http.server.duration", "ms", true, false, false, false},
		{"http.server.request.duration", "By", false, false, false, false},
		{"krakend.backend.duration", "", false, false, false, false},
	} {
		m, ok := Of(tc.name, tc.unit)
		if ok != tc.ok || ok && (m.krakend != tc.krakend || (m.Signal == tally.Calls) != tc.client || (m.Factor == 1) != tc.seconds) {
			t.Errorf("Of(%s, %q): got %+v, %v", tc.name, tc.unit, m, ok)
		}
	}
}
