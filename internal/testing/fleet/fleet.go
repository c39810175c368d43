// Package fleet is the reference fleet that benchmarks, drills and tests share. A seed and a
// Size decide its endpoints, backends and callers, and every request that they make.
//
// The same traffic can be played in three ways. Requests lists it without a clock. Drive sends
// it to real gateways, which run Config against the backends of Serve. Simulate passes it through
// the worker's own instruments and exporter, in real time or in a testing/synctest bubble.
// The fleet knows how each request ends, so its Counts are the truth to compare with.
package fleet

import (
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Group is the group of all nodes.
const Group binnacle.Group = "default"

// Timeout is that of all endpoints.
const Timeout = 3 * time.Second

// Size says how large a fleet is. All its numbers must be positive.
type Size struct {
	Nodes, Endpoints, Backends, Callers int
	// Rate is the mean of a day, in requests a second for all nodes together.
	Rate float64
	// Office makes clients come in sessions, and go home at night and for the weekend. A slow job
	// runs each hour. Rate is then that of the working hours.
	Office bool
}

// The reference sizes.
var (
	Wide   = Size{Nodes: 20, Endpoints: 1500, Backends: 80, Callers: 200, Rate: 400}
	Small  = Size{Nodes: 3, Endpoints: 24, Backends: 6, Callers: 8, Rate: 30}
	Office = Size{Nodes: 3, Endpoints: 24, Backends: 6, Callers: 8, Rate: 5, Office: true}
	Thin   = Size{Nodes: 2, Endpoints: 8, Backends: 6, Callers: 4, Rate: 1. / 60, Office: true}
)

// Fleet is one group of gateways, with all that is around it. Endpoints and callers are
// sorted by their share of the traffic, the busiest first.
type Fleet struct {
	Nodes     []binnacle.NodeID
	Endpoints []*Endpoint
	Backends  []*Backend
	Callers   []*Caller
	// Disturb, if set, may change each request before it is played, or drop it by returning false.
	// Incidents are made that way. Its calls are in order of time, and never concurrent.
	Disturb func(*Request) bool
	// Script, if set, is what Drive and Simulate play in place of Requests. It must be in order of time.
	Script iter.Seq[*Request]
	// Shift makes the fleet begin that much later in its day.
	Shift time.Duration

	seed    uint64
	rate    float64
	office  bool
	traffic weights // of Endpoints
}

// Endpoint is an endpoint of the configuration.
type Endpoint struct {
	Method, Route string
	// Backends has two entries if the endpoint merges responses, and otherwise one.
	Backends []*Backend
	// Proxies says that the backend's status reaches the client. Otherwise the gateway decodes JSON.
	Proxies bool
	// Protected says that a request needs an API key.
	Protected bool

	callers []*Caller
	shares  weights // of callers
}

// Backend is one host.
type Backend struct {
	// Host is host:port. Serve changes it.
	Host string
	// Latency is the median duration of a call.
	Latency time.Duration
	// Flaky is the share of calls that fail on an ordinary day. They come in clumps.
	Flaky float64

	index int
}

// Caller is a client with an API key.
type Caller struct {
	Name, Key, UserAgent string
	Address              netip.Addr
}

var (
	services   = []string{"orders", "users", "catalog", "billing", "search", "cart", "reviews", "shipping", "stock", "offers", "media", "support"}
	resources  = []string{"items", "history", "settings", "events", "reports", "tags", "notes", "exports"}
	methods    = []string{http.MethodGet, http.MethodGet, http.MethodGet, http.MethodGet, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete}
	userAgents = []string{"shop-ios/7.2", "shop-android/7.1", "okhttp/4.12.0", "python-requests/2.32", "Go-http-client/1.1", "axios/1.7"}
)

// New returns the fleet of a seed. One backend in ten is flaky, and one endpoint in ten has no traffic.
func New(seed uint64, size Size) *Fleet {
	f := &Fleet{seed: seed, rate: size.Rate, office: size.Office}
	rng := rand.New(rand.NewPCG(seed, 0))
	for i := range size.Nodes {
		f.Nodes = append(f.Nodes, binnacle.NodeID(fmt.Sprintf("gw-%02d", i+1)))
	}
	for i := range size.Backends {
		b := &Backend{Host: nameOf(services, i) + ".test:8080", Latency: time.Duration(5e6 * math.Pow(20, rng.Float64())), Flaky: 0.0005, index: i}
		if i%10 == 3 {
			b.Flaky = 0.007 + 0.023*rng.Float64()
		}
		f.Backends = append(f.Backends, b)
	}
	for i := range size.Callers {
		f.Callers = append(f.Callers, &Caller{
			Name: fmt.Sprintf("caller-%03d", i+1), Key: fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64()),
			UserAgent: userAgents[rng.IntN(len(userAgents))], Address: netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}),
		})
	}
	for i := range size.Endpoints {
		f.Endpoints = append(f.Endpoints, f.newEndpoint(rng, i))
		if i < size.Endpoints-size.Endpoints/10 {
			f.traffic.addRank(i)
		}
	}
	return f
}

