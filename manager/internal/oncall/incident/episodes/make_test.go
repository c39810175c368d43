package episodes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestThePackageHasNoClockLockOrIO(t *testing.T) {
	impure := regexp.MustCompile(`time\.(Now|Since|Until|Sleep|After|Tick)\(|"(context|io|os|sync|sync/atomic|log/slog|math/rand/v2)"|\bgo func|\bchan\b`)
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("got the files %q, %v", files, err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := impure.Find(text); found != nil && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s has %s", name, found)
		}
	}
}

func TestFactsAndStatesArePlainData(t *testing.T) {
	testkit.PlainData[Facts](t, "backendnames.scopes.directories") // It only remembers the results of a pure function.
	testkit.PlainData[State](t)
}

func TestMakeChangesNothingThatItGets(t *testing.T) {
	encode := func(s State) string {
		all := []any{s.Incidents}
		for _, e := range s.all {
			all = append(all, e.Record, len(e.findings), e.endpoints.sorted(), e.blamed)
		}
		text, err := json.Marshal(all)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	first, second := failing(1, "shop", "orders"), failing(2, "shop", "stock")
	second.Endpoints = append(second.Endpoints, first.Endpoints...)
	ended := first
	ended.Over = true
	state, now := State{}, noon
	for i, findings := range [][]harm.Finding{{first}, {ended}, {failing(3, "shop", "orders")}, {second}} {
		now = now.Add(harm.ExportInterval)
		facts := Facts{Now: now, Findings: findings}
		before := encode(state)
		next, again := Make(state, facts), Make(state, facts)
		if encode(state) != before || encode(next) != encode(again) || encode(next) == before {
			t.Fatalf("step %d: want the old state unchanged, and twice the same new one", i)
		}
		state = next
	}
}
