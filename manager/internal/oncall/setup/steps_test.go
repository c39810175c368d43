package setup

import (
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestVersionsStep(t *testing.T) {
	f := func(want bool, facts Facts) {
		t.Helper()
		if got := versionsStep(facts).Done; got != want {
			t.Errorf("%+v: got done %v; want %v", facts, got, want)
		}
	}
	f(false, Facts{})
	f(true, Facts{HasManagedNodes: true})
	f(true, Facts{Versions: []string{"1.4.0", "a0189461", "2.1.0", "2027.1.2"}})
	for _, unnamed := range []string{"", "undefined", "2.9.4", "2.13.8-ee", "3.0.3", binnacle.Version} {
		f(false, Facts{HasManagedNodes: true, Versions: []string{"1.4.0", unnamed}})
	}
}
