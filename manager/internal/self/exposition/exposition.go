// Package exposition completes the text that the metrics library writes, so that Prometheus
// and its tools understand it. It adds HELP and TYPE lines and histograms with le buckets, and
// it escapes label values as the text format requires.
//
// Source: Prometheus, "Exposition formats", text format 0.0.4.
package exposition

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// Write writes the samples of text by family, each with its HELP and TYPE. It keeps the HELP
// and TYPE that text has, and leaves out malformed lines, each of which would fail a whole scrape.
func Write(w io.Writer, text string) error {
	var samples []sample
	help, types := map[string]string{}, map[string]model.MetricType{}
	for line := range strings.Lines(text) {
		if s, ok := parseSample(line); ok {
			samples = append(samples, s)
		} else if f := strings.SplitN(strings.TrimSpace(line), " ", 4); len(f) == 4 && f[1] == "HELP" {
			help[f[2]] = f[3]
		} else if len(f) == 4 && f[1] == "TYPE" {
			types[f[2]] = model.MetricType(f[3])
		}
	}
	for _, s := range samples {
		if base, ok := strings.CutSuffix(s.name, "_bucket"); ok && s.label("le") != "" {
			types[base] = model.MetricTypeHistogram
		} else if s.label("quantile") != "" {
			types[s.name] = model.MetricTypeSummary
		} else if ok && s.label("vmrange") != "" {
			// These buckets are not cumulative, so they cannot be part of a histogram.
			types[base], types[s.name] = model.MetricTypeSummary, model.MetricTypeCounter
		}
	}
	families := map[string][]sample{}
	for _, s := range samples {
		name := familyOf(s.name, types)
		families[name] = append(families[name], s)
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(families)) {
		if text := cmp.Or(help[name], helpEscaper.Replace(helpOf(name))); text != "" {
			fmt.Fprintf(&b, "# HELP %s %s\n", name, text)
		}
		fmt.Fprintf(&b, "# TYPE %s %s\n", name, cmp.Or(types[name], plainType(name)))
		for _, s := range families[name] {
			b.WriteString(s.String())
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

var helpEscaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`)

// familyOf returns the histogram or summary that a sample belongs to, or else its own name.
func familyOf(name string, types map[string]model.MetricType) string {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if base, ok := strings.CutSuffix(name, suffix); ok && types[name] == "" {
			if t := types[base]; t == model.MetricTypeHistogram || t == model.MetricTypeSummary {
				return base
			}
		}
	}
	return name
}

// plainType returns the type of a metric that is neither a histogram nor a summary.
func plainType(name string) model.MetricType {
	if strings.HasSuffix(name, "_total") || name == "go_cgo_calls_count" || name == "go_gc_forced_count" {
		return model.MetricTypeCounter
	}
	return model.MetricTypeGauge
}
