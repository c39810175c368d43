//go:build drill

package e2e

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A largeInput is one of the largest requests that a manager accepts, or one just beyond a limit.
type largeInput struct {
	name string
	// want is its status when it is alone, and copies how many senders repeat it in a storm.
	want, copies int
	// mayYield says that it can also be refused alone, because it takes what memory it finds.
	mayYield bool
	// send returns the status, or 0 if the connection has failed.
	send func(context.Context) int
}

// repeatedTrace is the trace ID of a client that never changes its traceparent.
var repeatedTrace = pcommon.TraceID{0: 0x4b, 15: 0x36}

// requestSpans returns the spans of a gateway, with a text of some bytes each. An empty trace ID gives each its own.
func requestSpans(first, n, text int, trace pcommon.TraceID) ptrace.Traces {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", "warehouse")
	spans := rs.ScopeSpans().AppendEmpty().Spans()
	for i := first + 1; i <= first+n; i++ {
		s := spans.AppendEmpty()
		id := binary.BigEndian.AppendUint64(nil, uint64(i))
		s.SetSpanID(pcommon.SpanID(id))
		s.SetTraceID(cmp.Or(trace, pcommon.TraceID(append(id, id...))))
		s.SetName("GET /crates")
		s.SetKind(ptrace.SpanKindServer)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		s.SetEndTimestamp(s.StartTimestamp() + 1e6)
		s.Attributes().PutStr("http.request.method", "GET")
		s.Attributes().PutStr("http.route", "/crates")
		s.Attributes().PutInt("http.response.status_code", 200)
		s.Attributes().PutStr("note", fmt.Sprintf("%0*d", text, i))
	}
	return td
}

// manyPoints returns an export with almost as many elements as one may have.
func manyPoints() pmetric.Metrics {
	const series, pointsEach = 2000, 49

	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	rm.Resource().Attributes().PutStr("service.name", "warehouse")
	m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("crates")
	points := m.SetEmptyGauge().DataPoints()
	for i := range series * pointsEach {
		p := points.AppendEmpty()
		p.SetTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(time.Duration(i/series-pointsEach) * time.Second)))
		p.SetIntValue(int64(i))
		p.Attributes().PutStr("shelf", fmt.Sprintf("%0130d", i%series))
	}
	return md
}

func zip(data []byte) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	must(z.Write(data))
	z.Close()
	return out.Bytes()
}

// slowBody delivers a kilobyte a second after its first bytes.
type slowBody struct {
	io.Reader
	quick int
}

func (t *slowBody) Read(p []byte) (int, error) {
	if t.quick <= 0 {
		time.Sleep(time.Second)
		p = p[:min(len(p), 1000)]
	}
	n, err := t.Reader.Read(p)
	t.quick -= n
	return n, err
}

