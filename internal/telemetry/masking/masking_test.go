package masking

import (
	"bytes"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	secret     = "Hidden"
	stockScope = "io.krakend.krakend-otel"
	traceID    = "4bf92f3577b34da6a3ce929d0e0e4736"
)

const keyedRoute = "/v6/Hidden41c07be2d35a6c81e0d4b7/:token"

var testLimits = wire.Limits{Elements: 1 << 16, Attributes: 1 << 10, Events: 1 << 10, Depth: 10}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func put(m pcommon.Map, all map[string]any) {
	if err := m.FromRaw(all); err != nil {
		panic(err)
	}
}

func leakySpans(scopeName string) ptrace.Traces {
	td := ptrace.NewTraces()
	res := td.ResourceSpans().AppendEmpty()
	res.Resource().Attributes().PutStr("service.instance.id", traceID)
	scope := res.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(scopeName)
	scope.Spans().AppendEmpty().SetName("clean")
	s := scope.Spans().AppendEmpty()
	s.SetName("/tables?key=Hidden1")
	s.SetKind(ptrace.SpanKindClient)
	s.Status().SetMessage(`Get "http://a/?v=Hidden2": EOF`)
	put(s.Attributes(), map[string]any{
		"url.full": "http://u:Hidden3@a/?v=Hidden4", "http.response.status_code": 502,
		"http.request.header.cookie": []any{"Hidden5"}, "http.request.header.x-request-id": []any{traceID},
	})
	call := scope.Spans().AppendEmpty()
	call.SetName(keyedRoute)
	call.Status().SetMessage(`Get "http://a/v6/x/Hidden8": EOF`)
	put(call.Attributes(), map[string]any{
		"krakend.endpoint.route": "/rates/:token", "http.route": keyedRoute, "http.request.header.x-appkey": []any{"Hidden12345"},
		"url.full": "http://a" + strings.Replace(keyedRoute, ":token", "Hidden9", 1),
	})
	s.Events().AppendEmpty().SetName("first-byte-time")
	e := s.Events().AppendEmpty()
	e.SetName("retry with password=Hidden6")
	e.SetTimestamp(7)
	put(e.Attributes(), map[string]any{"exception.message": "Bearer Hidden7"})
	return td
}

// arrived returns spans as the stores and remote engines get them.
func arrived(body []byte) (ptrace.Traces, error) {
	var batch wire.Traces
	if err := batch.Read(body, testLimits); err != nil {
		return ptrace.Traces{}, err
	}
	for i := range batch.Resources {
		Spans(&batch.Resources[i], "")
	}
	return must(new(ptrace.ProtoUnmarshaler).UnmarshalTraces(must(batch.AppendRequest(nil)))), nil
}

func encodeSpans(td ptrace.Traces) []byte { return must(new(ptrace.ProtoMarshaler).MarshalTraces(td)) }

func TestArrivingAndStoredSpansAreMaskedAlike(t *testing.T) {
	stored := leakySpans(stockScope)
	masked := must(arrived(encodeSpans(stored)))
	StoredSpans(stored)
	var json ptrace.JSONMarshaler
	got, want := must(json.MarshalTraces(masked)), must(json.MarshalTraces(stored))
	if !bytes.Equal(got, want) {
		t.Errorf("on arrival:\n%s\nwhen read:\n%s", got, want)
	}
	if bytes.Contains(got, []byte(secret)) || bytes.Count(got, []byte(traceID)) != 2 {
		t.Errorf("got %s; want no secret, and both ids", got)
	}
}

func TestSpansOfNodesStayAsTheyAre(t *testing.T) {
	sent := encodeSpans(leakySpans(binnacle.ScopeGateway))
	if got := encodeSpans(must(arrived(sent))); !bytes.Equal(got, sent) {
		t.Errorf("got %q; want %q", got, sent)
	}
}

func FuzzSpans(f *testing.F) {
	f.Add(encodeSpans(leakySpans(stockScope)))
	f.Fuzz(func(t *testing.T, body []byte) {
		masked, err := arrived(body)
		if err != nil {
			return
		}
		if sent := must(new(ptrace.ProtoUnmarshaler).UnmarshalTraces(body)); masked.SpanCount() != sent.SpanCount() {
			t.Errorf("got %d of %d spans back", masked.SpanCount(), sent.SpanCount())
		}
	})
}

