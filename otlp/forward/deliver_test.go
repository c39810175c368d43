package forward

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestOneBadSenderCostsTheOthersNothing(t *testing.T) {
	for _, bad := range []string{"malformed", "poison"} {
		synctest.Test(t, func(t *testing.T) {
			e, set := newEngine(), metrics.NewSet()
			f, stop := start(t, Options{URL: "http://engine/otlp", Signals: "metrics,traces,logs", Dir: t.TempDir(), Metrics: set}, e.wire)
			defer stop()
			for _, forward := range []func(*testing.T, *Forwarder, ...string){forwardPoints, forwardSpans, forwardLogs} {
				forward(t, f, "a", "b", bad, "c", "d")
				testkit.Step(10 * time.Minute)
			}
			got := slices.DeleteFunc(e.got(), func(name string) bool { return name == probeName })
			if strings.Join(got, "") != "abcdabcdabcd" {
				t.Errorf("%s: got %v; want all others, once and in order", bad, got)
			}
			for s := range numSignals {
				if sent, refused := items(set, s, "sent"), items(set, s, "refused"); sent != 4 || refused != 1 {
					t.Errorf("%s %s: sent %d, refused %d; want 4, 1", bad, s, sent, refused)
				}
			}
			if w, _ := f.Status(); w.Refusing || w.LostAt.IsZero() {
				t.Errorf("%s: got %+v; want a loss, and no refusing engine", bad, w)
			}
		})
	}
}

func TestOutageOfHours(t *testing.T) {
	for status, refusing := range map[int]bool{http.StatusUnauthorized: true, http.StatusBadGateway: false} {
		synctest.Test(t, func(t *testing.T) {
			e, began := newEngine(), time.Now()
			e.set(metricsPath, status, "")
			o := Options{MetricsTo: Target{URL: "http://engine/otlp"}, Dir: t.TempDir()}
			var want []string
			for range 3 {
				f, stop := start(t, o, e.wire)
				for range 6 {
					want = append(want, fmt.Sprint("m", len(want)))
					forwardPoints(t, f, want[len(want)-1])
					testkit.Step(10 * time.Minute)
				}
				if w, traces := f.Status(); traces != nil || !w.BehindSince.Equal(began) || w.Refusing != refusing || w.Items != int64(len(want)) {
					t.Errorf("status %d: got %+v; want %d items since %v", status, w, len(want), began)
				}
				stop()
			}
			e.set(metricsPath, 0, "")
			f, stop := start(t, o, e.wire)
			defer stop()
			testkit.Step(time.Second)
			if w, _ := f.Status(); !slices.Equal(e.got(), want) || !w.BehindSince.IsZero() || w.Refusing {
				t.Errorf("after status %d: got %v, %+v", status, e.got(), w)
			}
		})
	}
}

// front is a proxy before an engine. It answers with a status, or with 0 passes the request on.
type front struct {
	engine *engine
	answer func(joined bool) (status int, err error)
}

func (p front) RoundTrip(req *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(req.Body)
	req.Body = io.NopCloser(bytes.NewReader(body))
	status, err := p.answer(halve(metricsSignal, record{body: body}) != nil)
	if err != nil {
		return nil, err
	} else if status != 0 {
		return &http.Response{StatusCode: status, Body: http.NoBody}, nil
	}
	return p.engine.RoundTrip(req)
}

func (p front) wire(f *Forwarder) { f.lanes[metricsSignal].remote.client.Transport = p }

func TestSplittingLosesNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		joined int // the answer to every joined request
		err    error
		others []int // the first answers to the others
	}{
		"429":              {joined: 429, others: slices.Repeat([]int{429}, 20)},
		"504":              {joined: 504},
		"time-out":         {err: context.DeadlineExceeded},
		"400, chance 500s": {joined: 400, others: []int{500, 0, 500}},
		"413, chance 500s": {joined: 413, others: []int{500, 0, 500}},
		"500, chance 500s": {joined: 500, others: []int{0, 500, 0, 500}},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := front{newEngine(), func(joined bool) (status int, err error) {
				if joined {
					return tt.joined, tt.err
				}
				if len(tt.others) > 0 {
					status, tt.others = tt.others[0], tt.others[1:]
				}
				return status, nil
			}}
			f, stop := start(t, Options{URL: "http://engine/otlp", Dir: t.TempDir()}, p.wire)
			defer stop()
			forwardPoints(t, f, "a", "b", "c")
			testkit.Step(20 * time.Minute)
			if got := strings.ReplaceAll(strings.Join(p.engine.got(), ""), probeName, ""); got != "abc" {
				t.Errorf("%s: got %q; want abc", name, got)
			}
		})
	}
}

func TestDroppedRequestIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine()
		e.set(metricsPath, http.StatusServiceUnavailable, "")
		f, stop := start(t, Options{URL: "http://engine/otlp", Dir: t.TempDir(), MaxBytes: 4096}, e.wire)
		defer stop()
		for i := range 60 {
			forwardPoints(t, f, fmt.Sprint("m", i))
			testkit.Step(time.Second)
		}
		e.set(metricsPath, 0, "")
		testkit.Step(time.Minute)
		if got := e.got(); slices.Contains(got, "m0") || !slices.Contains(got, "m59") {
			t.Errorf("got %v; want only the newest", got)
		}
	})
}

// redirector sends requests on to an address, and keeps the headers that arrive there.
type redirector struct {
	to  string
	got http.Header
}

func (r *redirector) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if req.URL.String() == r.to {
		r.got = req.Header
	} else {
		http.Redirect(w, req, r.to, http.StatusTemporaryRedirect)
	}
	return w.Result(), nil
}

func TestCredentialsStayWithTheEngine(t *testing.T) {
	for _, tt := range []struct{ from, to, want string }{
		{"https://engine", "https://engine:443/new", "secret"},
		{"http://engine", "https://engine/new", "secret"},
		{"https://engine", "http://engine/new", ""},
		{"https://engine", "https://engine:8443/new", ""},
		{"https://engine", "https://other/new", ""},
	} {
		r := &redirector{to: tt.to}
		m := remote{Target{URL: tt.from, Headers: "Api-Key: secret\nAuthorization: secret"}, newClient()}
		m.client.Transport = r
		a := m.post(t.Context(), metricsSignal, probe(metricsSignal))
		if a.verdict != accepted || r.got.Get("Api-Key") != tt.want || r.got.Get("Authorization") != tt.want || r.got.Get("Content-Encoding") != "gzip" {
			t.Errorf("%+v: got %+v with %v", tt, a, r.got)
		}
	}
}

func TestLoginPageIsNoDelivery(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/redirects/v1/metrics":
			http.Redirect(w, r, "/login", http.StatusFound)
		case "/refuses/v1/metrics":
			_, _ = io.WriteString(w, `{"status":"error","error":"no tenant"}`)
		default:
			_, _ = io.WriteString(w, "<!doctype html><title>Sign in</title>")
		}
	}))
	defer srv.Close()
	for _, path := range []string{"/redirects", "/refuses", "/shows-its-page"} {
		if a := (remote{Target{URL: srv.URL + path}, newClient()}).post(t.Context(), metricsSignal, probe(metricsSignal)); a.verdict != denied {
			t.Errorf("%s: got %+v; want the request kept", path, a)
		}
	}
}

// badRequest is an engine that responds to everything with status 400 and this text.
type badRequest string

func (text badRequest) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(string(text)))}, nil
}

func TestWhatCortexSkipsIsNoLoss(t *testing.T) {
	const cortex = "rpc error: code = Code(400) desc = user=eu: "
	for text, isLoss := range map[badRequest]bool{
		cortex + "err: out of order exemplar. timestamp=2027-01-01T11:56:47.041Z": false,
		cortex + "err: duplicate sample for timestamp. series={}":                 false,
		cortex + "err: too old sample. timestamp=2027-01-01T01:00:00Z":            true,
		"duplicate sample for timestamp":                                          true,
	} {
		synctest.Test(t, func(t *testing.T) {
			f, stop := start(t, Options{MetricsTo: Target{URL: "http://engine/otlp"}, Dir: t.TempDir()}, func(f *Forwarder) {
				f.lanes[metricsSignal].remote.client.Transport = text
			})
			defer stop()
			forwardPoints(t, f, "a", "b")
			testkit.Step(time.Minute)
			if w, _ := f.Status(); w.Items > 0 || w.LostAt.IsZero() == isLoss {
				t.Errorf("%s: got %+v; want an empty queue, and a loss: %v", text, w, isLoss)
			}
		})
	}
}
