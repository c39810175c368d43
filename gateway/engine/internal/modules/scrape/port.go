package scrape

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

const (
	defaultPort = 9090
	// These keep scrapers from taking the descriptors and the memory that traffic needs.
	maxConnections, maxScrapes = 64, 4
)

// port is an item of exporters.prometheus. KrakenD's schema says listen_ip, and its code reads host.
type port struct {
	Port     int    `json:"port"`
	ListenIP string `json:"listen_ip"`
	Host     string `json:"host"`
	Process  bool   `json:"process_metrics"`
	Go       bool   `json:"go_metrics"`
	Disabled bool   `json:"disable_metrics"`
}

// claim serves the port from the first request of the generation on.
func (p port) claim(env *module.Env, all *meters) {
	type starter func()
	logger := env.Log
	start, release, ok := module.Claim(env, func() (starter, func()) {
		ctx, cancel := context.WithCancel(context.Background())
		return sync.OnceFunc(func() { go p.serve(ctx, logger, all) }), cancel
	}, p)
	if ok {
		env.OnServe(start)
		context.AfterFunc(env.Active(), release) // a successor must not wait for the last stream to end
	}
}

// serve answers scrapes until ctx ends. It waits for a port that is taken.
func (p port) serve(ctx context.Context, logger *slog.Logger, all *meters) {
	registry := prometheus.NewRegistry()
	if !p.Disabled {
		registry.MustRegister(all)
	}
	if p.Process {
		registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	if p.Go {
		registry.MustRegister(collectors.NewGoCollector())
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes, ErrorHandling: promhttp.ContinueOnError}))
	server := &http.Server{Handler: mux, ReadTimeout: 5 * time.Second, WriteTimeout: time.Minute}
	context.AfterFunc(ctx, func() { server.Close() })
	addr := net.JoinHostPort(cmp.Or(p.ListenIP, p.Host), strconv.Itoa(p.Port))
	for failures := 0; ctx.Err() == nil; failures++ {
		ln, err := net.Listen("tcp", addr)
		if err == nil {
			logger.Info("serving metrics for Prometheus", "port", p.Port)
			err = server.Serve(netutil.LimitListener(ln, maxConnections))
		}
		if ctx.Err() == nil && failures%600 == 0 { // about every ten minutes
			logger.Warn("the port of the Prometheus exporter cannot be opened yet; traffic is not affected", "port", p.Port, "err", err)
		}
		select {
		case <-time.After(retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}.Delay(failures)):
		case <-ctx.Done():
		}
	}
}
