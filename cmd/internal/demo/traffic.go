package demo

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// discoverEvery is how often the load generator refreshes its list of nodes.
const discoverEvery = 2 * time.Second

// maxInFlight limits concurrent requests. Further ones are skipped.
const maxInFlight = 256

// The clients of the demo. All requests come from this machine, and name their client in
// X-Forwarded-For as a load balancer would. The addresses are those of RFC 5737.
const (
	clients      = 200
	clientLimit  = 5 // requests per second that a node allows each client at /account
	floodClient  = "198.51.100.66"
	floodPerNode = 4 * clientLimit // requests per second
	accountShare = 0.15            // of all requests
)

// traffic sends requests to the ready nodes in turn, as a load balancer fed by
// the manager's discovery would.
type traffic struct {
	client  *api.Client
	rate    float64
	scene   *scene // nil where the nodes may not have the demo's /account
	http    *http.Client
	targets atomic.Pointer[[]string]
}

func newTraffic(c *api.Client, rate float64, s *scene) *traffic {
	return &traffic{client: c, rate: rate, scene: s, http: &http.Client{
		Timeout:   5 * time.Second,
		Transport: &http.Transport{MaxIdleConnsPerHost: 64},
	}}
}

// Traffic sends rate requests per second to the ready nodes until ctx ends, and
// waits for what is under way. A rate of 0 sends nothing.
func Traffic(ctx context.Context, c *api.Client, rate float64) {
	newTraffic(c, rate, nil).run(ctx)
}

func (t *traffic) run(ctx context.Context) {
	if t.rate <= 0 {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { t.discover(ctx) })
	slots := make(chan struct{}, maxInFlight)
	start := func(r request) {
		select {
		case slots <- struct{}{}:
			wg.Go(func() {
				defer func() { <-slots }()
				t.send(ctx, r)
			})
		default:
		}
	}
	tokens := wallets()
	tick, floodTick := time.Tick(time.Duration(float64(time.Second)/t.rate)), time.Tick(time.Second/floodPerNode)
	for n := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-floodTick:
			if t.playing(flood) {
				for _, node := range t.nodes() {
					start(request{node: node, path: "/account", client: floodClient, token: tokens["hooli"].good})
				}
			}
		case <-tick:
			nodes := t.nodes()
			if len(nodes) == 0 || t.playing(silence) {
				continue
			}
			n++
			r := request{node: nodes[n%len(nodes)], path: randomPath(), client: fmt.Sprintf("203.0.113.%d", 1+rand.IntN(clients))}
			if t.scene != nil && rand.Float64() < accountShare {
				consumer := consumers[rand.IntN(len(consumers))]
				r.path, r.token = "/account", tokens[consumer].good
				if t.playing(keys) {
					r.token = tokens[consumer].unpublished
				} else if consumer == lateConsumer && t.playing(expired) {
					r.token = tokens[consumer].expired
				}
			}
			start(r)
		}
	}
}

func (t *traffic) playing(incident string) bool { return t.scene != nil && t.scene.is(incident) }

// nodes returns the addresses of the ready nodes.
func (t *traffic) nodes() []string {
	if targets := t.targets.Load(); targets != nil {
		return *targets
	}
	return nil
}

// request is one GET to a node. Its token may be empty.
type request struct{ node, path, client, token string }

// discover keeps targets fresh; while the manager is away the last answer holds.
func (t *traffic) discover(ctx context.Context) {
	tick := time.NewTicker(discoverEvery)
	defer tick.Stop()
	for {
		if groups, err := t.client.Discovery(ctx); err == nil {
			var targets []string
			for _, g := range groups {
				targets = append(targets, g.Targets...)
			}
			slices.Sort(targets)
			t.targets.Store(&targets)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// send makes one request and ignores the result, which the gateway's telemetry
// records.
func (t *traffic) send(ctx context.Context, r request) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.node+r.path, nil)
	if err != nil {
		return
	}
	req.Header.Set("User-Agent", userAgent)
	req.Header.Set("X-Forwarded-For", r.client)
	req.Header.Set("X-Request-Id", fmt.Sprintf("req-%012x", rand.Uint64N(1<<48)))
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	resp, err := t.http.Do(req)
	if err != nil {
		return
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	resp.Body.Close()
}

// randomPath draws an endpoint with the demo's weights; one request in a
// hundred asks for a route that does not exist.
func randomPath() string {
	switch n := rand.IntN(100); {
	case n < 35:
		return fmt.Sprintf("/orders/%d", rand.IntN(1000))
	case n < 55:
		return "/search?q=brass"
	case n < 75:
		return fmt.Sprintf("/invoices/%d", rand.IntN(1000))
	case n < 90:
		return fmt.Sprintf("/stock/%d", rand.IntN(200))
	case n < 99:
		return "/home"
	}
	return "/lost"
}