// leakyMetrics has a metric of each type, with a clean point and one for each route.
func leakyMetrics(routes ...string) []byte {
	md := pmetric.NewMetrics()
	all := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	all.AppendEmpty().SetName("without a type")
	gauges, sums := all.AppendEmpty().SetEmptyGauge(), all.AppendEmpty().SetEmptySum()
	histograms, exponentials := all.AppendEmpty().SetEmptyHistogram(), all.AppendEmpty().SetEmptyExponentialHistogram()
	summaries := all.AppendEmpty().SetEmptySummary()
	for i, route := range append([]string{"/clean"}, routes...) {
		sum := sums.DataPoints().AppendEmpty()
		sum.SetIntValue(int64(i))
		sum.Exemplars().AppendEmpty().FilteredAttributes().PutStr("url.full", "/a?token=Hidden")
		for _, attrs := range []pcommon.Map{
			gauges.DataPoints().AppendEmpty().Attributes(), sum.Attributes(), histograms.DataPoints().AppendEmpty().Attributes(),
			exponentials.DataPoints().AppendEmpty().Attributes(), summaries.DataPoints().AppendEmpty().Attributes(),
		} {
			attrs.PutStr("http.route", route)
			attrs.PutInt("http.response.status_code", 200)
			attrs.PutStr("clientname", route)
		}
	}
	return must(new(pmetric.ProtoMarshaler).MarshalMetrics(md))
}

func arrivedMetrics(s *Series, body []byte) (pmetric.Metrics, error) {
	var batch wire.Metrics
	if err := batch.Read(body, testLimits); err != nil {
		return pmetric.Metrics{}, err
	}
	s.Metrics(&batch)
	return must(new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(must(batch.AppendRequest(nil)))), nil
}

func TestRoutesThatBecomeOneStaySeriesOfTheirOwn(t *testing.T) {
	s := NewSeries([]byte("a key"))
	routes := []string{"/t?key=Hidden1", "/t?key=Hidden2"}
	for range 2 { // The second export finds its attributes in memory.
		md := must(arrivedMetrics(s, leakyMetrics(routes...)))
		if text := must(new(pmetric.JSONMarshaler).MarshalMetrics(md)); bytes.Contains(text, []byte(secret)) || md.DataPointCount() != 15 {
			t.Fatalf("got %s; want 15 points without a secret", text)
		}
		points := md.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(2).Sum().DataPoints()
		variants := map[any]bool{points.At(0).Attributes().AsRaw()[Variant]: true}
		for i, route := range routes {
			dp := points.At(i + 1)
			got := dp.Attributes().AsRaw()
			stored := s.Labels(labels.FromStrings("clientname", route, "http_route", route))
			if got["http.route"] != "/t?key=REDACTED" || got[Variant] != stored.Get(LabelVariant) || dp.IntValue() != int64(i+1) {
				t.Errorf("%s: got %v with the value %d, and the stored labels %v", route, got, dp.IntValue(), stored)
			}
			if again := s.Labels(stored); !labels.Equal(again, stored) {
				t.Errorf("%v becomes %v when it is masked again", stored, again)
			}
			variants[got[Variant]] = true
		}
		if len(variants) != 3 || !variants[nil] {
			t.Errorf("got the variants %v; want none for the clean route, and two different ones", variants)
		}
	}
}

func TestAVariantDependsOnTheKey(t *testing.T) {
	stored := labels.FromStrings("http_route", "/t?pin=1234")
	if one, other := NewSeries([]byte("one")).Labels(stored), NewSeries([]byte("other")).Labels(stored); labels.Equal(one, other) {
		t.Errorf("got %v under both keys, so a reader could try all values", one)
	}
}

func FuzzMetrics(f *testing.F) {
	f.Add(leakyMetrics("/t?key=Hidden"))
	f.Fuzz(func(t *testing.T, body []byte) {
		masked, err := arrivedMetrics(NewSeries(nil), body)
		if err != nil {
			return
		}
		if sent := must(new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)); masked.DataPointCount() != sent.DataPointCount() {
			t.Errorf("got %d of %d points back", masked.DataPointCount(), sent.DataPointCount())
		}
	})
}

