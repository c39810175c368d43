//go:build slow

package truth

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// A tenant has one stock gateway, whose names are drawn from so few that they collide with those of the others.
type tenant struct {
	namespace, service, environment, instance string
	address                                   byte
	backends                                  []tenantBackend
	// deployed is the second at which its gateway gets a version that fails each request, or 0.
	deployed int
}

// A tenantBackend stands behind an endpoint of its own. Its times are seconds, and 0 is never.
type tenantBackend struct {
	route, namespace, name string
	host                   binnacle.BackendID
	isTraced               bool
	deployed, fails        int
}

const tenantSeconds = 420

func drawTenants(seed uint64) (all []tenant) {
	rng := rand.New(rand.NewPCG(seed, 1))
	for len(all) < 3 {
		one := tenant{
			namespace: pick(rng, "blue", "green"), service: pick(rng, "edge", "edge", "shop"), environment: pick(rng, "production", "production", "staging"),
			instance: pick(rng, "", "gw-0", "gw-0"), address: byte(1 + rng.IntN(2)), deployed: pick(rng, 0, 0, 330),
		}
		isSame := func(other tenant) bool {
			return other.namespace == one.namespace && other.service == one.service && other.environment == one.environment
		}
		if slices.ContainsFunc(all, isSame) {
			continue
		}
		hosts, namespaces := []binnacle.BackendID{"api", "ledger"}, []string{"payroll", "catalog"}
		rng.Shuffle(2, func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		for i, host := range hosts {
			one.backends = append(one.backends, tenantBackend{
				route: fmt.Sprintf("/t%d/b%d", len(all), i), host: host, namespace: namespaces[i], isTraced: rng.IntN(4) > 0,
				name: pick(rng, "api", "api", "books-"+one.environment, "unknown_service:java"), deployed: pick(rng, 0, 150),
			})
		}
		if one.deployed == 0 {
			one.backends[rng.IntN(2)].fails = pick(rng, 0, 210, 270)
		}
		all = append(all, one)
	}
	return all
}

// call returns the request to a backend at some second.
func (b tenantBackend) call(second int, isBroken bool) tracedCall {
	got := served
	if isBroken || b.fails > 0 && second >= b.fails {
		got = unavailable
	}
	c := tracedCall{route: b.route, host: b.host, port: 8080, status: got.status, callStatus: got.call}
	version := "1" + b.route
	if b.deployed > 0 && second >= b.deployed {
		version = "2" + b.route
	}
	if b.isTraced {
		c.backend = map[string]any{"service.name": b.name, "service.namespace": b.namespace, "service.version": version, "service.instance.id": "gw-0"}
	}
	return c
}

// playTenants returns all that the manager says of each tenant, without the names that it may qualify.
func playTenants(t *testing.T, all []tenant) (views []string) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(10 * time.Hour)
		m := newManager(t, false)
		m.learnNames()
		m.start()
		var gateways []*stockGateway
		for _, one := range all {
			l := &link{t: t, origin: binnacle.Origin{Peer: netip.AddrFrom4([4]byte{192, 0, 2, one.address})}, manager: m, turn: make(chan struct{}, 1)}
			g := &stockGateway{gateway: &gateway{link: l}, t: t, interval: 10 * sec, turn: make(chan struct{}, 1), version: "1"}
			g.namespace, g.service, g.environment, g.instance = one.namespace, one.service, one.environment, one.instance
			g.start()
			gateways = append(gateways, g)
		}
		rng := rand.New(rand.NewPCG(1, 1))
		for second := range tenantSeconds {
			time.Sleep(sec)
			for i, g := range gateways {
				if second > 0 && second == all[i].deployed {
					g.version = "2"
					g.restart()
				}
				spans := ptrace.NewTraces()
				for _, b := range all[i].backends {
					g.serveTraced(spans, rng, b.call(second, g.version == "2"))
				}
				m.postSpans(spans, g.link.origin.Peer)
			}
		}
		time.Sleep(25 * sec)
		for _, one := range all {
			views = append(views, one.viewAt(m))
		}
		for _, g := range gateways {
			g.stop()
		}
		m.stop()
	})
	return views
}

func (one tenant) viewAt(m *manager) string {
	var b strings.Builder
	own := get[api.TrafficList](m, "/v1/traffic?by=endpoint&since=1h&route=%s", one.backends[0].route).Rows[0].Group
	group := "group=" + filter.GroupText(own)
	for _, row := range get[api.TrafficList](m, "/v1/traffic?by=endpoint&since=1h&%s", group).Rows {
		fmt.Fprintf(&b, "%s has %d requests, of which %d failed\n", row.Route, row.Requests, row.Errors)
	}
	for _, row := range get[api.TrafficList](m, "/v1/traffic?by=backend&since=1h&%s", group).Rows {
		isOfOtherEnvironment := strings.Contains(row.Service, "books-") && !strings.HasSuffix(row.Service, one.environment)
		fmt.Fprintf(&b, "%s has %d calls, and a foreign name: %t\n", row.Backend, row.Requests, isOfOtherEnvironment)
	}
	fmt.Fprintf(&b, "%d gateways are listed\n", len(get[api.List[api.Node]](m, "/v1/nodes?%s", group).Items))
	for _, d := range get[api.List[api.Deploy]](m, "/v1/deploys?backends=true&%s", group).Items {
		fmt.Fprintf(&b, "a deploy from %s to %s has the verdict %q\n", d.PreviousVersion, d.Version, d.Result)
	}
	for _, in := range get[api.List[api.Incident]](m, "/v1/incidents?%s", group).Items {
		fmt.Fprintf(&b, "the incident %s of %d endpoints blames %v", in.Kind, in.EndpointCount, in.Backends)
		if in.BackendDeploy != 0 {
			fmt.Fprintf(&b, " after the version %s", get[api.Deploy](m, "/v1/deploys/%d", in.BackendDeploy).Version)
		}
		b.WriteByte('\n')
	}
	lines := m.inboxes.read(chatHost)
	for _, backend := range one.backends {
		fmt.Fprintf(&b, "the chat has heard of %s: %t\n", backend.route, slices.ContainsFunc(lines, func(l line) bool { return l.has("GET " + backend.route) }))
	}
	routes := map[string]bool{}
	q := api.RequestQuery{Filters: services.Encode(filter.OfGroup(own)), Until: time.Now(), Limit: 100}
	check(m.t, m.scanner().Scan(m.t.Context(), q, func(r api.KeptRequest, _ ptrace.Traces) bool {
		routes[r.Route] = true
		return true
	}))
	fmt.Fprintf(&b, "its requests have the routes %v\n", routes)
	return strings.Join(slices.Sorted(strings.Lines(b.String())), "")
}

// TestNamesakesChangeNothing plays each tenant beside the others, and alone.
func TestNamesakesChangeNothing(t *testing.T) {
	const leastSeeds = 3

	for seed := *firstSeed; seed < *firstSeed+max(*seedCount, leastSeeds); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			all := drawTenants(seed)
			for i, together := range playTenants(t, all) {
				if alone := playTenants(t, all[i:i+1])[0]; together != alone {
					t.Errorf("tenant %d of %+v:\nbeside the others:\n%s\nalone:\n%s", i, all, together, alone)
				}
			}
		})
	}
}
