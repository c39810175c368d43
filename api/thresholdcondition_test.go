package api

import "testing"

func TestParseThresholdCondition(t *testing.T) {
	for text, want := range map[string]ThresholdCondition{
		"requests below 10 in 5m":            {MeasureRequests, "", Below, 10, 300},
		" 402  ABOVE 0 in 1d":                {MeasureRequests, "402", Above, 0, 86400},
		"share of failed above 2.5% in 90m":  {MeasureShare, "failed", Above, 0.025, 5400},
		"p95 above 350ms in 1h":              {"p95", "", Above, 0.35, 3600},
		"requests below 0 in 5m":             {},
		"requests above NaN in 5m":           {},
		"requests above 1 in 90s":            {},
		"requests above 1 in 25h":            {},
		"share of failed above 5 in 5m":      {},
		"share of failed above 100% in 5m":   {},
		"share of requests above 10% in 5m":  {},
		"p95 above 1 in 5m":                  {},
		"checkouts below 10 in 5m":           {},
		"requests below 10 in five minutes.": {},
	} {
		got, err := ParseThresholdCondition(text)
		if isValid := want.Measure != ""; (err == nil) != isValid || isValid && got != want {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func FuzzThresholdCondition(f *testing.F) {
	f.Add("share of 5xx above 2.5% in 90m")
	f.Add("p95 below 1.5s in 1h")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParseThresholdCondition(text)
		if err != nil {
			return
		}
		again, _ := ParseThresholdCondition(c.String()) // Rounding can take a value to its limit.
		if again.String() != c.String() {
			t.Errorf("%q is written as %q, and then as %q", text, c, again)
		}
	})
}
