//go:build slow

package truth

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// This file checks that the manager's own absence and its full disk are never the gateways' fault, nor their excuse.

func (c *company) cutAll(by int32) {
	for _, g := range []*stockGateway{c.production, c.staging, c.billing} {
		g.link.cuts.Add(by)
	}
}

// away stops the manager while a function runs.
func (c *company) away(meanwhile func()) {
	c.cutAll(1)
	c.manager.stop()
	meanwhile()
	c.manager.start()
	c.cutAll(-1)
}

// replace kills a gateway's process, and starts another.
func (g *stockGateway) replace(version string) {
	g.link.cuts.Add(1)
	g.stop()
	g.link.cuts.Add(-1)
	g.link.retries = nil
	g.version = version
	g.start()
}

func hasGap(a api.Availability, cause api.GapCause) bool {
	return slices.ContainsFunc(a.Gaps, func(g api.UsageGap) bool { return g.Cause == cause })
}

func TestAStopOfAnyLengthIsNotUnreported(t *testing.T) {
	for _, lasting := range []time.Duration{5 * sec, 35 * sec, 60 * sec, 95 * sec, 115 * sec, 125 * sec, 200 * sec} {
		t.Run(lasting.String(), func(t *testing.T) {
			inCompany(t, func(*manager) {}, func(c *company) {
				c.pass(2*time.Minute, nil)
				c.away(func() { c.pass(lasting, nil) })
				c.billing.link.cuts.Add(1) // Its exporter still waits for its next attempt.
				c.pass(lasting/2, nil)
				c.billing.link.cuts.Add(-1)
				c.pass(time.Minute, nil)
				time.Sleep(2 * step)
				for _, a := range get[api.List[api.Availability]](c.manager, "/v1/availability").Items {
					c.want(a.Service+": unreported and lost time", []float64{a.Unreported, a.Caveats.ManagerAbsent}, []float64{0, 0})
				}
				c.want("requests", c.availabilityOf("billing").Requests, len(c.billing.log))
			})
		})
	}
}

func TestTimeInWhichTheManagerRanIsNoAbsence(t *testing.T) {
	inCompany(t, func(*manager) {}, func(c *company) {
		c.pass(2*time.Minute, nil)
		c.cutAll(1)
		c.away(func() {})
		c.pass(4*time.Minute, nil)
		heir := c.manager.backUp(true) // It has what a killed manager leaves.
		c.manager.stop()
		c.pass(time.Minute, nil)
		heir.start()
		c.manager = heir.manager
		c.pass(2*time.Minute, nil)
		a := c.availabilityOf("billing")
		c.wantAbout("unreported", a.Unreported, 360)
		c.wantAbout("absent", a.Caveats.ManagerAbsent, 60)
	})
}

func TestAFullDiskIsAGapOfItsOwn(t *testing.T) {
	for name, isRestarted := range map[string]bool{"alone": false, "with a restart": true} {
		t.Run(name, func(t *testing.T) {
			inCompany(t, func(*manager) {}, func(c *company) {
				c.pass(6*time.Minute, nil)
				c.manager.freeBytes.Store(0)
				c.staging.link.cuts.Add(1)
				c.failBilling(3 * time.Minute)
				for _, want := range []string{"billing", "no gateway"} {
					if lines := c.manager.inboxes.read(chatHost); !slices.ContainsFunc(lines, func(l line) bool { return l.has(want) }) {
						c.t.Errorf("got %v on a full disk; want a line with %q", lines, want)
					}
				}
				if isRestarted {
					c.away(func() {})
				}
				c.pass(time.Minute, nil)
				c.manager.freeBytes.Store(diskSize)
				c.pass(5*time.Minute, nil)
				for _, in := range get[api.List[api.Incident]](c.manager, "/v1/incidents").Items {
					if strings.HasPrefix(in.Title, "Missing requests") {
						c.t.Errorf("got the incident %q; no traffic was missing", in.Title)
					}
				}
				time.Sleep(2 * step)

				billing := c.availabilityOf("billing")
				c.want("billing: requests, a gap of the disk, and whether it lacks any",
					[]any{billing.Requests, hasGap(billing, api.GapUnstored), !billing.IncompleteSince.IsZero()}, []any{len(c.billing.log), true, false})
				c.want("billing: unreported and lost time", billing.Unreported+billing.Caveats.ManagerAbsent+billing.Caveats.Unstored, 0)
				staging := get[api.List[api.Availability]](c.manager, "/v1/availability?environment=staging").Items[0]
				c.wantAbout("staging: unreported", staging.Unreported, 300)
				c.wantAbout("staging: unstored", staging.Caveats.Unstored, 240)
				if absent := staging.Caveats.ManagerAbsent; absent > step.Seconds() {
					c.t.Errorf("got a manager that was absent for %v s; it ran", absent)
				}
			})
		})
	}
}

func TestNoDeployPassesOnLostTime(t *testing.T) {
	busy := func(c *company, d time.Duration) {
		c.pass(d, func(int) {
			for range 10 {
				c.billing.serveOne("/invoices", served, 15*ms)
			}
		})
	}
	for name, scene := range map[string]struct {
		play func(*company)
		want string
	}{
		"a short stop": {func(c *company) {
			c.billing.replace("2")
			busy(c, 25*sec)
			c.away(func() { busy(c, 10*sec) })
		}, "pass: no harm found"},
		"an absence with failures": {func(c *company) {
			c.away(func() {
				c.failBilling(2 * time.Minute)
				c.billing.replace("2")
				busy(c, 20*sec)
			})
		}, "the manager was absent"},
		"a full disk": {func(c *company) {
			c.billing.replace("2")
			busy(c, 35*sec)
			c.manager.freeBytes.Store(0)
			c.failBilling(3 * time.Minute)
			c.manager.freeBytes.Store(diskSize)
		}, "disk was full"},
	} {
		t.Run(name, func(t *testing.T) {
			inCompany(t, func(*manager) {}, func(c *company) {
				busy(c, 5*time.Minute)
				scene.play(c)
				busy(c, 7*time.Minute)
				list := get[api.List[api.Deploy]](c.manager, "/v1/deploys").Items
				if len(list) != 1 {
					c.t.Fatalf("got the deploys %+v; want one", list)
				}
				got := string(list[0].Result) + ": " + list[0].Reason
				if !strings.Contains(got, scene.want) || strings.HasPrefix(got, "pass") != strings.HasPrefix(scene.want, "pass") {
					c.t.Errorf("got %q; want %q", got, scene.want)
				}
			})
		})
	}
}
