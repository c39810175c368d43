package exposition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

func expose(t *testing.T, set *metrics.Set) string {
	var text, out strings.Builder
	set.WritePrometheus(&text)
	WriteHistograms(&text, text.String())
	if err := Write(&out, text.String()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestHistograms(t *testing.T) {
	const old, name = "binnacle_otlp_request_duration_seconds", "binnacle_otlp_request_duration_histogram_seconds"
	observed := map[string][]float64{"metrics": {0, 0.0009, 0.0011, 0.3, 1, 500}, "traces": {0.05}}
	set := metrics.NewSet()
	for signal, values := range observed {
		for _, v := range values {
			set.GetOrCreateHistogram(fmt.Sprintf("%s{signal=%q}", old, signal)).Update(v)
		}
	}
	var before strings.Builder
	set.WritePrometheus(&before)
	after := expose(t, set)
	for line := range strings.Lines(before.String()) {
		if strings.Count(after, line) != 1 {
			t.Errorf("%q is not there exactly once", line)
		}
	}
	if got, want := strings.Count(after, "\n"+old), strings.Count(before.String(), "\n"); got != want {
		t.Errorf("the old name has %d series; want %d as before", got, want)
	}

	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(after))
	if err != nil || len(families[name].GetMetric()) != len(observed) {
		t.Fatalf("got %v in\n%s", err, after)
	}
	for _, m := range families[name].GetMetric() {
		values, h := observed[m.GetLabel()[0].GetValue()], m.GetHistogram()
		if h.GetSampleCount() != uint64(len(values)) || len(h.GetBucket()) != len(bounds) {
			t.Errorf("got %v for %v", h, values)
		}
		for _, b := range h.GetBucket() {
			var want uint64
			for _, v := range values {
				if v <= b.GetUpperBound() {
					want++
				}
			}
			if b.GetCumulativeCount() != want {
				t.Errorf("le=%v counts %d of %v; want %d", b.GetUpperBound(), b.GetCumulativeCount(), values, want)
			}
		}
	}
}

// Senders choose some label values. None may break a scrape.
func FuzzLabelValues(f *testing.F) {
	for _, seed := range []string{"gw-1", "a\tb\x00\u00a0", "\xff", `"},x="\`, "a\n# TYPE b", `vmrange="1...2"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		parseSample(value)
		var out strings.Builder
		text := fmt.Sprintf("binnacle_metrics_sender_series{sender=%q} 1\n", value)
		WriteHistograms(&out, text)
		if err := Write(&out, text); err != nil {
			t.Fatal(err)
		}
		parser := expfmt.NewTextParser(model.LegacyValidation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(out.String()))
		if err != nil || len(families) != 1 {
			t.Fatalf("got %v in\n%s", err, out.String())
		}
		if got := families["binnacle_metrics_sender_series"].GetMetric()[0].GetLabel()[0].GetValue(); got != strings.ToValidUTF8(value, "\uFFFD") {
			t.Errorf("got %q; want %q", got, value)
		}
	})
}
