package words

import "strings"

// Seconds writes a duration with three significant digits, such as "51.2 ms".
func Seconds(s float64) string {
	switch {
	case s < 1e-3:
		return Number(s*1e6, 3) + " µs"
	case s < 1:
		return Number(s*1e3, 3) + " ms"
	}
	return Number(s, 3) + " s"
}

// Quantile writes a quantile of durations. If a bucket that is too wide for a figure has counted it,
// least and most bound the bucket, and their range is written. A bound of zero is none.
func Quantile(seconds, least, most float64) string {
	switch {
	case least == 0 && most == 0:
		return Seconds(seconds)
	case least == 0:
		return "under " + Seconds(most)
	case most == 0:
		return "over " + Seconds(least)
	}
	from, _, _ := strings.Cut(Seconds(least), " ") // Both bounds of a wide bucket have the same unit.
	return from + " to " + Seconds(most)
}