// statusOfCall reads a whole response. It takes gRPC's status UNAVAILABLE for 503, and any other fault for 400.
func statusOfCall(client *http.Client, req *http.Request) int {
	resp, err := client.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return 0
	}
	switch cmp.Or(resp.Trailer.Get("Grpc-Status"), resp.Header.Get("Grpc-Status")) {
	case "", "0":
		return resp.StatusCode
	case "4", "14":
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// exportOf returns a function that sends an export. One that is slow is not packed, and trickles after some bytes.
func exportOf(c *cluster, signal, form string, data []byte, slowAfter int) func(context.Context) int {
	address, media, protocols := c.otlp+"/v1/"+signal, "application/"+form, new(http.Protocols)
	encoding, header := "identity", "Content-Encoding"
	var isPacked byte
	if slowAfter == 0 {
		data, encoding, isPacked = zip(data), "gzip", 1
	}
	protocols.SetHTTP1(form != "grpc")
	if form == "grpc" {
		service := map[string]string{"traces": "trace.v1.TraceService", "metrics": "metrics.v1.MetricsService"}[signal]
		address, header = "http://"+c.grpc+"/opentelemetry.proto.collector."+service+"/Export", "Grpc-Encoding"
		data = append(binary.BigEndian.AppendUint32([]byte{isPacked}, uint32(len(data))), data...)
		protocols.SetUnencryptedHTTP2(true)
	}
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
	return func(ctx context.Context) int {
		body := &slowBody{bytes.NewReader(data), cmp.Or(slowAfter, len(data)+1)}
		req := must(http.NewRequestWithContext(ctx, http.MethodPost, address, body))
		req.Header.Set("Content-Type", media)
		req.Header.Set(header, encoding)
		req.Header.Set("User-Agent", map[bool]string{true: "slow-sender", false: "collector"}[slowAfter > 0])
		return statusOfCall(client, req)
	}
}

func readOf(c *cluster, path string, form ...string) func(context.Context) int {
	values := url.Values{}
	for i := 0; i < len(form); i += 2 {
		values.Add(form[i], form[i+1])
	}
	token := c.token("admin.token")
	return func(ctx context.Context) int {
		req := must(http.NewRequestWithContext(ctx, http.MethodGet, c.base+path+"?"+values.Encode(), nil))
		req.Header.Set("Authorization", "Bearer "+token)
		return statusOfCall(http.DefaultClient, req)
	}
}

// largestInputs returns the exports, and then the reads of what those have stored.
func largestInputs(c *cluster) []largeInput {
	const ok, query = http.StatusOK, "/prometheus/api/v1/query"

	var protobuf ptrace.ProtoMarshaler
	batch := must(protobuf.MarshalTraces(requestSpans(0, 8192, 1850, pcommon.TraceID{})))
	asJSON := must(new(ptrace.JSONMarshaler).MarshalTraces(requestSpans(0, 33_000, 1, pcommon.TraceID{})))
	oneTrace := must(protobuf.MarshalTraces(requestSpans(1e6, 90_000, 1, repeatedTrace)))
	points := must(new(pmetric.ProtoMarshaler).MarshalMetrics(manyPoints()))
	c.t.Logf("the exports have %d, %d, %d and %d bytes", len(batch), len(asJSON), len(oneTrace), len(points))
	joins := "crates"
	for range 7 {
		joins = fmt.Sprintf(`label_join(%s, "shelf", ""%s)`, joins, strings.Repeat(`, "shelf"`, 40))
	}
	trace := repeatedTrace.String()
	return []largeInput{
		{"spans over gRPC", ok, 5, false, exportOf(c, "traces", "grpc", batch, 0)},
		{"spans over HTTP", ok, 5, false, exportOf(c, "traces", "x-protobuf", batch, 0)},
		{"spans as JSON", ok, 1, false, exportOf(c, "traces", "json", asJSON, 0)},
		{"spans of one trace", ok, 1, false, exportOf(c, "traces", "grpc", oneTrace, 0)},
		{"points over gRPC", ok, 1, false, exportOf(c, "metrics", "grpc", points, 0)},
		{"points over HTTP", ok, 1, false, exportOf(c, "metrics", "x-protobuf", points, 0)},
		{"a slow sender over gRPC", ok, 16, false, exportOf(c, "traces", "grpc", batch, len(batch)-2000)},
		{"a slow sender over HTTP", ok, 16, false, exportOf(c, "traces", "x-protobuf", batch, len(batch)-2000)},

		{"the list of requests", ok, 1, false, readOf(c, "/v1/requests", "limit", "500")},
		{"the requests of the trace", ok, 1, false, readOf(c, "/v1/requests", "trace_id", trace)},
		{"the trace", ok, 2, false, readOf(c, "/jaeger/api/traces/"+trace)},
		{"the trace in version 3", ok, 1, false, readOf(c, "/jaeger/api/v3/traces/"+trace)},
		{"the most traces", ok, 2, false, readOf(c, "/jaeger/api/traces", "service", "warehouse", "limit", "1500")},
		{"the dependencies", ok, 1, false, readOf(c, "/jaeger/api/dependencies")},
		{"all series", ok, 1, false, readOf(c, "/prometheus/api/v1/series", "match[]", `{__name__=~".+"}`)},
		{"all values of a label", ok, 1, false, readOf(c, "/prometheus/api/v1/label/shelf/values")},
		{"the most samples", ok, 4, false, readOf(c, query, "query", "vector(time())[490000s:1s]")},
		{"samples of many series", ok, 2, false, readOf(c, query, "query", "last_over_time(crates[1h])[4m:1s] @ "+fmt.Sprint(time.Now().Unix()+240))},
		{"a series for each step", ok, 1, true, readOf(c, query, "query", `count_values("a", vector(time()))[490000s:1s]`)},
		{"joined labels", http.StatusBadRequest, 1, false, readOf(c, query, "query", joins)},
		{"the traffic", ok, 1, false, readOf(c, "/v1/traffic", "by", "node,endpoint,status", "last", "24h")},
	}
}

// startStorm repeats all inputs at once, each a second after its answer. end reports what they have got.
func startStorm(c *cluster, inputs []largeInput) (end func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var senders sync.WaitGroup
	var mu sync.Mutex
	statuses := make([]map[int]int, len(inputs))
	for i, in := range inputs {
		statuses[i] = map[int]int{}
		for range in.copies {
			senders.Go(func() {
				for status := in.send(ctx); ctx.Err() == nil; status = in.send(ctx) {
					mu.Lock()
					statuses[i][status]++
					mu.Unlock()
					_ = sleep.For(ctx, time.Second) // The next call notices the end.
				}
			})
		}
	}
	return func() {
		cancel()
		senders.Wait()
		for i, in := range inputs {
			c.t.Logf("%s: %v", in.name, statuses[i])
			for status := range statuses[i] {
				isRepeated := status == 0 || status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
				if status != in.want && !isRepeated {
					c.t.Errorf("%s: got status %d; want one that its sender repeats", in.name, status)
				}
			}
		}
	}
}
