package retry

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: time.Second, Max: 10 * time.Second, Jitter: 0.5}
	for n, want := range map[int]time.Duration{-1: time.Second, 0: time.Second, 3: 8 * time.Second, 4: b.Max, 63: b.Max, 1000: b.Max} {
		if got := b.DelayAt(n, 0); got != want {
			t.Errorf("retry %d: got %v; want %v", n, got, want)
		}
		if got := b.DelayAt(n, 0.5); got != want*3/4 {
			t.Errorf("retry %d with jitter: got %v; want %v", n, got, want*3/4)
		}
	}
}

func TestAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		date := func(in time.Duration) string { return time.Now().Add(in).UTC().Format(http.TimeFormat) }
		for text, want := range map[string]time.Duration{
			"7": 7 * time.Second, "99999999999999": time.Minute, "": 0, "-1": 0, "soon": 0,
			date(9 * time.Second): 9 * time.Second, date(time.Hour): time.Minute, date(-time.Hour): 0,
		} {
			if got := After(http.Header{"Retry-After": {text}}, time.Minute); got != want {
				t.Errorf("%q: got %v; want %v", text, got, want)
			}
		}
	})
}

func FuzzAfter(f *testing.F) {
	f.Add("18446744073709551615")
	f.Add("Fri, 31 Dec 9999 23:59:59 GMT")
	f.Fuzz(func(t *testing.T, text string) {
		if got := After(http.Header{"Retry-After": {text}}, time.Hour); got < 0 || got > time.Hour {
			t.Errorf("%q: got %v; want 0 to 1h", text, got)
		}
	})
}
