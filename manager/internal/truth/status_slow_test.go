//go:build slow && !race

package truth

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// TestStatusNamesWhatIsLacking has gateways whose counts are lacking while those of others are fresh.
func TestStatusNamesWhatIsLacking(t *testing.T) {
	for name, troubles := range map[string][]trouble{
		"a replica is refused": {
			replica{},
			refusedStock{at: 129 * sec, lasting: 140 * sec},
			statusSays{179 * sec, api.Info, "the manager refuses the exports"},
			statusSays{259 * sec, api.Warning, "the manager refuses the exports"},
		},
		"a replica is cut off": {
			replica{},
			cutOffStock{at: 129 * sec, lasting: 140 * sec},
			statusSays{259 * sec, api.Info, "has stopped or is cut off"},
		},
		"a replica does not return to a manager that has restarted": {
			replica{},
			managerRestart{at: 129 * sec, lasting: 60 * sec},
			cutOffStock{at: 139 * sec, lasting: 100 * sec},
			statusSays{215 * sec, api.Info, "since the manager started"},
		},
		"new exports have overtaken a spool": {
			slowManager{response: 2 * sec},
			spool{node: 0, at: 120500 * ms, lasting: 180 * sec},
			statusSays{335 * sec, api.Info, "a spool is still due"},
		},
	} {
		t.Run(name, newScenario(1, troubles...).test)
	}
}

// cutOffStock loses the exports of the stock gateway.
type cutOffStock struct{ at, lasting time.Duration }

func (t cutOffStock) addTo(s *scenario) {
	s.holdsCounts = true
	s.cutsOffStock = true
	s.refusal = t.lasting
	s.at(t.at, func(w *world) { w.stocks[0].link.cuts.Add(1) })
	s.at(t.at+t.lasting, func(w *world) { w.stocks[0].link.cuts.Add(-1) })
}

// statusSays wants a line about late counts at some time.
type statusSays struct {
	at       time.Duration
	severity api.Severity
	words    string
}

func (want statusSays) addTo(s *scenario) {
	s.at(want.at, func(w *world) {
		lines := w.statusLines(get[struct{ Items []api.Node }](w.manager, "/v1/nodes?window=60").Items)
		if !slices.ContainsFunc(lines, func(t api.Trouble) bool { return t.Severity == want.severity && strings.Contains(t.Text, want.words) }) {
			w.manager.noteFault("got the status %v; want a line with %+v", lines, want)
		}
	})
}
