//go:build e2e

package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// steadyLoad sends about the same number of requests per second to each node and
// counts per node what was no 200.
type steadyLoad struct {
	mu       sync.Mutex
	requests map[string]int
	bad      map[string]int
	first    map[string]string
	quit     chan struct{}
	wg       sync.WaitGroup
	inFlight sync.RWMutex // each request holds it for reading
}

// bearer sends every request with a token.
type bearer struct {
	token string
	to    http.RoundTripper
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.to.RoundTrip(r)
}

// startSteady sends so many requests per second to each node.
func startSteady(nodes []*node, perNode int, token string, paths ...string) *steadyLoad {
	l := &steadyLoad{requests: map[string]int{}, bad: map[string]int{}, first: map[string]string{}, quit: make(chan struct{})}
	client := &http.Client{Timeout: testkit.Timeout, Transport: bearer{token, &http.Transport{MaxIdleConnsPerHost: 256}}}
	for i, n := range nodes {
		l.wg.Go(func() {
			tick := time.NewTicker(time.Second / time.Duration(perNode))
			defer tick.Stop()
			for k := i; ; k++ {
				select {
				case <-l.quit:
					return
				case <-tick.C:
				}
				path := fmt.Sprintf(paths[k%len(paths)], k)
				l.wg.Go(func() { // open loop: a slow answer holds nothing up
					l.inFlight.RLock()
					defer l.inFlight.RUnlock()
					err := once(client, "http://"+n.addr+path)
					l.mu.Lock()
					defer l.mu.Unlock()
					l.requests[n.name]++
					if err != nil {
						l.bad[n.name]++
						if l.first[n.name] == "" {
							l.first[n.name] = path + ": " + err.Error()
						}
					}
				})
			}
		})
	}
	return l
}

func (l *steadyLoad) stop() { close(l.quit); l.wg.Wait() }

// reset waits for the requests in flight, and then forgets all failures.
func (l *steadyLoad) reset() {
	l.inFlight.Lock()
	defer l.inFlight.Unlock()
	l.take()
}

// take returns and forgets the failures by node.
func (l *steadyLoad) take() (bad map[string]int, first map[string]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bad, first = l.bad, l.first
	l.bad, l.first = map[string]int{}, map[string]string{}
	return bad, first
}

// rolloutBackends: one answers, one fails, one takes 800 ms. Two publish keys:
// those that the clients' token is signed with, and others.
type rolloutBackends struct{ good, failing, slow, keys, otherKeys, token string }

func startRolloutBackends(t *testing.T) rolloutBackends {
	server := func(h http.HandlerFunc) string {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		return s.URL
	}
	ok := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"path": r.URL.Path})
	}
	keys := func(secret string) string {
		return server(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json") // without it the gateway takes no key
			fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "one", "alg": "HS256", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(secret)))
		})
	}
	secret := "the secret of those who sign tokens"
	claims := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "client", "exp": time.Now().Add(time.Hour).Unix()})
	claims.Header["kid"] = "one"
	token, err := claims.SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return rolloutBackends{
		keys: keys(secret), otherKeys: keys("another secret, of nobody who signs"), token: token,
		good:    server(ok),
		failing: server(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusInternalServerError) }),
		slow: server(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(800 * time.Millisecond) // Real time: a slow backend.
			ok(w, r)
		}),
	}
}

// rolloutConfig has two endpoints on the good backend; change makes it another
// revision.
func (b rolloutBackends) config(name string, change func(a, b map[string]any)) map[string]any {
	ep := func(path string) map[string]any {
		return map[string]any{"endpoint": path, "method": "GET", "timeout": "30s", "output_encoding": "no-op",
			"extra_config": map[string]any{"auth/validator": map[string]any{"alg": "HS256", "jwk_url": b.keys, "disable_jwk_security": true, "cache": true}},
			"backend":      []any{map[string]any{"host": []string{b.good}, "url_pattern": path, "encoding": "no-op"}}}
	}
	one, two := ep("/a/{id}"), ep("/b/{id}")
	if change != nil {
		change(one, two)
	}
	return map[string]any{"version": 3, "name": name, "endpoints": []any{one, two}}
}

func at(host string) func(map[string]any) {
	return func(ep map[string]any) { ep["backend"].([]any)[0].(map[string]any)["host"] = []string{host} }
}

// with sets one key of a namespace of an endpoint.
func with(ep map[string]any, namespace, key string, value any) {
	ep["extra_config"].(map[string]any)[namespace].(map[string]any)[key] = value
}

