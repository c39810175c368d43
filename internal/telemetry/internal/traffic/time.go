package traffic

// The store keeps times and lengths in milliseconds.
const (
	Second int64 = 1000
	Minute       = 60 * Second
	Hour         = 60 * Minute
	Day          = 24 * Hour

	// Step is the resolution of counts.
	Step = 10 * Second
	// Slack is how long after the end of a step an export still closes that step. Nodes export on
	// step boundaries, and their timers are never early.
	Slack int64 = 100
)

// Floor rounds t down to a multiple of unit.
func Floor(t, unit int64) int64 { return t - (t%unit+unit)%unit }

// Ceil rounds t up to a multiple of unit.
func Ceil(t, unit int64) int64 { return Floor(t+unit-1, unit) }

// StartOf returns the start of the period of the given length in which a row of time at counts.
func StartOf(at, length int64) int64 { return Floor(at-Slack-1, length) }
