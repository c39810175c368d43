package forward

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const roundTrip = 100 * time.Millisecond

// distantEngine responds after a delay, and checks that each series counts up from 1 without a gap.
type distantEngine struct {
	t *testing.T

	mu sync.Mutex // guards the rest
	// respond returns the delay and the status of the next response.
	respond        func() (time.Duration, int)
	newest         map[string]int64 // by series
	repeated       int
	inFlight, peak int
	requests       int
	// latest is the greatest timestamp so far, and greatestLag how much older a later point has been.
	latest      time.Time
	greatestLag time.Duration
}

func newDistantEngine(t *testing.T) *distantEngine {
	return &distantEngine{t: t, newest: map[string]int64{}, respond: func() (time.Duration, int) { return roundTrip, http.StatusOK }}
}

func (e *distantEngine) wire(f *Forwarder) {
	f.lanes[metricsSignal].remote.client.Transport = e
	f.lanes[tracesSignal].remote.client.Transport = e
}

func (e *distantEngine) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	delay, status := e.respond()
	e.requests++
	e.inFlight++
	e.peak = max(e.peak, e.inFlight)
	e.mu.Unlock()

	time.Sleep(delay) // The time is virtual.

	e.mu.Lock()
	defer e.mu.Unlock()
	e.inFlight--
	if status == http.StatusOK && req.URL.Path == metricsPath {
		e.storeLocked(unpack(body))
	}
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

func (e *distantEngine) storeLocked(body []byte) {
	md, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)
	if err != nil || md.DataPointCount() > maxBatchItems {
		e.t.Errorf("got a request that is malformed or too large: %v", err)
		return
	}
	for _, rm := range md.ResourceMetrics().All() {
		for _, p := range rm.ScopeMetrics().At(0).Metrics().At(0).Gauge().DataPoints().All() {
			series, _ := p.Attributes().Get("series")
			switch newest := e.newest[series.Str()]; {
			case p.IntValue() <= newest:
				e.repeated++
			case p.IntValue() > newest+1:
				e.t.Errorf("series %s: got point %d after %d", series.Str(), p.IntValue(), newest)
				return
			default:
				e.newest[series.Str()]++
			}
			at := p.Timestamp().AsTime()
			e.greatestLag = max(e.greatestLag, e.latest.Sub(at))
			if at.After(e.latest) {
				e.latest = at
			}
		}
	}
}

// A backlog describes the exports that wait in a queue.
type backlog struct {
	senders, series, rounds int
	hasResources            bool
	interval                time.Duration
}

func (b backlog) points() int { return b.senders * b.series * b.rounds }

// queue returns the options of a forwarder whose queue has the backlog.
func (b backlog) queue(t *testing.T) Options {
	o := Options{URL: "http://engine/otlp", Dir: t.TempDir(), Metrics: metrics.NewSet()}
	f, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for round := range b.rounds {
		for sender := range b.senders {
			md := pmetric.NewMetrics()
			rm := md.ResourceMetrics().AppendEmpty()
			if b.hasResources {
				rm.Resource().Attributes().PutStr("service.instance.id", fmt.Sprint(sender))
				rm.Resource().Attributes().PutInt("changes", int64(round))
			}
			gauge := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge()
			for series := range b.series {
				p := gauge.DataPoints().AppendEmpty()
				p.Attributes().PutStr("series", fmt.Sprint(sender, "/", series))
				p.SetTimestamp(pcommon.NewTimestampFromTime(time.Now()))
				p.SetIntValue(int64(round + 1))
			}
			f.QueueMetrics(b.series, marshal(t, md))
		}
		if b.interval > 0 {
			f.lanes[metricsSignal].flush()
			testkit.Step(b.interval)
		}
	}
	return o
}

