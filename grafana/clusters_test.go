package grafana

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/promqltest"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestGoldenClusters(t *testing.T) {
	got, err := Federation{}.Dashboard().Encode()
	if err != nil {
		t.Fatal(err)
	}
	testkit.Golden(t, "federation/clusters.json", string(got), *update)
}

// federatedSeries are 20 minutes of an engine, and the dashboard shows the last ten.
// In those, eu changes its leader, and "dying" falls silent 30 s before the end. "gone" fell silent earlier.
// One series of us is reset, and another pauses at the start of the range.
const federatedSeries = `
load 10s
  REQUESTS{TENANT="eu",rollup_term="a"} NONE+HUNDREDx90
  REQUESTS{TENANT="eu",rollup_term="b"} _x90 NONE+HUNDREDx30
  REQUESTS{TENANT="eu",group="proxy:front"} NONE+HUNDREDx120
  FAILURES{TENANT="eu",binnacle_reason="dns"} _x90 0+10x30
  REQUESTS{TENANT="us"} NONE+HUNDREDx120
  REQUESTS{TENANT="us",outcome="error",group="a"} {{count:500 buckets:[500]}}x70 NONE {{count:3 buckets:[3]}}x48
  REQUESTS{TENANT="us",outcome="error",group="b"} {{count:900 buckets:[900]}}x50 stale _x20 {{count:900 buckets:[900]}} {{count:904 buckets:[904]}}x47
  REQUESTS{TENANT="dying"} NONE+HUNDREDx117
  REQUESTS{TENANT="gone"} NONE+HUNDREDx30
  binnacle_cluster_report_timestamp_seconds{TENANT="eu",url="http://a"} 0+10x90
  binnacle_cluster_report_timestamp_seconds{TENANT="eu",url="http://b"} _x91 910+10x29
  binnacle_cluster_report_timestamp_seconds{TENANT="us",url="http://us"} 0+10x120
  binnacle_cluster_report_timestamp_seconds{TENANT="dying",url="http://dying"} 0+10x117
  binnacle_cluster_report_timestamp_seconds{TENANT="gone",url="http://gone"} 0+10x30
  binnacle_cluster_open_incidents{TENANT="eu",severity="critical"} 5x119 1
  binnacle_cluster_open_incidents{TENANT="eu",severity="warning"} 2x120
  binnacle_cluster_open_incidents{TENANT="gone",severity="warning"} 2x30
`

// TestClusters runs the tables on Prometheus's own engine. `make drill-regions` runs them on Cortex.
func TestClusters(t *testing.T) {
	store := promqltest.LoadedStorage(t, strings.NewReplacer(
		"REQUESTS", binnacle.RollupGroup, "FAILURES", binnacle.RollupNodeIrregular, "TENANT", tenantLabel,
		"NONE", "{{count:0}}", "HUNDRED", "{{count:100 sum:90 buckets:[100]}}",
	).Replace(federatedSeries))
	engine := promqltest.NewTestEngine(t, false, 0, promqltest.DefaultMaxSamplesPerQuery)
	d := Federation{Tenants: []string{"eu", "never"}}.Dashboard()
	for _, c := range []struct {
		table string
		query int
		want  string
	}{
		{"Clusters", 0, "map[dying:1 eu:1 gone:0 never:0 us:1]"},
		{"Clusters", 1, "map[dying http://dying:1.17e+06 eu http://b:1.2e+06 gone http://gone:300000 us http://us:1.2e+06]"},
		{"Clusters", 2, "map[eu:3]"},
		{"Clusters", 4, "map[eu:10 us:10]"},
		{"Clusters", 5, "map[eu:0.1 us:0]"},
		{"Clusters", 6, "map[eu:0.99 us:0.99]"},
		{"Totals", 0, "map[dying:5700 eu:6000 us:6007]"},
		{"Totals", 1, "map[dying:0 eu:0 us:7]"},
	} {
		expr := strings.ReplaceAll(panelOf(t, d, c.table).Targets[c.query].Expr, "$__range", "10m")
		q, err := engine.NewInstantQuery(t.Context(), store, nil, expr, time.Unix(20*60, 0))
		if err != nil {
			t.Fatal(err)
		}
		samples, err := q.Exec(t.Context()).Vector()
		got := map[string]float64{}
		for _, s := range samples {
			got[strings.TrimSpace(s.Metric.Get(tenantLabel)+" "+s.Metric.Get("url"))] += math.Round(100*s.F) / 100
		}
		q.Close()
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, %v; want %s", expr, got, err, c.want)
		}
	}
}
