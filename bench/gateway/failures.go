package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"

	"github.com/binnacle-project/binnacle/bench/internal/sample"
)

// ending is one way for a request to end.
type ending struct {
	name, path string
	status     int
	// success names the ending that this one is compared with.
	success string
}

var endings = []ending{
	{"success", "/json/ok", 200, "success"},
	{"backend returns 503", "/json/down", 500, "success"},
	{"undecodable", "/json/html", 500, "success"},
	{"connection refused", "/refused", 500, "success"},
	{"token missing", "/private", 401, "success"},
	{"rate limit", "/limited", 429, "success"},
	{"no route", "/none", 404, "success"},
	{"success, no-op", "/noop/ok", 200, "success, no-op"},
	{"backend returns 503, no-op", "/noop/down", 503, "success, no-op"},
	{"success, merged", "/merged/ok", 200, "success, merged"},
	{"incomplete, merged", "/merged/down", 200, "success, merged"},
}

// failuresFile takes the gateway's port, the backend's port and a closed port. Guarded endpoints
// have backend paths of their own, or the gateway would refuse to reach those through {how}.
const failuresFile = `{"version": 3, "listen_ip": "127.0.0.1", "port": %[1]d, "timeout": "1m", "host": ["http://127.0.0.1:%[2]d"],
"extra_config": {"telemetry/opentelemetry": {"metric_reporting_period": 10, "exporters": {"otlp": [{"host": "127.0.0.1", "port": %[2]d, "use_http": true}]}}},
"endpoints": [
	{"endpoint": "/json/{how}", "backend": [{"url_pattern": "/{how}"}]},
	{"endpoint": "/noop/{how}", "output_encoding": "no-op", "backend": [{"url_pattern": "/{how}"}]},
	{"endpoint": "/merged/{how}", "backend": [{"url_pattern": "/ok", "group": "a"}, {"url_pattern": "/{how}", "group": "b"}]},
	{"endpoint": "/refused", "backend": [{"host": ["http://127.0.0.1:%[3]d"], "url_pattern": "/"}]},
	{"endpoint": "/limited", "backend": [{"url_pattern": "/limited/ok"}],
	 "extra_config": {"qos/ratelimit/router": {"client_max_rate": 1, "strategy": "header", "key": "X-Absent"}}},
	{"endpoint": "/private", "backend": [{"url_pattern": "/private/ok"}],
	 "extra_config": {"auth/validator": {"alg": "HS256", "jwk_url": "http://127.0.0.1:%[2]d/keys", "disable_jwk_security": true, "cache": true}}}
]}`

// failures compares the CPU time of each kind of failed request with that of a success. The
// gateways run with their default logs and sample rate, and export to a sink.
func (b *bench) failures() error {
	dir, err := os.MkdirTemp("", "bench-gateway")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	backend := httptest.NewServer(failingBackend())
	defer backend.Close()
	site := &site{dir: dir}
	defer site.stop()

	bins := []string{b.bin}
	if b.beside != "" {
		bins = []string{b.beside, b.bin}
	}
	var gateways []*process
	for _, bin := range bins {
		port, err := freePort()
		if err != nil {
			return err
		}
		closed, err := freePort()
		if err != nil {
			return err
		}
		file := fmt.Sprintf(failuresFile, port, backend.Listener.Addr().(*net.TCPAddr).Port, closed)
		p, err := site.serve(bin, false, port, file, filepath.Join(bin, "binnacle-gateway"), "run", "-c")
		if err != nil {
			return err
		}
		gateways = append(gateways, p)
	}
	rows := slices.DeleteFunc(slices.Clone(endings), func(e ending) bool { return e.name != e.success && !b.rows.MatchString(e.name) })
	return compareEndings(rows, gateways, b.rounds)
}

// compareEndings prints a table. Each ratio compares turns of one round, whose order is random.
func compareEndings(rows []ending, gateways []*process, rounds int) error {
	type cell struct {
		row     string
		gateway *process
	}
	micros := map[cell][]float64{}
	for round := range rounds + 1 {
		for _, i := range rand.Perm(len(rows)) {
			e, wire := rows[i], headOf("GET "+rows[i].path)
			measure := cpuOf(everydayRequests, func(c *client) error { return c.exchange(wire, e.status, io.Discard) })
			for _, j := range rand.Perm(len(gateways)) {
				figure, err := measure(gateways[j])
				if err != nil {
					return fmt.Errorf("%s: %w", e.name, err)
				}
				at := (cell{e.name, gateways[j]})
				if round > 0 { // the first one warms up
					micros[at] = append(micros[at], figure)
				}
			}
		}
	}
	heading(fmt.Sprintf("Failed requests, CPU time in µs: ratio to a success; ratio to the first column (quartiles of %d rounds)", rounds), gateways)
	for _, e := range rows {
		fmt.Printf("| %s |", e.name)
		for i, p := range gateways {
			own := micros[cell{e.name, p}]
			fmt.Printf(" %.1f: %s", median(own), ratio(own, micros[cell{e.success, p}]))
			if i > 0 {
				fmt.Printf("; %s", ratio(own, micros[cell{e.name, gateways[0]}]))
			}
			fmt.Print(" |")
		}
		fmt.Println()
	}
	return nil
}

// failingBackend also serves as the identity provider, and as the receiver of telemetry.
func failingBackend() http.Handler {
	mux := http.NewServeMux()
	for path, body := range map[string]string{"/": sample.Record(7), "/html": "<html></html>", "/keys": `{"keys": [{"kty": "oct", "kid": "1", "k": "a2V5"}]}`} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	}
	mux.HandleFunc("/down", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "down", http.StatusServiceUnavailable) })
	mux.HandleFunc("/v1/", func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	return mux
}

// ratio renders the median and the quartiles of a[i] / b[i].
func ratio(a, b []float64) string {
	r := make([]float64, len(a))
	for i := range r {
		r[i] = a[i] / b[i]
	}
	slices.Sort(r)
	return fmt.Sprintf("%.3f (%.2f to %.2f)", r[len(r)/2], r[len(r)/4], r[len(r)*3/4])
}