func TestLogs(t *testing.T) {
	ld := plog.NewLogs()
	records := ld.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	line := records.AppendEmpty()
	line.Body().SetStr(`{"RequestPath": "/a?v=Hidden1", "TraceId": "` + traceID + `"}`)
	put(line.Attributes(), map[string]any{"RequestPath": "/a?sig=Hidden2", "request_Authorization": "Hidden3", "session.id": traceID})
	put(records.AppendEmpty().Body().SetEmptyMap(), map[string]any{"user": map[string]any{"password": "Hidden4", "id": traceID}})

	var batch wire.Logs
	must(batch.Decode(must(new(plog.ProtoMarshaler).MarshalLogs(ld)), testLimits))
	masked := must(Logs(&batch))
	got := masked.AppendRequest(nil)
	if bytes.Contains(got, []byte(secret)) || bytes.Count(got, []byte(traceID)) != 3 || masked.Records() != 2 {
		t.Errorf("got %q; want two records with three ids and no secret", got)
	}
}

func FuzzHintsAreFound(f *testing.F) {
	for _, seed := range []string{"", "J", "yJ", "JyJ", "k", "_k_", "header", "d heade", "dddheader", "a?b"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, h := range hints {
			if got, want := h.isIn(text), bytes.Contains(text, []byte(h.text)); got != want {
				t.Errorf("%q in %q: got %t; want %t", h.text, text, got, want)
			}
		}
	})
}

func TestStoredSpansOfNodesLoseTheirPathsAndHeaders(t *testing.T) {
	td := ptrace.NewTraces()
	scope := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty()
	scope.Scope().SetName(binnacle.ScopeGateway)
	for name, attrs := range map[string]map[string]any{
		"GET /reset/{token}": {"http.route": "/reset/{token}", "url.path": "/reset/Hidden", "http.request.header.x-appkey": []any{"Hidden12345"}},
		keyedRoute:           {"http.route": "/reset/{token}", "krakend.stage": "backend"},
		"GET " + keyedRoute:  {"http.route": "/reset/{token}", "url.template": keyedRoute, "url.full": "http://a" + keyedRoute},
	} {
		s := scope.Spans().AppendEmpty()
		s.SetName(name)
		put(s.Attributes(), attrs)
	}
	StoredSpans(td)
	if got := encodeSpans(td); bytes.Contains(got, []byte(secret)) || bytes.Count(got, []byte("/reset/{token}")) != 4 {
		t.Errorf("got %q; want no secret, and each endpoint", got)
	}
}

// Version 0.10 has stored a series after the first step.
func TestAStoredSeriesGoesOnWithoutTheKeyInItsPath(t *testing.T) {
	s := NewSeries([]byte("key"))
	seen := map[string]bool{}
	for _, route := range []string{keyedRoute, keyedRoute + "?a=1", keyedRoute + "?a=2", strings.Replace(keyedRoute, "41", "42", 1)} {
		md := pmetric.NewMetrics()
		gauge := md.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge()
		put(gauge.DataPoints().AppendEmpty().Attributes(), map[string]any{"http.route": route, "krakend.endpoint.route": "/rates"})
		batch := must(wire.FromPdata(md))
		s.Metrics(batch)
		point := batch.Resources[0].Metrics[0].Points[0]
		arriving := labels.NewBuilder(labels.EmptyLabels())
		for a := range point.Key.All() {
			arriving.Set(labelOf(a.Key), a.Value.View())
		}
		want := arriving.Labels().String()
		raw := labels.FromStrings("http_route", route, LabelEndpoint, "/rates")
		for _, stored := range []labels.Labels{raw, s.ByValues(raw), s.Labels(raw)} {
			if got := s.Labels(stored).String(); got != want {
				t.Errorf("%s: got %s; want %s", stored, got, want)
			}
		}
		if strings.Contains(want, secret) || seen[want] {
			t.Errorf("got %s; want a series of its own without the key", want)
		}
		seen[want] = true
	}
	if endpoint := labels.FromStrings("http_route", keyedRoute); !labels.Equal(s.Labels(endpoint), endpoint) {
		t.Errorf("got %s; want the route of an endpoint as it is", s.Labels(endpoint))
	}
}
