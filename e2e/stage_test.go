//go:build e2e

package e2e

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/krakendtest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

type object = map[string]any

// A stage is the group in which one scene plays, with its backends and clients.
type stage struct {
	scene
	c       *cluster
	group   binnacle.Group
	nodes   []*node
	hosts   []string // what else the summary can name, such as its backends
	clients []*drillClient
	begin   func()
	finally string                  // must match the line at the end too
	serving atomic.Pointer[[]*node] // the nodes that clients use

	began, named  time.Time
	sentence, key string // of the line that named the scene
	lines         []api.Trouble
}

func newStage(c *cluster, sc scene) *stage {
	token, err := c.client.CreateToken(c.t.Context(), api.NewToken{Kind: "join", Group: binnacle.Group(sc.name)})
	if err != nil {
		c.t.Fatal(err)
	}
	s := &stage{scene: sc, c: c, group: token.Group}
	s.write("join.token", []byte(token.Secret))
	return s
}

func (s *stage) path(name string) string { return filepath.Join(s.c.dir, s.name+"-"+name) }

func (s *stage) write(name string, content []byte) string {
	if err := os.WriteFile(s.path(name), content, 0o600); err != nil {
		s.c.t.Fatal(err)
	}
	return s.path(name)
}

// drillEndpoint returns an endpoint with one backend for each URL.
func drillEndpoint(path string, urls ...string) object {
	var backends []object
	for _, url := range urls {
		backends = append(backends, object{"host": []string{url}, "url_pattern": path})
	}
	return object{"endpoint": path, "backend": backends}
}

func drillConfig(endpoints ...object) object { return object{"version": 3, "endpoints": endpoints} }

// node starts a node of the group.
func (s *stage) node(conf object) {
	name := fmt.Sprintf("%s-%d", s.name, len(s.nodes)+1)
	s.nodes = append(s.nodes, s.c.addNodeWith(name, conf, func(block object) { block["token_file"] = s.path("join.token") }))
}

// stockGateway starts a stand-in for KrakenD that only sends its telemetry. It is in no group.
func (s *stage) stockGateway(conf object) {
	t, port := s.c.t, testkit.FreePorts(s.c.t, 1)[0]
	manager := netip.MustParseAddrPort(strings.TrimPrefix(s.c.otlp, "http://"))
	conf["listen_ip"], conf["port"], conf["extra_config"] = "127.0.0.1", port, object{"telemetry/opentelemetry": object{
		"metric_reporting_period": 10, "exporters": object{"otlp": []object{{"host": manager.Addr(), "port": manager.Port()}}},
	}}
	writeJSON(t, s.path("krakend.json"), conf)
	if err := krakendtest.Install(s.path("krakend")); err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, s.name, s.path("krakend"), "run", "-c", s.path("krakend.json"))
	s.hosts = append(s.hosts, "unknown_service@127.0.0.1") // its name in the summary
	s.group, s.nodes = "", append(s.nodes, &node{process: p, name: s.name, addr: fmt.Sprint("127.0.0.1:", port)})
}

// rollOut pushes a revision and does not wait for its rollout.
func (s *stage) rollOut(conf object, strategy string) {
	writeJSON(s.c.t, s.path("revision.json"), conf)
	s.c.must("config", "push", "--group", s.name, "--rollout", strategy, "--no-wait", s.path("revision.json"))
	s.began = time.Now()
}

// balance has the clients use these nodes, once they serve.
func (s *stage) balance(nodes ...*node) {
	for _, n := range nodes {
		testkit.WaitFor(s.c.t, n.name+" serves", func() error { return once(defaultClient, "http://"+n.addr+"/__health") })
	}
	s.serving.Store(&nodes)
}

// open starts the clients.
func (s *stage) open() {
	s.balance(s.nodes...)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	s.c.t.Cleanup(func() { cancel(); wg.Wait() })
	for _, c := range s.clients {
		wg.Go(func() { c.run(ctx, s, &wg) })
	}
}

