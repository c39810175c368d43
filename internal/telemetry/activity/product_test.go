package activity

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// proxy records n requests as Traefik does. An empty router or service was not reached.
func (n *fakeNode) proxy(router, service, code string, count int) {
	for range count {
		n.observe("traefik_entrypoint_request_duration_seconds", map[string]any{"method": "GET", "code": code}, 0.01)
		n.observe(binnacle.MetricServerDuration, map[string]any{"http.response.status_code": code}, 0.01)
		if router != "" {
			n.observe("traefik_router_request_duration_seconds", map[string]any{"method": "GET", "code": code, "router": router, "service": service}, 0.01)
		}
		if service != "" {
			n.observe("traefik_service_request_duration_seconds", map[string]any{"method": "GET", "code": code, "service": service}, 0.01)
		}
	}
}

func TestDeclaredTraefik(t *testing.T) {
	for _, tc := range []struct {
		group            binnacle.Group
		router, endpoint string
		inTotal          uint64
	}{{"edge", "shop@file", "shop@file", 17}, {"proxy:edge", "", "orders@file", 0}} {
		synctest.Test(t, func(t *testing.T) {
			var group binnacle.Group
			blamed := 0.0
			o := countsIn("")
			o.Declared = func(string) binnacle.Group { return group }
			a := openOn(t, openStore(t, o), Options{Observe: func(x *tally.Export) {
				for _, c := range x.Irregular {
					if x.Group == tc.group && c.Backend == "orders@file" && c.Reason == reason.BackendStatus {
						blamed += c.N
					}
				}
			}})
			n := newFakeNode("t1")
			n.service, n.scope, n.process = "traefik", dialect.Traefik.Scope, ""
			for _, group = range []binnacle.Group{"", tc.group, ""} { // only the second export counts
				testkit.Step(10 * time.Second)
				n.proxy(tc.router, "orders@file", "502", 10)
				n.proxy(tc.router, "orders@file", "404", 4)
				n.proxy("", "", "404", 3)
				feed(t, a, binnacle.Origin{}, n.export(time.Now()))
			}
			testkit.Step(20 * time.Second)
			endpoints := a.Endpoints(time.Minute)
			for what, count := range map[string][2]uint64{
				"cluster":  {requests(a.Cluster(time.Minute)), tc.inTotal},
				"group":    {requests(a.Groups(time.Minute)[tc.group]), 17},
				"endpoint": {requests(endpoints[Endpoint{tc.group, "GET", tc.endpoint}]), 14},
				"no route": {requests(endpoints[Endpoint{tc.group, "GET", ""}]), 3},
				"backend":  {requests(a.Backends(time.Minute)["orders@file"]), 14},
				"blamed":   {uint64(blamed), 14},
				"sender":   {requests(a.Nodes(time.Minute)["t1"]), 3 * 17},
			} {
				if count[0] != count[1] {
					t.Errorf("%s, %s: got %d requests; want %d", tc.group, what, count[0], count[1])
				}
			}
		})
	}
}

func TestReplicasWithOneIdentity(t *testing.T) {
	for _, scope := range []string{binnacle.ScopeGateway, "io.krakend.krakend-otel"} {
		synctest.Test(t, func(t *testing.T) {
			a := open(t, Options{})
			var replicas []*fakeNode
			for range 3 {
				n := newFakeNode("same")
				n.service, n.scope, n.process, n.start = "any-name", scope, "", time.Now()
				replicas = append(replicas, n)
				for _, n := range replicas {
					testkit.Step(3 * time.Second)
					n.serve("/a", 200, 10, 0.01)
					feed(t, a, binnacle.Origin{}, n.export(time.Now()))
				}
			}
			testkit.Step(20 * time.Second)
			if got := requests(a.Cluster(time.Minute)); got != 60 {
				t.Errorf("%s: got %d requests; want 60", scope, got)
			}
		})
	}
}
