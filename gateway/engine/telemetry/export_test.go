package telemetry

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// offeringRelay answers as it is told, and describes the last export of server durations.
type offeringRelay struct {
	offer  string
	status int
	got    string
}

func (o *offeringRelay) RoundTrip(r *http.Request) (*http.Response, error) {
	var m wire.Metrics
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = m.Read(body, wire.Limits{Elements: 1 << 20, Attributes: 100, Depth: 10})
	}
	for _, rm := range m.Resources {
		for _, metric := range rm.Metrics {
			if metric.Name == binnacle.MetricServerDuration {
				mark, marked := sparse.Of(&rm, metric.Name)
				o.got = fmt.Sprint(len(metric.Points), marked, marked && mark.Sparse(), r.Header.Get("Content-Type") == sparse.MediaType)
			}
		}
	}
	w := httptest.NewRecorder()
	w.Header().Set(sparse.HeaderOffer, o.offer)
	w.WriteHeader(o.status)
	return w.Result(), err
}

func TestExportsAreSparseWhileThatIsOffered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := new(offeringRelay)
		tel, err := New(Options{Endpoint: "http://agent.test", Transport: relay, Interval: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		for route := range 20 {
			tel.server.of(attribute.NewSet(attribute.Int("route", route))).record(1, trace.SpanContext{})
		}
		const plain, full, thin = "20 false false false", "20 true false false", "1 true true true"
		for i, step := range []struct {
			want, offer string
			status      int
		}{
			{plain, "", 200}, {plain, "a", 200}, {full, "a", 200}, {thin, "a", 200},
			{thin, "b", 200}, {full, "b", 200}, // another manager
			{thin, "b", 400}, {full, "b", 200}, // a lost export
			{thin, "", 200}, {plain, "c", 200}, {full, "c", 200},
		} {
			time.Sleep(time.Second)
			relay.offer, relay.status = step.offer, step.status
			if err := tel.Flush(t.Context()); relay.got != step.want || (err == nil) != (step.status == 200) {
				t.Errorf("export %d: points, marked, sparse and its media type are %q, error %v; want %q", i, relay.got, err, step.want)
			}
		}
		time.Sleep(time.Second)
		if err := tel.Shutdown(t.Context()); err != nil || relay.got != full {
			t.Errorf("the last export is %q, error %v; want %q", relay.got, err, full)
		}
	})
}

// timingRelay notes when it gets each export of metrics.
type timingRelay struct{ times []time.Time }

func (r *timingRelay) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path == "/v1/metrics" {
		r.times = append(r.times, time.Now())
	}
	return httptest.NewRecorder().Result(), nil
}

func TestTwoFlushesHaveDifferentMilliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		relay := new(timingRelay)
		tel, err := New(Options{Endpoint: "http://agent.test", Transport: relay, Interval: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		defer tel.Shutdown(t.Context())
		for range 2 {
			if err := tel.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if len(relay.times) != 2 || relay.times[0].UnixMilli() == relay.times[1].UnixMilli() {
			t.Errorf("got exports at %v; want two different milliseconds", relay.times)
		}
	})
}