func (f *Fleet) newEndpoint(rng *rand.Rand, rank int) *Endpoint {
	b, n := rank%len(f.Backends), rank/len(f.Backends)
	e := &Endpoint{
		Method: methods[rng.IntN(len(methods))], Route: fmt.Sprintf("/v1/%s/%s/{id}", nameOf(services, b), nameOf(resources, n)),
		Backends: []*Backend{f.Backends[b]}, Proxies: rng.IntN(10) < 7, Protected: rng.IntN(10) < 8,
	}
	if other := f.Backends[rng.IntN(len(f.Backends))]; !e.Proxies && e.Method == http.MethodGet && other != e.Backends[0] && rng.IntN(2) == 0 {
		e.Backends = append(e.Backends, other)
	}
	for i, c := range f.Callers { // Everybody calls the busiest endpoint, and a few call the last.
		if i == rank%len(f.Callers) || rng.Float64() < 1/math.Sqrt(float64(rank+1)) {
			e.callers = append(e.callers, c)
			e.shares.addRank(i)
		}
	}
	return e
}

// nameOf returns a different name for each i.
func nameOf(words []string, i int) string {
	if i < len(words) {
		return words[i]
	}
	return fmt.Sprintf("%s-%d", words[i%len(words)], i/len(words)+1)
}

// weights holds the running sums of the weights of some choices.
type weights []float64

// addRank adds a choice whose weight follows Zipf's law.
func (w *weights) addRank(rank int) {
	sum := 1 / float64(rank+1)
	if len(*w) > 0 {
		sum += (*w)[len(*w)-1]
	}
	*w = append(*w, sum)
}

func (w weights) draw(rng *rand.Rand) int {
	i, _ := slices.BinarySearch(w, rng.Float64()*w[len(w)-1])
	return i
}

type object = map[string]any

// Config returns the gateways' configuration. Its editions differ in a harmless setting of the
// service. It sets no port.
func (f *Fleet) Config(edition int) []byte {
	var keys, endpoints []object
	for _, c := range f.Callers {
		keys = append(keys, object{"@name": c.Name, "key": c.Key, "roles": []string{"user"}})
	}
	for _, e := range f.Endpoints {
		endpoints = append(endpoints, e.config())
	}
	text, err := json.MarshalIndent(object{
		"version": 3, "timeout": Timeout.String(), "idle_connection_timeout": fmt.Sprintf("%ds", 90+edition),
		"extra_config": object{"auth/api-keys": object{"keys": keys}}, "endpoints": endpoints,
	}, "", "  ")
	if err != nil {
		panic("BUG: " + err.Error())
	}
	return text
}

func (e *Endpoint) config() object {
	var backends []object
	for i, b := range e.Backends {
		backends = append(backends, object{"host": []string{"http://" + b.Host}, "url_pattern": backendPath(i)})
	}
	c := object{"endpoint": e.Route, "method": e.Method, "input_headers": []string{headerCalls}, "backend": backends}
	if e.Proxies {
		c["output_encoding"] = "no-op"
	}
	if e.Protected {
		c["extra_config"] = object{"auth/api-keys": object{"roles": []string{"user"}}}
	}
	return c
}

// backendPath is the URL pattern of an endpoint's backend i.
func backendPath(i int) string { return fmt.Sprintf("/%d/{id}", i) }

// Change is a restart of all nodes, or else a rollout of the next edition.
type Change struct {
	At      time.Duration
	Restart bool
}

// Changes spreads restarts and rollouts evenly over a time, and leaves its beginning and end quiet.
func Changes(over time.Duration, restarts, rollouts int) []Change {
	all := make([]Change, restarts+rollouts)
	for i := range all {
		all[i] = Change{At: over * time.Duration(i+1) / time.Duration(len(all)+1), Restart: (i+1)*restarts/len(all) > i*restarts/len(all)}
	}
	return all
}
