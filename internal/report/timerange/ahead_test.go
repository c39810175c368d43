package timerange

import (
	"testing"
	"time"
)

func TestAhead(t *testing.T) {
	now := time.Date(2030, 1, 2, 10, 30, 20, 0, time.UTC)
	f := func(from, until, want string) {
		t.Helper()
		start, end, err := Ahead(from, until, now)
		if got := start.Format("2 15:04 to ") + end.Format("2 15:04"); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("Ahead(%q, %q): got %s, %v; want %q", from, until, got, err, want)
		}
	}
	f("22:00", "02:00", "2 22:00 to 3 02:00")
	f("10:30", "2h", "2 10:30 to 2 12:30")
	f("09:00", "11:00", "3 09:00 to 3 11:00")
	f("2030-01-05 23:00", "01:00", "5 23:00 to 6 01:00")
	f("tonight", "", "")
	f("", "-1h", "")
}
