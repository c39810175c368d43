package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

// engineDelay is the time that a round trip to a distant engine adds to each request.
const engineDelay = 100 * time.Millisecond

// A backlogKind is a way to fill a manager's queue, and an engine to send it to.
type backlogKind struct {
	name   string
	signal string
	// readsBack makes the manager send its own series, instead of a copy of the exports.
	readsBack bool
	// toPrometheus chooses a real Prometheus, instead of an engine that takes no CPU time.
	toPrometheus bool
}

// distant measures how fast a manager sends a backlog to a distant engine.
func distant(ctx context.Context, o options) error {
	recorded, err := record(ctx, o)
	if err != nil {
		return err
	}
	recorded.removeReservedAttributes()
	ours := contender{name: "binnacle"}
	t := newTable("backlog", "manager", "items", "items/s", "ratio", "refused", "out of order")
	for _, kind := range []backlogKind{
		{name: "series to Prometheus", signal: "metrics", readsBack: true, toPrometheus: true},
		{name: "copies to Prometheus", signal: "metrics", toPrometheus: true},
		{name: "series, discarded", signal: "metrics", readsBack: true},
		{name: "spans, discarded", signal: "traces"},
	} {
		if !o.only.MatchString(kind.name) {
			continue
		}
		var baseline float64
		for i, build := range append(besides(o, ours), ours) {
			r, err := kind.measure(ctx, o, build.bin, recorded)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", kind.name, build.name, err)
			}
			if i == 0 {
				baseline = r.rate
			}
			t.row(kind.name, build.name, fmt.Sprintf("%.0f", r.sent), fmt.Sprintf("%.0f", r.rate), fmt.Sprintf("%.1f", r.rate/baseline), fmt.Sprint(r.refused), r.outOfOrder)
		}
	}
	fmt.Printf("A backlog of %d nodes, with %v to the engine\n\n", o.nodes, engineDelay)
	t.print()
	return nil
}

type backlogResult struct {
	sent, rate, refused float64
	outOfOrder          string // as Prometheus counts them
}

// measure fills the queue of the manager in bin while the engine does not respond, and then times its sending.
func (k backlogKind) measure(ctx context.Context, o options, bin string, recorded *recording) (r backlogResult, err error) {
	dir, err := os.MkdirTemp(o.dir, "")
	if err != nil {
		return r, err
	}
	var engine http.Handler = http.HandlerFunc(storeNothing)
	var store *server
	if k.toPrometheus {
		if store, err = start(ctx, promNative, o.bin, dir); err != nil {
			return r, err
		}
		defer store.stop()
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(store.api, "http://")})
		proxy.Transport = store.client.Transport
		engine = proxy
	}
	link, connect := distantLink(engine)
	defer link.Close()
	defer connect()

	flags := []string{"--otlp-anonymous", "--" + k.signal + "-write", link.URL + "/api/v1/otlp"}
	if k.readsBack {
		flags = append(flags, "--metrics-read", link.URL)
	}
	c := defaultManager("manager", flags...)
	c.bin = bin
	m, err := start(ctx, c, o.bin, dir)
	if err != nil {
		return r, err
	}
	defer m.stop()
	if err := k.fill(o, m, recorded); err != nil {
		return r, err
	}

	began := time.Now()
	connect()
	if r.sent, err = m.awaitEmptyQueue(ctx, k.signal); err != nil {
		return r, err
	}
	r.rate = r.sent / time.Since(began).Seconds()
	own, err := usageOf([]*server{m})
	if err != nil {
		return r, err
	}
	r.refused = own[0][forwardedItems(k.signal, "refused")]
	if store != nil {
		r.outOfOrder, err = outOfOrderSamples(store)
	}
	return r, err
}

// distantLink delays each request to an engine. It holds back writes until connect is called.
func distantLink(engine http.Handler) (link *httptest.Server, connect func()) {
	connected := make(chan struct{})
	link = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/otlp/") {
			<-connected
		}
		time.Sleep(engineDelay)
		engine.ServeHTTP(w, r)
	}))
	return link, sync.OnceFunc(func() { close(connected) })
}

// fill sends exports as fast as the manager takes them, so that nearly all requests in its queue are full.
func (k backlogKind) fill(o options, m *server, recorded *recording) error {
	// An export of spans has about the size of this many exports of metrics.
	const spansFactor = 4

	metrics := o.senders(exponentialHistograms)
	next := func(node int) ([]byte, error) { return metrics.exportNode(node, time.Now()) }
	send := m.sendOne
	exports := o.rounds * o.nodes
	if k.signal == "traces" {
		next = newReplay(recorded, o.nodes).nextSpans
		send = m.sendSpans
		exports /= spansFactor
	}
	for i := range exports {
		body, err := next(i % o.nodes)
		if err != nil {
			return err
		}
		if err := send(i%o.nodes, body); err != nil {
			return err
		}
	}
	return nil
}

func outOfOrderSamples(prometheus *server) (string, error) {
	own, err := usageOf([]*server{prometheus})
	if err != nil {
		return "", err
	}
	var total float64
	for name, n := range own[0] {
		if strings.HasPrefix(name, "prometheus_tsdb_head_out_of_order_samples_appended_total") {
			total += n
		}
	}
	return fmt.Sprint(total), nil
}