// rolloutFleet is five gateways under steady load. They begin with baseRevision.
type rolloutFleet struct {
	*cluster
	backends rolloutBackends
	load     *steadyLoad
	names    map[binnacle.NodeID]string
}

const baseRevision binnacle.Revision = 1

func startRolloutFleet(t *testing.T, b rolloutBackends) *rolloutFleet {
	if testing.Short() {
		t.Skip("takes two minutes")
	}
	f := &rolloutFleet{cluster: startManager(t), backends: b, names: map[binnacle.NodeID]string{}}
	for i := range 5 {
		f.addNodeWith(fmt.Sprintf("edge-%d", i+1), f.backends.config("own", nil), func(block map[string]any) {
			block["allow"] = map[string]any{"lua_libs": true} // a script ends the worker
		})
	}
	want := map[string]api.NodeState{}
	for _, n := range f.nodes {
		want[n.name] = api.Alive
	}
	for _, n := range f.waitStates(testkit.Timeout, want) {
		f.names[n.ID] = n.Name
	}
	if _, stderr, code := f.push(t, f.backends.config("base", nil), "--rollout=all"); code != 0 {
		t.Fatalf("the first revision: exit code %d: %s", code, stderr)
	}
	f.load = startSteady(f.nodes, 25, f.backends.token, "/a/%d", "/b/%d")
	t.Cleanup(f.load.stop)
	f.expectNumber(allRequests, 1000, math.Inf(1)) // the baseline of the gates
	if bad, first := f.load.take(); len(bad) > 0 {
		t.Fatalf("before any rollout: failures %v: %v", bad, first)
	}
	return f
}

func (f *rolloutFleet) push(t *testing.T, conf map[string]any, args ...string) (stdout, stderr string, code int) {
	file := filepath.Join(t.TempDir(), "krakend.json")
	writeJSON(t, file, conf)
	return f.cli(append(append([]string{"config", "push"}, args...), file)...)
}

// check wants failed requests on the canary alone, and all nodes on revision run.
func (f *rolloutFleet) check(t *testing.T, ro api.Rollout, run binnacle.Revision) {
	t.Helper()
	bad, first := f.load.take()
	canary := ""
	if len(ro.Steps) > 0 && len(ro.Steps[0].Added) > 0 {
		canary = f.names[ro.Steps[0].Added[0]]
	}
	for name, n := range bad {
		if name != canary {
			t.Errorf("%d requests failed on %s, which is not the canary: %s", n, name, first[name])
		}
	}
	told := map[string]bool{}
	for _, s := range ro.Steps {
		for _, id := range s.Added {
			told[f.names[id]] = true
		}
	}
	if ro.State == api.RolloutFailed && len(told) > 1 {
		t.Errorf("nodes %v had the revision; want the canary at most", told)
	}
	testkit.WaitFor(t, fmt.Sprintf("all run revision %d", run), func() error {
		nodes, err := f.client.Nodes(t.Context())
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.Ledger == nil || n.Ledger.Applied == nil || n.Ledger.Applied.Number != run {
				return fmt.Errorf("%s: %+v", n.Name, n.Ledger)
			}
		}
		return nil
	})
	t.Logf("%d failed on the canary %s, none elsewhere", bad[canary], canary)
}

// awaitPlans returns when every node has carried out its current plan. A drain order
// serves as the barrier, because a node handles it after the plan's revision.
func (f *rolloutFleet) awaitPlans(t *testing.T) {
	t.Helper()
	for _, n := range f.nodes {
		for _, order := range []struct {
			verb   string
			health int
		}{{"drain", http.StatusServiceUnavailable}, {"undrain", http.StatusOK}} {
			if _, stderr, code := f.cli(order.verb, n.name); code != 0 {
				t.Fatalf("%s %s: exit code %d: %s", order.verb, n.name, code, stderr)
			}
			testkit.WaitFor(t, n.name+" follows the order to "+order.verb, func() error {
				resp, err := defaultClient.Get("http://" + n.addr + "/__health")
				if err != nil {
					return err
				}
				resp.Body.Close()
				if resp.StatusCode != order.health {
					return statusError(resp.StatusCode)
				}
				return nil
			})
		}
	}
}

// last returns the newest rollout.
func (f *rolloutFleet) last(t *testing.T) api.Rollout {
	t.Helper()
	ros, err := f.client.Rollouts(t.Context())
	if err != nil || len(ros) == 0 {
		t.Fatalf("rollouts: %v, %v", ros, err)
	}
	return ros[len(ros)-1]
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