// A drillClient sends requests at a rate, whether earlier ones have been answered or not.
type drillClient struct {
	path    string // %d stands for the number of the request
	token   string
	agent   string
	timeout time.Duration
	rate    atomic.Pointer[func() float64]
}

// client adds a client that sends so many requests a second.
func (s *stage) client(path string, rate float64) *drillClient {
	c := &drillClient{path: path, timeout: 10 * time.Second}
	c.setRate(rate)
	s.clients = append(s.clients, c)
	return c
}

func (c *drillClient) setRate(rate float64) { c.follow(func() float64 { return rate }) }

func (c *drillClient) follow(rate func() float64) { c.rate.Store(&rate) }

func (c *drillClient) run(ctx context.Context, s *stage, wg *sync.WaitGroup) {
	const step = 100 * time.Millisecond
	client := &http.Client{Timeout: c.timeout, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
	defer client.CloseIdleConnections()
	tick := time.NewTicker(step)
	defer tick.Stop()
	due, last := 0.99, time.Now()
	for sent := 0; ; {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			due, last = due+(*c.rate.Load())()*now.Sub(last).Seconds(), now
		}
		for ; due >= 1; due, sent = due-1, sent+1 {
			nodes := *s.serving.Load()
			url := "http://" + nodes[sent%len(nodes)].addr + c.path
			if c.path[len(c.path)-2:] == "%d" {
				url = fmt.Sprintf(url, sent)
			}
			wg.Go(func() { c.send(ctx, client, url) })
		}
	}
}

// send makes one request. Its outcome is for the manager to find.
func (c *drillClient) send(ctx context.Context, client *http.Client, url string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		panic(err)
	}
	req.Header.Set("User-Agent", c.agent)
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if resp, err := client.Do(req); err == nil {
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
}

// A drillBackend responds with a small JSON document until it gets another handler.
type drillBackend struct {
	*httptest.Server
	handler atomic.Pointer[http.HandlerFunc]
}

func respondWith(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, body)
	}
}

var healthyResponse = respondWith(`{"price": {"net": 5}}`)

// respondAfter responds after a delay, unless the caller has left by then.
func respondAfter(delay time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			healthyResponse(w, r)
		case <-r.Context().Done():
		}
	}
}

func (b *drillBackend) set(h http.HandlerFunc) { b.handler.Store(&h) }

func (s *stage) unstartedBackend() *drillBackend {
	b := &drillBackend{}
	b.set(healthyResponse)
	b.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*b.handler.Load())(w, r) }))
	b.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.c.t.Cleanup(b.Close)
	s.hosts = append(s.hosts, b.Listener.Addr().String())
	return b
}

func (s *stage) backend() *drillBackend {
	b := s.unstartedBackend()
	b.Start()
	return b
}

// tlsBackend returns a backend, the file of its CA, and a function that lets its certificate expire.
func (s *stage) tlsBackend() (b *drillBackend, caFile string, expire func()) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	ca.Subject.CommonName = "drill"
	sign := func(c *x509.Certificate) []byte {
		der, err := x509.CreateCertificate(nil, c, ca, key.Public(), key)
		if err != nil {
			s.c.t.Fatal(err)
		}
		return der
	}
	var current atomic.Pointer[tls.Config]
	issue := func(notAfter time.Time) {
		leaf := &x509.Certificate{SerialNumber: big.NewInt(2), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: ca.NotBefore, NotAfter: notAfter}
		current.Store(&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{sign(leaf)}, PrivateKey: key}}, SessionTicketsDisabled: true})
	}
	issue(ca.NotAfter)
	b = s.unstartedBackend()
	b.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current.Load(), nil }}
	b.StartTLS()
	return b, s.write("ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: sign(ca)})), func() {
		issue(time.Now().Add(-time.Minute))
		b.CloseClientConnections()
	}
}

// refuse closes the backend's port and connections, as its death would.
func (b *drillBackend) refuse() { _ = b.Config.Close() }
