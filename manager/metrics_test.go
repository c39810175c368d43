package manager

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/binnacle-project/binnacle/api"
)

// TestPrometheusReadsMetrics gives /metrics to the parser with which Prometheus scrapes, and to
// the stricter one of promtool.
func TestPrometheusReadsMetrics(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	newFleetOfPayments(t, m) // validates one configuration
	client, err := api.NewClient(m.HTTPAddr(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	text, contentType, err := client.Do(t.Context(), http.MethodGet, "/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}

	scraper, err := textparse.New(text, contentType, labels.NewSymbolTable(), textparse.ParserOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for seen := map[string]bool{}; ; {
		entry, err := scraper.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if entry == textparse.EntrySeries {
			series, _, _ := scraper.Series()
			if seen[string(series)] {
				t.Errorf("%s appears twice", series)
			}
			seen[string(series)] = true
		}
	}

	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	for name, f := range families {
		if f.GetHelp() == "" || f.GetType().String() == "UNTYPED" {
			t.Errorf("%s has the type %v and the help %q: describe it in metrics.txt, then run make reference", name, f.GetType(), f.GetHelp())
		}
	}
	for name, want := range map[string]string{
		"binnacle_revisions_created_total": "COUNTER", "binnacle_nodes": "GAUGE", "go_gc_duration_seconds": "SUMMARY",
		"binnacle_revision_validation_histogram_seconds": "HISTOGRAM", "prometheus_tsdb_compactions_total": "COUNTER",
	} {
		if f := families[name]; f == nil || f.GetType().String() != want {
			t.Errorf("%s: got %v; want a %s", name, f, want)
		}
	}

	// The manager's own store gets the same series.
	var own strings.Builder
	m.writeMetrics(&own)
	m.copyOwnMetrics(t.Context(), []byte(own.String()), time.Now())
	for _, query := range []string{
		`sum(binnacle_revision_validation_seconds_bucket) == 1`,
		`histogram_quantile(0.5, binnacle_revision_validation_histogram_seconds_bucket) > 0`,
	} {
		if got, err := client.Query(t.Context(), query, time.Now().Add(time.Second), 0, 0); err != nil || len(got) != 1 {
			t.Errorf("%s: got %v, %v; want one series", query, got, err)
		}
	}
}
