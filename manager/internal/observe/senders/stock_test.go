package senders

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// trace sends a span of a replica, whose resource names an environment and a version.
func (r replica) trace(t *testing.T, s *Service, environment, version string) {
	td := ptrace.NewTraces()
	res := td.ResourceSpans().AppendEmpty()
	attrs := map[string]any{"service.name": r.service, "service.instance.id": r.id, "deployment.environment": environment, "service.version": version}
	if err := res.Resource().Attributes().FromRaw(attrs); err != nil {
		t.Fatal(err)
	}
	scope := res.ScopeSpans().AppendEmpty()
	scope.Scope().SetName("io.krakend.krakend-otel")
	scope.Spans().AppendEmpty().SetName("GET /orders")
	batch, err := wire.TracesFromPdata(td)
	if err == nil {
		_, err = s.WriteTraces(t.Context(), binnacle.Origin{Peer: replicaHost}, batch)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestAnEnvironmentThatOnlySpansName(t *testing.T) {
	for version, want := range map[string]string{
		"2.9.4": ": give each environment its own service_name", "2.11.0": ": set deploy_env in telemetry/opentelemetry", "1.7.0": "or before KrakenD 2.10",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			first := replica{"a", "admin", "", "/users"}
			old := replica{"b", "shop", "", "/orders"}
			first.send(t, s)
			counted := old.send(t, s)
			old.trace(t, s, "production", version)
			if !slices.ContainsFunc(s.Others(), func(one api.Sender) bool { return one.ID == "b" && one.Group == counted && one.Advice != "" }) {
				t.Errorf("got the senders %+v; want b in the group %q, with advice", s.Others(), counted)
			}
			if !slices.Contains(s.Groups(), api.Declaration{Service: "shop", Environment: "production", Group: counted, Position: api.PositionDerived}) {
				t.Errorf("got the groups %+v; want the spans of production in %q", s.Groups(), counted)
			}
			for range firstMetricsWithin / (15 * time.Second) {
				testkit.Step(15 * time.Second)
				old.send(t, s)
			}
			if lines := s.stockTroubles(); len(lines) != 1 || !strings.Contains(lines[0].Text, want) {
				t.Errorf("version %s: got the lines %+v; want one with %q", version, lines, want)
			}

			old.environment = "production"
			old.send(t, s)
			if lines := s.stockTroubles(); len(lines) > 0 {
				t.Errorf("with the environment in its metrics: got the lines %+v; want none", lines)
			}
		})
	}
}

func TestFirstSpansOfAnotherEnvironmentRaiseNoWarning(t *testing.T) {
	for _, untilMetrics := range []time.Duration{5 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			live := replica{"a", "shop", "", "/orders"}
			live.send(t, s)
			live.trace(t, s, "staging", "2.13.8") // Staging has the same address, and no name of its own yet.
			for waited := time.Duration(0); waited < 5*time.Minute; waited += 5 * time.Second {
				live.send(t, s)
				if waited >= untilMetrics {
					replica{"b", "shop", "staging", "/orders"}.send(t, s)
				}
				if lines := s.stockTroubles(); len(lines) > 0 {
					t.Fatalf("after %v: got the lines %+v; want none", waited, lines)
				}
				testkit.Step(5 * time.Second)
			}
		})
	}
}

func TestSpansOfARestartedStagingAreNotItsNeighbors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		plain, staging := replica{"a", "shop", "", "/orders"}, replica{"b", "shop", "staging", "/orders"}
		plain.send(t, s)
		staging.send(t, s)
		plain.trace(t, s, "staging", "2") // They have the name of the address until the first metrics arrive.
		staging.send(t, s)
		if d := s.Directory().Select(services.Named("shop", "")).Members; len(d) != 2 {
			t.Errorf("got the services %+v; want two", d)
		}
	})
}

func TestAnOverflowWarnsUntilTheGatewayRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		md := pmetric.NewMetrics()
		res := md.ResourceMetrics().AppendEmpty()
		res.Resource().Attributes().PutStr("service.name", production.service)
		res.Resource().Attributes().PutStr("service.instance.id", production.id)
		scope := res.ScopeMetrics().AppendEmpty()
		scope.Scope().SetName("io.krakend.krakend-otel")
		m := scope.Metrics().AppendEmpty()
		m.SetName(binnacle.MetricKrakendServerDuration)
		m.SetEmptyHistogram().DataPoints().AppendEmpty().Attributes().PutBool("otel.metric.overflow", true)
		batch, err := wire.FromPdata(md)
		if err == nil {
			_, err = s.WriteMetrics(t.Context(), binnacle.Origin{Peer: replicaHost}, batch)
		}
		if lines := s.stockTroubles(); err != nil || len(lines) != 1 || !strings.Contains(lines[0].Text, "failures may go unseen") {
			t.Errorf("got the lines %+v, %v; want a warning", lines, err)
		}
		production.send(t, s)
		if lines := s.stockTroubles(); len(lines) > 0 {
			t.Errorf("after a restart: got the lines %+v; want none", lines)
		}
	})
}
