//go:build slow && !race

package truth

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// incidentsOf returns those of the traffic of a service, the latest first.
func (c *company) incidentsOf(service string) []api.Incident {
	all := get[api.List[api.Incident]](c.manager, "/v1/incidents?since=24h&service=%s", service).Items
	return only(all, func(in api.Incident) bool { return len(in.Episodes) > 0 })
}

// onlyIncidentOf returns the one incident of a service.
func (c *company) onlyIncidentOf(service string) api.Incident {
	c.t.Helper()
	list := c.incidentsOf(service)
	if len(list) != 1 {
		c.t.Fatalf("%s: got the incidents %+v; want one", service, list)
	}
	return list[0]
}

// serveFor gives some gateways six requests each second.
func (c *company) serveFor(d time.Duration, gateways ...*stockGateway) {
	c.failFor(d, served, slices.Repeat(gateways, 6)...)
}

func TestQuietIsAnOutageOnlyIfNobodyExpectsIt(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		missed, declared := c.startGateway(10, "missed", ""), c.startGateway(11, "declared", "")
		defer missed.stop()
		defer declared.stop()
		c.serveFor(50*time.Minute, missed, declared)
		tried := c.startGateway(12, "tried", "")
		defer tried.stop()
		c.serveFor(15*time.Minute, missed, declared, tried)
		c.pass(5*time.Minute, nil)
		c.serveFor(3*time.Minute, missed, declared, tried)

		c.want("the end of a trial", c.onlyIncidentOf("tried").Severity, api.Warning)
		c.wantAbout("its outage", c.availabilityOf("tried").Outage.Seconds, 0)
		id := c.onlyIncidentOf("declared").ID
		(&team{t: c.t, manager: c.manager}).declareUsual(id)
		c.manager.stop()
		c.manager.start()
		c.serveFor(time.Minute, missed, declared, tried)

		c.wantAbout("the outage that nobody has declared", c.availabilityOf("missed").Outage.Seconds, 300)
		a := c.availabilityOf("declared")
		if a.Outage.Seconds != 0 || len(a.DeclaredUsual) != 1 {
			c.t.Fatalf("got %+v; want no outage, and one declaration", a)
		}
		c.want("the declaration", []string{a.DeclaredUsual[0].ID, a.DeclaredUsual[0].By}, []string{id, "test"})
		c.wantAbout("its time", a.DeclaredUsual[0].Seconds, 300)
	})
}

func TestOnlyALimitThatReplacesRequestsPages(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		everybody, flooded := c.startGateway(10, "everybody", ""), c.startGateway(11, "flooded", "")
		defer everybody.stop()
		defer flooded.stop()
		c.serveFor(10*time.Minute, everybody, flooded)
		c.pass(2*time.Minute, func(int) {
			for range 6 {
				everybody.serveOne("/parcels", limited, ms)
				flooded.serveOne("/parcels", limited, ms)
				flooded.serveOne("/parcels", served, 15*ms)
			}
		})
		c.serveFor(3*time.Minute, everybody, flooded)

		in := c.onlyIncidentOf("everybody")
		c.want("the limit for everybody", []any{in.Severity, in.Counts}, []any{api.Critical, api.HarmCounts{api.HarmRejected: 720}})
		c.want("the incidents of a flood", len(c.incidentsOf("flooded")), 0)
	})
}

func TestAFixedRuleEndsWithItsFailures(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		long, short := c.startGateway(10, "long", ""), c.startGateway(11, "short", "")
		defer long.stop()
		defer short.stop()
		fires := func(service string) bool {
			return slices.ContainsFunc(c.manager.oncall.List().Alerts(), func(a api.Alert) bool {
				return a.Name() == alerting.FleetErrorsRule && strings.HasPrefix(a.Labels["group"], service)
			})
		}
		c.passWith(10*time.Minute, long, short)
		c.pass(8*time.Minute, func(second int) {
			long.serveOne("/parcels", unavailable, 15*ms)
			short.serveOne("/parcels", map[bool]response{true: unavailable, false: served}[second >= 7*60], 15*ms)
		})
		c.want("while an incident covers the failures", fires("long"), true)

		c.passWith(2*time.Minute, long, short)
		c.want("two minutes after them", fires("long"), false)
		series, err := c.manager.pipeline.Metrics.Query(c.t.Context(), `ALERTS{alertname="BinnacleFleetErrors",group=~"long.*"}`, time.Now())
		check(c.t, err)
		c.want("the series of the rule", len(series), 1)

		for range 8 * 6 {
			c.passWith(10*sec, long, short)
			c.want("later, and after a short outage", []bool{fires("long"), fires("short")}, []bool{false, false})
		}
	})
}
