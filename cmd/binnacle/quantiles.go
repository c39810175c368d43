package main

import (
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// quantileText prints a quantile, or its range if the gateway's bucket is too wide for a figure.
func quantileText(seconds float64, within api.DurationRange) string {
	switch {
	case within == api.DurationRange{}:
		return duration(seconds)
	case within.Min == 0:
		return "under " + duration(within.Max)
	case within.Max == 0:
		return "over " + duration(within.Min)
	}
	least, _, _ := strings.Cut(duration(within.Min), " ") // Both bounds of a wide bucket have the same unit.
	return least + " to " + duration(within.Max)
}

func p50Text(l *api.Latency) string { return quantileText(l.P50, l.P50Range) }

func p95Text(l *api.Latency) string { return quantileText(l.P95, l.P95Range) }

func p99Text(l *api.Latency) string { return quantileText(l.P99, l.P99Range) }
