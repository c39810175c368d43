//go:build drill

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// cortexRing is three processes of Cortex behind an HAProxy, started from the manual's files.
type cortexRing struct {
	url       string
	processes []remoteEngine
}

func startCortexRing(t *testing.T) cortexRing {
	gossipPorts, bucket := testkit.FreePorts(t, 3), t.TempDir()
	var members, servers []string
	for _, port := range gossipPorts {
		members = append(members, fmt.Sprint("127.0.0.1:", port))
	}
	var ring cortexRing
	for i, gossipPort := range gossipPorts {
		port := testkit.FreePort(t)
		addr := fmt.Sprint("127.0.0.1:", port)
		e := remoteEngine{env: []string{
			fmt.Sprint("CORTEX_NAME=cortex-", i+1), "CORTEX_IP=127.0.0.1", "CORTEX_MEMBERS=" + strings.Join(members, ","),
			"CORTEX_DATA=" + t.TempDir(), "CORTEX_STORAGE=filesystem", "CORTEX_BUCKET=" + bucket,
			fmt.Sprint("CORTEX_HTTP_PORT=", port), fmt.Sprint("CORTEX_GRPC_PORT=", testkit.FreePort(t)), fmt.Sprint("CORTEX_GOSSIP_PORT=", gossipPort),
		}}
		ring.processes = append(ring.processes, e.run(t, "cortex", "http://"+addr+"/ready", "-config.file", engineFiles+"cortex.yaml", "-config.expand-env"))
		servers = append(servers, addr)
	}
	for _, addr := range servers {
		testkit.WaitFor(t, addr+" knows three ingesters", func() bool {
			metrics, err := askEngine("http://"+addr+"/metrics", "")
			return err == nil && strings.Contains(string(metrics), `cortex_ring_members{name="ingester",state="ACTIVE",zone=""} 3`)
		})
	}
	ring.url = startEngineBalancer(t, "haproxy-cortex.cfg", servers)
	return ring
}

// startEngineBalancer runs HAProxy with one of the manual's files, and returns its URL.
func startEngineBalancer(t *testing.T, file string, servers []string) string {
	addr := testkit.FreeAddr(t)
	args := []string{"LISTEN=" + addr}
	for i, server := range servers {
		args = append(args, fmt.Sprintf("SERVER_%d=%s", i+1, server))
	}
	startCommand(t, file, "env", append(args, needCommand(t, "haproxy"), "-f", engineFiles+file)...)
	testkit.WaitFor(t, "HAProxy listens", listens(addr))
	return "http://" + addr
}

func askEngine(address, tenants string) ([]byte, error) {
	req := must(http.NewRequest(http.MethodGet, address, nil))
	req.Header.Set(tenantHeader, tenants)
	resp, err := defaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, body)
	}
	return body, err
}

// queryRing calls a route of Cortex's Prometheus API, without a manager in between.
func queryRing[Result any](r cortexRing, tenants, route string, parameters url.Values) (Result, error) {
	var out struct{ Data struct{ Result Result } }
	body, err := askEngine(r.url+"/prometheus/api/v1/"+route+"?"+parameters.Encode(), tenants)
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out.Data.Result, err
}

func (r cortexRing) query(tenants, expr string) (model.Vector, error) {
	return queryRing[model.Vector](r, tenants, "query", url.Values{"query": {expr}})
}

// allRegions are the tenants of the dashboard. No cluster writes to the last one.
var allRegions = grafana.Federation{Tenants: []string{"eu", "us", "unused"}}

func clustersPanel(title string) grafana.Panel {
	for _, p := range allRegions.Dashboard().Panels {
		if p.Title == title {
			return p
		}
	}
	panic("the dashboard has no panel " + title)
}

// A dashboardRow is what a table of the dashboard shows of one cluster.
type dashboardRow struct {
	cells map[string]float64 // by the titles of the columns
	page  string
}

// row runs the queries of a table for a range that ends now.
func (r cortexRing) row(title, tenant string, span time.Duration) (dashboardRow, error) {
	p := clustersPanel(title)
	columns := p.Transform[1].(map[string]any)["options"].(map[string]any)["renameByName"].(map[string]any)
	variables := strings.NewReplacer("$__range_s", fmt.Sprint(span.Seconds()), "$__range", model.Duration(span).String())
	row := dashboardRow{cells: map[string]float64{}}
	for _, q := range p.Targets {
		column := columns["Value #"+q.RefID].(string)
		samples, err := r.query(strings.Join(allRegions.Tenants, "|"), variables.Replace(q.Expr))
		if err != nil {
			return row, fmt.Errorf("%s: %w", column, err)
		}
		for _, s := range samples {
			if string(s.Metric["__tenant_id__"]) != tenant {
				continue
			}
			if _, twice := row.cells[column]; twice {
				return row, fmt.Errorf("%s has several rows for %s: %v", column, tenant, samples)
			}
			row.cells[column] = float64(s.Value)
			row.page += string(s.Metric["url"])
		}
	}
	return row, nil
}

// line returns the points of one cluster in a chart, from a time until now.
func (r cortexRing) line(t *testing.T, title, tenant string, since time.Time) []model.SamplePair {
	t.Helper()
	lines, err := queryRing[model.Matrix](r, strings.Join(allRegions.Tenants, "|"), "query_range", url.Values{
		"query": {strings.ReplaceAll(clustersPanel(title).Targets[0].Expr, "$__rate_interval", "1m")},
		"start": {fmt.Sprint(since.Unix())}, "end": {fmt.Sprint(time.Now().Unix())}, "step": {"5"},
	})
	for _, line := range lines {
		if string(line.Metric["__tenant_id__"]) == tenant {
			return line.Values
		}
	}
	t.Fatalf("the chart %s has no line for %s: %v", title, tenant, err)
	return nil
}
