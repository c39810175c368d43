//go:build drill

package e2e

import (
	"crypto/rand"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const (
	// Each limited endpoint gets offeredRate requests a second. A limit for the group allows
	// groupRate, and one for each node nodeRate.
	offeredRate, groupRate, nodeRate = 40, 20, 5
	// sharesFollowWithin is three export intervals.
	sharesFollowWithin = 30 * time.Second
)

// A limitKind is one endpoint with a rate limit.
type limitKind struct {
	path            string
	endpoint, calls object // the extra_config of the endpoint and of its backend
	// header names the client for a limit of the service. Other endpoints send it with a new value each time.
	header  string
	perNode bool
	shared  bool
}

var (
	groupShare   = object{"max_rate": groupRate, "@scope": "group"}
	sharedKind   = limitKind{path: "/share", endpoint: object{"qos/ratelimit/router": groupShare}, shared: true}
	onRedisKind  = limitKind{path: "/redis", endpoint: object{"qos/ratelimit/router/redis": object{"connection_name": "r", "max_rate": groupRate}}}
	serviceNames = []string{"X-Local", "X-Redis"}
)

func limitsConfig(t *testing.T, redis *testkit.Redis, kinds ...limitKind) object {
	host := startBackends(t).healthy.URL
	var endpoints []object
	for _, k := range kinds {
		endpoints = append(endpoints, object{"endpoint": k.path, "extra_config": k.endpoint, "backend": []object{{"host": []string{host}, "url_pattern": "/", "extra_config": k.calls}}})
	}
	conf, extra := drillConfig(endpoints...), object{"router": object{"disable_access_log": true}}
	conf["extra_config"] = extra
	if redis != nil {
		extra["redis"] = object{"connection_pools": []object{{"name": "r", "address": redis.Addr}}}
	}
	return conf
}

type limitedRequest struct {
	sent   time.Time
	took   time.Duration
	status int
}

// limitLoad sends offeredRate requests a second to each endpoint, until the test ends.
type limitLoad struct {
	*service
	kinds []limitKind

	mu   sync.Mutex // guards done
	done map[string][]limitedRequest
}

func startLimitLoad(s *service, kinds ...limitKind) *limitLoad {
	l := &limitLoad{service: s, kinds: kinds, done: map[string][]limitedRequest{}}
	var requests sync.WaitGroup
	s.t.Cleanup(requests.Wait)
	requests.Go(func() {
		for due := time.Now(); s.t.Context().Err() == nil; time.Sleep(time.Until(due)) {
			due = due.Add(time.Second / offeredRate)
			for _, k := range kinds {
				requests.Go(func() { l.send(k) })
			}
		}
	})
	return l
}

func (l *limitLoad) send(k limitKind) {
	var header []string
	for _, name := range serviceNames {
		header = append(header, name, rand.Text())
	}
	if k.header != "" {
		header = append(header, k.header, "one client")
	}
	sent := time.Now()
	status := l.request(http.MethodGet, k.path, header...)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done[k.path] = append(l.done[k.path], limitedRequest{sent, time.Since(sent), status})
}

// between returns the requests to k that were sent in a period, and how many were allowed.
func (l *limitLoad) between(k limitKind, from, to time.Time) (requests []limitedRequest, allowed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.done[k.path] {
		if !r.sent.Before(from) && r.sent.Before(to) {
			requests = append(requests, r)
			if r.status == http.StatusOK {
				allowed++
			}
		}
	}
	return requests, allowed
}

// during logs allowed against configured requests while scene runs. Shares may be off by tolerance,
// and Redis by 3 %. Limits per node must not exceed their sum.
func (l *limitLoad) during(name string, tolerance float64, scene func()) {
	l.t.Helper()
	from := time.Now()
	scene()
	to := time.Now()
	time.Sleep(time.Second) // for the requests in flight
	var cells []string
	stalled := 0
	for _, k := range l.kinds {
		requests, allowed := l.between(k, from, to)
		stalled += len(slices.DeleteFunc(requests, func(r limitedRequest) bool { return r.took < time.Second/4 }))
		configured, within := groupRate*to.Sub(from).Seconds(), 0.03
		if k.perNode {
			configured = float64(nodeRate*len(l.nodes)) * to.Sub(from).Seconds()
		} else if k.shared {
			within = tolerance
		}
		cells = append(cells, fmt.Sprintf("%s %d of %.0f", k.path, allowed, configured))
		if off := float64(allowed)/configured - 1; off > within || off < -within && !k.perNode {
			l.t.Errorf("%s: %s allowed %d requests; want %.0f within %.0f %%", name, k.path, allowed, configured, 100*within)
		}
	}
	l.t.Logf("%s, %.0f s: %s", name, to.Sub(from).Seconds(), strings.Join(cells, ", "))
	if stalled > 0 {
		l.t.Logf("%d of these requests took over 250 ms; the machine is too busy for exact figures", stalled)
	}
}

func lasting(d time.Duration) func() { return func() { time.Sleep(d) } }

// favor makes HAProxy send 90 % of the requests to one node, or as many to each if hot is nil.
func (l *limitLoad) favor(hot *node) {
	for i, n := range l.nodes {
		weight := 1
		if n == hot {
			weight = 9 * (len(l.nodes) - 1)
		}
		if err := l.proxy.command(fmt.Sprintf("set server gateways/gw%d weight %d", i+1, weight)); err != nil {
			l.t.Fatal(err)
		}
	}
}

// settles waits until the shared limit has been within 10 % for five seconds, and logs when those began.
func (l *limitLoad) settles(after string) {
	l.t.Helper()
	const window = 5 * time.Second
	began := time.Now()
	for time.Sleep(window + time.Second); ; time.Sleep(time.Second) {
		from := time.Now().Add(-window - time.Second)
		_, allowed := l.between(sharedKind, from, from.Add(window))
		if took := from.Sub(began); took > sharesFollowWithin {
			l.t.Fatalf("%v after %s, the group allows %d requests in %v:\n%s", sharesFollowWithin, after, allowed, window, l.must("shares"))
		} else if math.Abs(float64(allowed)/(groupRate*window.Seconds())-1) <= 0.1 {
			l.t.Logf("after %s, the total was within 10 %% from second %.0f on", after, took.Seconds())
			return
		}
	}
}

func TestDrillServiceLimits(t *testing.T) {
	needDrill(t)
	kinds := []limitKind{
		{path: "/node", endpoint: object{"qos/ratelimit/router": object{"max_rate": nodeRate}}, perNode: true},
		{path: "/service", header: "X-Local", perNode: true},
		sharedKind,
		{path: "/backend-share", calls: object{"qos/ratelimit/proxy": groupShare}, shared: true},
		onRedisKind,
		{path: "/redis-client", endpoint: object{"qos/ratelimit/router/redis": object{"connection_name": "r", "client_max_rate": groupRate, "strategy": "ip"}}},
		{path: "/redis-service", header: "X-Redis"},
	}
	conf := limitsConfig(t, testkit.StartRedis(t), kinds...)
	extra := conf["extra_config"].(object)
	extra["qos/ratelimit/service"] = object{"client_max_rate": nodeRate, "strategy": "header", "key": "X-Local"}
	extra["qos/ratelimit/service/redis"] = object{"connection_name": "r", "client_max_rate": groupRate, "strategy": "header", "key": "X-Redis"}
	l := startLimitLoad(startService(t, conf), kinds...)
	time.Sleep(5 * time.Second) // until the first bursts are used up

	l.during("even traffic", 0.1, lasting(15*time.Second))
	l.during("a rollout", 0.1, func() { l.rollOut(l.renamed("second"), "--rollout", "all") })
	l.during("a fourth node", 0.25, func() { l.grow(); time.Sleep(20 * time.Second) })
	l.favor(l.nodes[0])
	l.settles("90 % of the traffic went to one node")
	l.during("90 % on one node", 0.1, lasting(15*time.Second))
	l.favor(l.nodes[1])
	l.settles("that traffic shifted to another node")
	l.during("90 % on the other", 0.1, lasting(15*time.Second))
	t.Logf("binnacle shares:\n%s", l.must("shares"))
	l.manager.kill(t)
	l.during("no manager, last shares", 0.1, lasting(28*time.Second))
	l.during("no manager, at least equal shares", 0.2, lasting(15*time.Second))
	l.during("the manager returns", 0.25, func() { l.runManager(); time.Sleep(sharesFollowWithin) })
	l.during("afterwards", 0.1, lasting(10*time.Second))
}

// TestDrillServiceShareOfACanary moves the traffic to a canary, whose share then refuses most of it.
func TestDrillServiceShareOfACanary(t *testing.T) {
	needDrill(t)
	l := startLimitLoad(startService(t, limitsConfig(t, nil, sharedKind)), sharedKind)
	time.Sleep(15 * time.Second)
	l.rollOut(l.renamed("second"), "--rollout", "steps", "--steps", "1/30s,100%/0s", "--wait=false")
	var rollout api.Rollout
	read := func() { rollout = must(l.client.Rollout(t.Context(), "r2")) }
	testkit.WaitFor(t, "the canary has the revision", func() bool { read(); return len(rollout.Confirmed) > 0 })
	canary := must(l.client.Node(t.Context(), rollout.Confirmed[0])).Name
	l.favor(l.nodes[slices.IndexFunc(l.nodes, func(n *node) bool { return n.name == canary })])
	l.settles("90 % of the traffic went to the canary")
	l.favor(nil) // so that the control has enough requests for a verdict
	testkit.WaitFor(testkit.Within(t, 5*time.Minute), "the rollout ends", func() error {
		read()
		if rollout.Ended.IsZero() {
			return fmt.Errorf("it is %s: %s", rollout.State, rollout.Reason)
		}
		return nil
	})
	t.Logf("the rollout is %s after %.0f s", rollout.State, rollout.Ended.Sub(rollout.Started).Seconds())
	if rollout.State != api.RolloutCompleted {
		t.Errorf("the gate blamed the canary: %s", rollout.Reason)
	}
}

func TestDrillServiceSharesInAManagerGroup(t *testing.T) {
	needDrill(t)
	s := startService(t, limitsConfig(t, nil, sharedKind), "--name", "a")
	g := newManagerGroup(s.cluster)
	g.invite("b", s.cluster)
	g.await("b is a non-voting copy", "a", "b")
	g.invite("c", s.cluster)
	leader := g.await("3 managers: any one may fail", "a", "b", "c")
	l := startLimitLoad(s, sharedKind)
	l.favor(l.nodes[0])
	l.settles("90 % of the traffic went to one node")
	l.during("three managers", 0.1, lasting(10*time.Second))
	l.during("the leader is killed", 0.1, func() { g.by[leader].manager.kill(t); time.Sleep(sharesFollowWithin) })
	s.base = g.by[g.except(leader)[0]].base
	l.favor(l.nodes[1])
	l.settles("a shift under the new leader")
	l.nodes[1].kill(t)
	l.settles("the busiest node was killed")
	t.Logf("binnacle shares:\n%s", l.must("shares"))
}

func TestDrillServiceRedisFails(t *testing.T) {
	needDrill(t)
	allowing := limitKind{path: "/allowing", endpoint: object{"qos/ratelimit/router/redis": object{"connection_name": "r", "max_rate": groupRate, "on_failure_allow": true}}}
	redis := testkit.StartRedis(t)
	l := startLimitLoad(startService(t, limitsConfig(t, redis, onRedisKind, allowing)), onRedisKind, allowing)
	time.Sleep(3 * time.Second)
	for _, fault := range []struct {
		name       string
		begin, end func()
	}{{"killed", redis.Kill, redis.Start}, {"hanging", redis.Hang, redis.Resume}} {
		fault.begin()
		from := time.Now()
		time.Sleep(10 * time.Second)
		to := time.Now()
		time.Sleep(time.Second)
		for _, k := range l.kinds {
			requests, allowed := l.between(k, from, to)
			var longest time.Duration
			waited := 0
			for _, r := range requests {
				longest = max(longest, r.took)
				if r.took > 200*time.Millisecond {
					waited++
				}
			}
			t.Logf("Redis %s: %s allowed %d of %d requests; %d waited, the longest %v", fault.name, k.path, allowed, len(requests), waited, longest.Round(time.Millisecond))
			testkit.Target(t, "a request without Redis", longest, time.Second)
			if all := k.path == allowing.path; all && allowed != len(requests) || !all && allowed != 0 {
				t.Errorf("%s does not follow on_failure_allow", k.path)
			}
		}
		fault.end()
		back := time.Now()
		testkit.WaitFor(t, "the limit works again", func() bool { _, allowed := l.between(onRedisKind, back, time.Now()); return allowed > 0 })
		t.Logf("the first request passed %.1f s after Redis was back", time.Since(back).Seconds())
		time.Sleep(4 * time.Second)
		l.during("Redis is back", 0, lasting(10*time.Second))
	}
}
