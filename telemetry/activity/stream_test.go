package activity

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
)

func TestVersionsOfOneLibraryAreCountedApart(t *testing.T) {
	f := newSteadyFleet(t)
	start := f.now
	report := func(version string, rate int) {
		md := (&steadyNode{id: "app", rate: rate, start: start}).export(f.now)
		md.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetVersion(version)
		feedBytes(t, f.a, binnacle.Origin{}, md, nil)
	}
	f.pass(10 * time.Second)
	report("", 100) // an earlier release kept version 1.0 under this hash
	for range 3 {
		f.stop(time.Second)
		f.pass(10 * time.Second)
		report("2.0", 1)
		report("1.0", 100)
	}
	if got := f.a.keys.get(keyID{kind: kindNode, node: "app"}).total; got != 40*101 {
		t.Errorf("got %d requests; want %d", got, 40*101)
	}
}
