package manager

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

const costPoints, costBuckets = 110, 40

// costExport returns export number n of a node with 60 request histograms, 20 of backend calls and 30 numbers.
func costExport(t *testing.T, begin time.Time, n uint64) []byte {
	t.Helper()
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", "binnacle-gateway")
	rm.Resource().Attributes().PutStr("service.instance.id", "counted")
	metrics := rm.ScopeMetrics().AppendEmpty().Metrics()
	at := pcommon.NewTimestampFromTime(begin.Add(time.Duration(n+1) * 10 * time.Millisecond))
	for name, points := range map[string]int{"http.server.request.duration": 60, "http.client.request.duration": 20} {
		m := metrics.AppendEmpty()
		m.SetName(name)
		m.SetUnit("s")
		m.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for i := range points {
			p := m.ExponentialHistogram().DataPoints().AppendEmpty()
			p.SetStartTimestamp(pcommon.NewTimestampFromTime(begin))
			p.SetTimestamp(at)
			p.Attributes().PutStr("http.route", fmt.Sprint("/r", i))
			p.Attributes().PutStr("server.address", fmt.Sprint("backend-", i))
			p.Attributes().PutInt("http.response.status_code", 200)
			p.SetScale(3)
			p.SetCount(costBuckets * (n + 1))
			p.Positive().SetOffset(-50)
			p.Positive().BucketCounts().FromRaw(slices.Repeat([]uint64{n + 1}, costBuckets))
		}
	}
	for i := range 30 {
		m := metrics.AppendEmpty()
		m.SetName(fmt.Sprint("gauge", i))
		p := m.SetEmptyGauge().DataPoints().AppendEmpty()
		p.SetTimestamp(at)
		p.SetIntValue(int64(n))
	}
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(md)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// TestCostOfAnExport holds counts that do not depend on the machine. If a change needs more,
// run `make bench-regress` before raising them.
func TestCostOfAnExport(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector changes the number of allocations")
	}
	const (
		maxAllocations = 125 // with those of the client
		exports        = 168
	)
	m := startTest(t, func(o *Options) { o.OTLPAnonymous = true })
	begin := time.Now().Add(-exports * 10 * time.Millisecond)
	var bodies [][]byte
	for n := range uint64(exports) {
		bodies = append(bodies, costExport(t, begin, n))
	}
	var counts []float64
	for range exports / 2 { // AllocsPerRun warms up
		counts = append(counts, testing.AllocsPerRun(1, func() {
			resp, err := http.Post("http://"+m.OTLPHTTPAddr()+"/v1/metrics", "application/x-protobuf", bytes.NewReader(bodies[0]))
			if err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("got %v, %v; want status 200", resp, err)
			}
			io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			bodies = bodies[1:]
		}))
	}
	// The manager's other goroutines run while an export waits for the disk, which on a busy machine
	// adds to most counts. Nothing lowers a count, so the lowest is the export's own.
	if allocations := slices.Min(counts); allocations > maxAllocations {
		t.Errorf("an export of %d points takes %v allocations; want at most %d", costPoints, allocations, maxAllocations)
	}

	// A histogram's series begins with a zero.
	const wantSamples = costPoints*exports + 80
	var samples float64
	for _, name := range []string{"http_server_request_duration_seconds", "http_client_request_duration_seconds"} {
		samples += sumOf(t, m, fmt.Sprintf(`count_over_time(%s{instance="counted"}[1h])`, name))
	}
	for i := range 30 {
		samples += sumOf(t, m, fmt.Sprintf(`count_over_time(gauge%d{instance="counted"}[1h])`, i))
	}
	if samples != wantSamples {
		t.Errorf("%d exports have appended %v samples; want %d", exports, samples, wantSamples)
	}
	if got := sumOf(t, m, `count({instance="counted",__name__!~".*:.*"})`); got != costPoints {
		t.Errorf("got %v series beside the roll-ups; want %d", got, costPoints)
	}
}

func sumOf(t *testing.T, m *Manager, expr string) (sum float64) {
	t.Helper()
	vector, err := m.metrics.Query(t.Context(), expr, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range vector {
		sum += s.F
	}
	return sum
}
