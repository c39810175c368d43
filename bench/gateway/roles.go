package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/bench/internal/sample"
	"github.com/binnacle-project/binnacle/gateway/engine"
)

const (
	roleBackend = "backend"
	roleLura    = "Lura"
	roleFast    = "fast path"
	rolePlain   = "plain path"
	roleBare    = "bare net/http"
)

// contenders are the columns of the tables. The first is the baseline.
var contenders = []string{roleLura, roleFast, rolePlain, roleBare}

// The first so many contenders are Lura and ours as it runs by default, and all
// that read the configuration.
const pair, gateways = 2, 3

// backendDelay is how long the backend takes for /delayed, so that requests overlap.
const backendDelay = 50 * time.Millisecond

// configuration is the file of all gateways.
func configuration(plainAddr, tlsAddr string, fastPath bool) []byte {
	allow, _ := json.Marshal(sample.Allow) // cannot fail for strings
	return fmt.Appendf(nil, `{"version": 3, "timeout": "60s", "host": ["http://%s"], "expect_continue_timeout": "1s",
	"client_tls": {"allow_insecure_connections": true},
	"extra_config": {%q: {"disable_access_log": true, "@fast_path": %t}},
	"endpoints": [
		{"endpoint": "/noop/{id}", "output_encoding": "no-op", "backend": [{"url_pattern": "/record/{id}"}]},
		{"endpoint": "/json/{id}", "backend": [{"url_pattern": "/record/{id}"}]},
		{"endpoint": "/merged/{id}", "backend": [{"url_pattern": "/record/{id}"},
			{"url_pattern": "/record/{id}", "group": "seller"}, {"url_pattern": "/record/{id}", "group": "buyer"}]},
		{"endpoint": "/4k/{id}", "backend": [{"url_pattern": "/4k/{id}", "allow": %[4]s}]},
		{"endpoint": "/100k/{id}", "backend": [{"url_pattern": "/100k/{id}", "allow": %[4]s}]},
		{"endpoint": "/delayed/{id}", "backend": [{"url_pattern": "/delayed/{id}"}]},
		{"endpoint": "/tls/{id}", "backend": [{"url_pattern": "/record/{id}", "host": ["https://%[5]s"]}]},
		{"endpoint": "/upload/{id}", "method": "POST", "input_headers": ["Expect", "Content-Length"], "backend": [{"url_pattern": "/record/{id}"}]}
	]}`, plainAddr, luragin.Namespace, fastPath, allow, tlsAddr)
}

// serve plays a role until standard input ends. backend has the backend's addresses
// without and with TLS.
func serve(role, backend string) error {
	if role == roleBackend {
		return serveBackend()
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	plainAddr, tlsAddr, _ := strings.Cut(backend, ",")
	file := configuration(plainAddr, tlsAddr, role == roleFast)
	ended := make(chan error, 2)
	go func() {
		switch role {
		case roleLura:
			ended <- serveLura(ln, file)
		case roleBare:
			ended <- http.Serve(ln, bare(plainAddr))
		default:
			ended <- serveOurs(ln, file)
		}
	}()
	go func() { ended <- obey(ln.Addr().String(), new(counters)) }()
	return <-ended
}

func serveOurs(ln net.Listener, file []byte) error {
	e := engine.New(engine.Options{})
	if err := e.Apply(context.Background(), file, api.RevisionRef{}); err != nil {
		return err
	}
	current, _ := e.Current()
	s, err := e.NewServer(current.Settings)
	if err != nil {
		return err
	}
	return s.Serve(ln)
}

func serveLura(ln net.Listener, file []byte) error {
	cfg, err := config.NewParserWithFileReader(func(string) ([]byte, error) { return file, nil }).Parse("krakend.json")
	if err != nil {
		return err
	}
	luragin.NewFactory(luragin.Config{
		Engine:         luragin.NewEngine(cfg, luragin.EngineOptions{Logger: logging.NoOp, Writer: os.Stderr}),
		HandlerFactory: luragin.EndpointHandler,
		ProxyFactory:   proxy.DefaultFactory(logging.NoOp),
		Logger:         logging.NoOp,
		RunServer: func(_ context.Context, cfg config.ServiceConfig, h http.Handler) error {
			err = server.NewServer(cfg, h).Serve(ln)
			return err
		},
	}).New().Run(cfg)
	return err
}

// bare makes the backend calls of each endpoint, one after the other, and copies
// their bodies. It has no time-out, forwards no header and reads no JSON.
func bare(backend string) http.Handler {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: config.DefaultMaxIdleConnsPerHost}}
	buffers := sync.Pool{New: func() any { return new([32 << 10]byte) }}
	calls := map[string][]string{}
	for _, e := range endpoints {
		calls[e.path] = e.calls
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		buf := buffers.Get().(*[32 << 10]byte)
		defer buffers.Put(buf)
		w.Header().Set("Content-Type", "application/json")
		for _, path := range calls[r.URL.Path] {
			resp, err := client.Get("http://" + backend + path)
			if err == nil {
				_, err = io.CopyBuffer(struct{ io.Writer }{w}, resp.Body, buf[:])
				resp.Body.Close()
			}
			if err != nil {
				panic(err) // the client sees a broken answer
			}
		}
	})
}

// counters are what the backend has seen.
type counters struct{ connections, http2 atomic.Int64 }

func serveBackend() error {
	var seen counters
	mux := http.NewServeMux()
	for path, doc := range map[string]string{
		"/record/": sample.Record(7), "/delayed/": sample.Record(7), "/4k/": sample.Page(4000), "/100k/": sample.Page(100_000),
	} {
		body, length := []byte(doc), strconv.Itoa(len(doc))
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor == 2 {
				seen.http2.Add(1)
			}
			if path == "/delayed/" {
				time.Sleep(backendDelay)
			}
			_, _ = io.Copy(io.Discard, r.Body) // failures show at the client
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Content-Length", length)
			_, _ = w.Write(body)
		})
	}
	var keys atomic.Value // the benchmark posts them before a gateway asks
	mux.HandleFunc("/keys", func(w http.ResponseWriter, r *http.Request) {
		if set, _ := io.ReadAll(r.Body); len(set) > 0 {
			keys.Store(set)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(keys.Load().([]byte))
	})
	plain, secure := httptest.NewUnstartedServer(mux), httptest.NewUnstartedServer(mux)
	plain.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			seen.connections.Add(1)
		}
	}
	plain.Start()
	secure.EnableHTTP2 = true
	secure.StartTLS()
	return obey(plain.Listener.Addr().String()+","+secure.Listener.Addr().String(), &seen)
}
