package usage

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

func TestVerdict(t *testing.T) {
	o := Objective{Latency: 803 * time.Millisecond}
	f := func(status int, why reason.Reason, inTime, late int) {
		t.Helper()
		if a, b := o.Verdict(status, why, o.Latency), o.Verdict(status, why, o.Latency+1); a != inTime || b != late {
			t.Errorf("%d %s: got %d in time and %d late; want %d and %d", status, why, a, b, inTime, late)
		}
	}
	f(200, "", Good, Slow)
	f(101, "", Good, Good)
	f(404, reason.BackendStatus, Good, Slow)
	f(500, reason.BackendStatus, Failed, Failed)
	f(401, reason.KeysUnavailable, Failed, Failed)
	f(503, reason.RateLimit, Uncounted, Uncounted)
	f(499, reason.ClientGaveUp, Uncounted, Slow)
}