func marshal(t testing.TB, md pmetric.Metrics) []byte {
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(md)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

// drain runs a forwarder until its queues are empty, and returns how long that took.
func (e *distantEngine) drain(o Options) time.Duration {
	f, stop := start(e.t, o, e.wire)
	defer stop()
	began := time.Now()
	for time.Since(began) < time.Hour {
		testkit.Step(roundTrip)
		if m, t := f.Status(); m.Items+t.Items == 0 {
			break
		}
	}
	return time.Since(began)
}

func (e *distantEngine) expect(b backlog, maxRepeated int) {
	e.t.Helper()
	stored := 0
	for _, n := range e.newest {
		stored += int(n)
	}
	if stored != b.points() || e.repeated > maxRepeated || e.peak > maxInFlight {
		e.t.Errorf("%+v: got %d points, %d repeated ones and %d requests at once; want %d, and at most %d and %d",
			b, stored, e.repeated, e.peak, b.points(), maxRepeated, maxInFlight)
	}
}

func TestBacklogIsSentInParallel(t *testing.T) {
	for _, b := range []backlog{
		{senders: 50, series: 500, rounds: 16, hasResources: true},
		{senders: 1, series: 2000, rounds: 200},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := newDistantEngine(t)
			o := b.queue(t)
			oneAtATime := time.Duration(b.points()/maxBatchItems) * roundTrip
			if took := e.drain(o); took > oneAtATime/4 {
				t.Errorf("%+v: took %v; want a quarter of %v", b, took, oneAtATime)
			}
			e.expect(b, 0)
			if sent := items(o.Metrics, metricsSignal, "sent"); sent != uint64(b.points()) {
				t.Errorf("%+v: counted %d points as sent", b, sent)
			}
		})
	}
}

func TestSpansAreSentInParallelOnceTheyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 30
		e := newDistantEngine(t)
		set := metrics.NewSet()
		f, stop := start(t, Options{URL: "http://engine/otlp", Dir: t.TempDir(), Metrics: set}, e.wire)
		full := spans("a", maxBatchItems)
		for range requests {
			if _, err := f.WriteTraces(t.Context(), binnacle.Origin{}, full); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Step(time.Minute)
		stop()
		if sent := items(set, tracesSignal, "sent"); sent != requests*maxBatchItems || e.requests != requests || e.peak != maxInFlight {
			t.Errorf("sent %d spans in %d requests, %d at once; want %d requests, %d at once", sent, e.requests, e.peak, requests, maxInFlight)
		}
	})
}

func TestOrderSurvivesFailuresAndACrash(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			b := backlog{senders: 20, series: 1000, rounds: 10, hasResources: seed%2 == 0}
			e := newDistantEngine(t)
			statuses := append(slices.Repeat([]int{200}, 12), 429, 500, 503)
			crash := make(chan map[string]int64, 1)
			o := b.queue(t)
			image := t.TempDir()
			crashAt := 5 + rng.IntN(15)
			e.respond = func() (time.Duration, int) {
				if e.requests == crashAt {
					if err := os.CopyFS(image, os.DirFS(o.Dir)); err != nil {
						t.Error(err)
					}
					crash <- maps.Clone(e.newest)
				}
				return time.Duration(rng.Int64N(int64(3 * roundTrip))), statuses[rng.IntN(len(statuses))]
			}
			e.drain(o)
			e.expect(b, 0)

			e.newest = testkit.Receive(t, crash)
			o.Dir = image
			e.drain(o)
			e.expect(b, windowRequests*maxBatchItems)
		})
	}
}

func TestStopRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backlog{senders: 20, series: 1000, rounds: 10}
		e := newDistantEngine(t)
		o := b.queue(t)
		_, stop := start(t, o, e.wire)
		testkit.Step(3 * roundTrip / 2)
		stop()
		e.drain(o)
		e.expect(b, 0)
	})
}

func TestNoSeriesGetsFarAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := backlog{senders: 2, series: 1, rounds: 30, hasResources: true, interval: time.Minute}
		e := newDistantEngine(t)
		e.drain(b.queue(t))
		e.expect(b, 0)
		if e.greatestLag > maxWindowSpan || e.requests > b.rounds/4 {
			t.Errorf("got %d requests, and a point %v behind the newest; want small records joined, within %v", e.requests, e.greatestLag, maxWindowSpan)
		}
	})
}

func TestFailingEngineGetsOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newDistantEngine(t)
		e.respond = func() (time.Duration, int) { return roundTrip, http.StatusTooManyRequests }
		_, stop := start(t, backlog{senders: 20, series: 1000, rounds: 2}.queue(t), e.wire)
		testkit.Step(time.Minute)
		stop()
		if e.peak != 1 {
			t.Errorf("got %d requests at once; want 1", e.peak)
		}
	})
}
