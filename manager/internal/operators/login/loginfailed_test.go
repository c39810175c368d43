package login

import (
	"fmt"
	"testing"
	"time"
)

func TestFailedLoginsAreToldSeldom(t *testing.T) {
	var f Failures
	now := time.Now()
	for i, tt := range []struct {
		address string
		after   time.Duration
		want    bool
		missed  int
	}{{"a", 0, true, 0}, {"a", time.Second, false, 0}, {"b", time.Second, true, 1}, {"a", tellFailureEvery, true, 0}} {
		if got, missed := f.first(tt.address, now.Add(tt.after)); got != tt.want || missed != tt.missed {
			t.Errorf("%d: first(%s): got %v, %d; want %v, %d", i, tt.address, got, missed, tt.want, tt.missed)
		}
	}
	// Somebody who has many addresses does not fill the log either.
	now, told := now.Add(time.Hour), 0
	for i := range 3 * maxFailures {
		if tell, _ := f.first(fmt.Sprint(i), now); tell {
			told++
		}
	}
	if told != maxFailureEvents {
		t.Errorf("%d events of %d addresses; want %d", told, 3*maxFailures, maxFailureEvents)
	}
	if len(f.told) > maxFailures {
		t.Errorf("%d addresses are remembered; want at most %d", len(f.told), maxFailures)
	}
}
