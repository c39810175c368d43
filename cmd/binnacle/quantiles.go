package main

import (
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// quantileText prints a quantile, or its range if the gateway's bucket is too wide for a figure.
func quantileText(seconds float64, within api.DurationRange, c api.Certainty) string {
	text := words.Quantile(seconds, within.Min, within.Max)
	if within != (api.DurationRange{}) {
		return text
	}
	return doubtMark(c) + text
}

func p50Text(l *api.Latency) string { return quantileText(l.P50, l.P50Range, l.Certainty) }

func p95Text(l *api.Latency) string { return quantileText(l.P95, l.P95Range, l.Certainty) }

func p99Text(l *api.Latency) string { return quantileText(l.P99, l.P99Range, l.Certainty) }
