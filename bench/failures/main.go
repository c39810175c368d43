// Command failures measures the CPU time that a gateway process spends on a successful
// request, and on each kind of failed one. With two programs, it compares the first with
// the second, such as an earlier release:
//
//	go run ./bench/failures bin/binnacle-gateway old/binnacle-gateway
//
// The gateways run with their default logs and sample rate, and export to a sink. They take
// short turns, and each ratio compares turns of one round, so a busy machine will do.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/binnacle-project/binnacle/bench/internal/sample"
)

// kind is one way for a request to end.
type kind struct {
	name, path string
	status     int
	// success names the kind that this one is compared with.
	success string
}

var kinds = []kind{
	{"success", "/json/ok", 200, "success"},
	{"backend returns 503", "/json/down", 500, "success"},
	{"undecodable", "/json/html", 500, "success"},
	{"connection refused", "/refused", 500, "success"},
	{"token missing", "/private", 401, "success"},
	{"rate limit", "/limited", 429, "success"},
	{"no route", "/none", 404, "success"},
	{"success, no-op", "/no-op/ok", 200, "success, no-op"},
	{"backend returns 503, no-op", "/no-op/down", 503, "success, no-op"},
	{"success, merged", "/merged/ok", 200, "success, merged"},
	{"incomplete, merged", "/merged/down", 200, "success, merged"},
}

// configuration takes the gateway's port, the backend's port and a closed port.
const configuration = `{"version": 3, "listen_ip": "127.0.0.1", "port": %[1]d, "timeout": "1m", "host": ["http://127.0.0.1:%[2]d"],
"extra_config": {"telemetry/opentelemetry": {"metric_reporting_period": 10, "exporters": {"otlp": [{"host": "127.0.0.1", "port": %[2]d, "use_http": true}]}}},
"endpoints": [
	{"endpoint": "/json/{how}", "backend": [{"url_pattern": "/{how}"}]},
	{"endpoint": "/no-op/{how}", "output_encoding": "no-op", "backend": [{"url_pattern": "/{how}"}]},
	{"endpoint": "/merged/{how}", "backend": [{"url_pattern": "/ok", "group": "a"}, {"url_pattern": "/{how}", "group": "b"}]},
	{"endpoint": "/refused", "backend": [{"host": ["http://127.0.0.1:%[3]d"], "url_pattern": "/"}]},
	{"endpoint": "/limited", "backend": [{"url_pattern": "/ok"}],
	 "extra_config": {"qos/ratelimit/router": {"client_max_rate": 1, "strategy": "header", "key": "X-Absent"}}},
	{"endpoint": "/private", "backend": [{"url_pattern": "/ok"}],
	 "extra_config": {"auth/validator": {"alg": "HS256", "jwk_url": "http://127.0.0.1:%[2]d/keys", "disable_jwk_security": true, "cache": true}}}
]}`

func main() {
	rounds := flag.Int("rounds", 41, "how many turns each gateway takes with each kind of request")
	requests := flag.Int("requests", 3000, "requests in a turn")
	only := flag.String("only", "", "measure only the successes and the kinds with this text in their name")
	flag.Parse()
	kinds = slices.DeleteFunc(kinds, func(k kind) bool { return k.name != k.success && !strings.Contains(k.name, *only) })
	if err := run(flag.Args(), *rounds, *requests); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(programs []string, rounds, requests int) error {
	if len(programs) < 1 || len(programs) > 2 || rounds < 1 || requests < 1 {
		return errors.New("want a gateway program, optionally a second one to compare with, and at least one round and request")
	}
	backend := httptest.NewServer(newBackend())
	defer backend.Close()
	var gateways []*gateway
	for _, program := range programs {
		g, err := start(program, backend.Listener.Addr().(*net.TCPAddr).Port)
		if err != nil {
			return fmt.Errorf("start %s: %w", program, err)
		}
		defer g.stop()
		gateways = append(gateways, g)
	}
	for round := range rounds + 1 {
		for _, i := range rand.Perm(len(kinds)) {
			for _, j := range rand.Perm(len(gateways)) {
				k, g := kinds[i], gateways[j]
				micros, err := g.turn(k, requests)
				if err != nil {
					return fmt.Errorf("%s: %w", k.name, err)
				}
				if round > 0 { // the first one warms up
					g.micros[k.name] = append(g.micros[k.name], micros)
				}
			}
		}
	}
	return report(gateways[0], gateways[len(gateways)-1])
}

// newBackend also serves as the identity provider, and as the receiver of telemetry.
func newBackend() http.Handler {
	mux := http.NewServeMux()
	for path, body := range map[string]string{"/ok": sample.Record(7), "/html": "<html></html>", "/keys": `{"keys": [{"kty": "oct", "kid": "1", "k": "a2V5"}]}`} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	}
	mux.HandleFunc("/down", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "down", http.StatusServiceUnavailable) })
	mux.HandleFunc("/v1/", func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	return mux
}

func report(g, base *gateway) error {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "request\tµs\tto a success (quartiles)\tto the baseline\tbaseline to its success")
	for _, k := range kinds {
		own := g.micros[k.name]
		fmt.Fprintf(w, "%s\t%.1f\t%s", k.name, slices.Sorted(slices.Values(own))[len(own)/2], ratio(own, g.micros[k.success]))
		if base != g {
			fmt.Fprintf(w, "\t%s\t%s", ratio(own, base.micros[k.name]), ratio(base.micros[k.name], base.micros[k.success]))
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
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
