package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// The behavior of the four backends.
const (
	billingFailShare = 0.03             // of requests answered with 500 during "flaky"
	stockPeriod      = time.Minute      // stock has one outage per period during "flap"
	stockAway        = 10 * time.Second // for so long
	searchMedian     = 60 * time.Millisecond
	searchTailAlpha  = 1.6 // Pareto shape: small means a long tail
	searchMost       = 1500 * time.Millisecond
	slowBy           = 800 * time.Millisecond // what the incident "slow" adds
)

// Backends serves the four backends on the port of addr and the three after it
// until ctx ends.
func Backends(ctx context.Context, addr string, out io.Writer) error {
	host, portText, err := net.SplitHostPort(addr)
	port, perr := strconv.Atoi(portText)
	if err != nil || perr != nil || port < 1 || port > 65532 {
		return fmt.Errorf("--addr %q: want HOST:PORT or :PORT, with three more ports after it", addr)
	}
	at := func(i int) string { return net.JoinHostPort(host, strconv.Itoa(port+i)) }
	stop, err := startBackends(at, new(scene), nil)
	if err != nil {
		return err
	}
	defer stop()
	for i, name := range backendNames {
		fmt.Fprintf(out, "backend     %-8s http://%s\n", name, at(i))
	}
	<-ctx.Done()
	return nil
}

// startBackends starts the four backends and the service behind them, and returns a function that
// stops them. They send their traces to one of the receivers.
func startBackends(at func(i int) string, s *scene, receivers []string) (stop func(), err error) {
	spans, err := startTracing(context.Background(), receivers)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	stop = func() { cancel(); wg.Wait(); _ = spans.Shutdown(ctx) } // the managers are gone by then
	inner := &backend{addr: "127.0.0.1:0", handler: versionsOfPayments(s, spans)}
	if err := inner.open(); err != nil {
		stop()
		return nil, fmt.Errorf("service payments: %w", err)
	}
	wg.Go(func() { <-ctx.Done(); inner.close() })
	began := time.Now()
	stockIsAway := func() bool { return s.is(flap) && time.Since(began)%stockPeriod >= stockPeriod-stockAway }
	billing := http.NewServeMux()
	billing.HandleFunc(keysPath, serveKeys)
	billing.Handle("/", s.during(garbage, maintenancePage, s.during(flaky, failing(billingFailShare, answerAfter(fast)), answerAfter(fast))))
	search := http.NewServeMux()
	search.Handle(mistypedSearch, http.NotFoundHandler())
	search.Handle("/", s.during(hang, neverAnswer, answerAfter(longTail)))
	backends := map[string]*backend{
		"orders": {
			handler: afterPayments(inner.addr, s.during(slow, answerAfter(func() time.Duration { return slowBy + fast() }), answerAfter(fast))),
			down:    func() bool { return s.is(outage) },
		},
		"search":  {handler: search},
		"billing": {handler: billing},
		"stock":   {handler: answerAfter(fast), down: stockIsAway},
	}
	for i, name := range backendNames {
		b := backends[name]
		b.addr, b.handler = at(i), traced(name, "1.0.0", spans, b.handler)
		if err := b.open(); err != nil {
			stop()
			return nil, fmt.Errorf("backend %s: %w", name, err)
		}
		wg.Go(func() {
			if b.down != nil {
				b.runOutages(ctx)
			}
			<-ctx.Done()
			b.close()
		})
	}
	return stop, nil
}

// backend is one HTTP server that can leave its port and come back.
type backend struct {
	addr    string
	handler http.Handler
	down    func() bool // reports whether it should be down now; nil if it never is
	srv     *http.Server
}

func (b *backend) open() error {
	ln, err := net.Listen("tcp", b.addr)
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: b.handler, ReadHeaderTimeout: 5 * time.Second}
	b.srv, b.addr = srv, ln.Addr().String()
	go func() { _ = srv.Serve(ln) }() // ends with close
	return nil
}

// close drops all connections at once, as a crashed backend would.
func (b *backend) close() { _ = b.srv.Close() }

// runOutages closes and opens the backend as b.down says, until ctx ends.
func (b *backend) runOutages(ctx context.Context) {
	up := true
	for tick := time.Tick(incidentPoll); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		switch down := b.down(); {
		case down && up:
			b.close()
			up = false
		case !down && !up:
			up = b.open() == nil // if somebody took the port, the next tick tries again
		}
	}
}

// during serves with broken while the incident lasts, and otherwise with usual.
func (s *scene) during(incident string, broken, usual http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.is(incident) {
			broken(w, r)
		} else {
			usual(w, r)
		}
	}
}

func neverAnswer(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func maintenancePage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html")
	_, _ = io.WriteString(w, "<html><body>Down for maintenance</body></html>")
}

func fast() time.Duration {
	return time.Duration(2+rand.ExpFloat64()*6) * time.Millisecond
}

// longTail draws from a Pareto distribution with the given median.
func longTail() time.Duration {
	xm := float64(searchMedian) / math.Pow(2, 1/searchTailAlpha)
	d := xm / math.Pow(1-rand.Float64(), 1/searchTailAlpha)
	return time.Duration(min(d, float64(searchMost)))
}

// answerAfter answers with a small JSON document after a delay.
func answerAfter(delay func() time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		d := delay()
		if sleep.For(r.Context(), d) != nil {
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{
			"path": r.URL.Path, "took_ms": d.Milliseconds(), "items": []string{"anchor", "compass", "sextant"},
		})
	}
}

// failing answers share of the requests with 500.
func failing(share float64, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if rand.Float64() < share {
			http.Error(w, "the ledger is locked", http.StatusInternalServerError)
			return
		}
		next(w, r)
	}
}
