package forward

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

func TestOneBadSenderCostsTheOthersNothing(t *testing.T) {
	for _, bad := range []string{"malformed", "poison"} {
		synctest.Test(t, func(t *testing.T) {
			e, set := newEngine(), metrics.NewSet()
			f, stop := start(t, Options{URL: "http://engine/otlp", Dir: t.TempDir(), Metrics: set}, e.wire)
			defer stop()
			for _, forward := range []func(*testing.T, *Forwarder, ...string){forwardPoints, forwardSpans} {
				forward(t, f, "a", "b", bad, "c", "d")
				time.Sleep(10 * time.Minute)
			}
			got := slices.DeleteFunc(e.got(), func(name string) bool { return name == probeName })
			if strings.Join(got, "") != "abcdabcd" {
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
					time.Sleep(10 * time.Minute)
				}
				if w, traces := f.Status(); traces != nil || !w.BehindSince.Equal(began) || w.Refusing != refusing || w.Items != int64(len(want)) {
					t.Errorf("status %d: got %+v; want %d items since %v", status, w, len(want), began)
				}
				stop()
			}
			e.set(metricsPath, 0, "")
			f, stop := start(t, o, e.wire)
			defer stop()
			time.Sleep(time.Second)
			if w, _ := f.Status(); !slices.Equal(e.got(), want) || !w.BehindSince.IsZero() || w.Refusing {
				t.Errorf("after status %d: got %v, %+v", status, e.got(), w)
			}
		})
	}
}

func TestLoginPageIsNoDelivery(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/login" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	}))
	defer srv.Close()
	if a := (remote{Target{URL: srv.URL}, newClient()}).post(t.Context(), metricsSignal, probe(metricsSignal)); a.verdict != denied {
		t.Errorf("got %+v; want the request kept", a)
	}
}
