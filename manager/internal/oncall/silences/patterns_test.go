package silences

import (
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestOnlyNewPatternsAreBounded(t *testing.T) {
	for pattern, fits := range map[string]bool{
		`gw-[0-9a-f]{8}-\d{1,3}`:      true,
		strings.Repeat("(a|b*)", 160): true,
		"(?:ab){1000}":                true,
		`\pL+-\pL{1,8}`:               true,
		`\pL{100}`:                    false,
		"(?:abc){1000}":               false,
		"(?:(?:abc){30}){30}":         false,
		"(?:" + strings.Repeat("[a-z]b", 150) + "){1000,}": false,
	} {
		matchers := []api.Matcher{{Name: "service", Value: "shop"}, {Name: "node", Op: "!~", Value: pattern}}
		_, err := newSilence(api.SilenceRequest{Matchers: matchers, Duration: "1h", Reason: "work"}, time.Now())
		if (err == nil) != fits || err != nil && !strings.Contains(err.Error(), "matcher 2: the pattern has more than 2,000 parts") {
			t.Errorf("%.40s: got %v; want it to fit: %t", pattern, err, fits)
		}
	}
	nested := []api.Matcher{{Name: "node", Op: "=~", Value: "(gw-[0-9]{1000}){1000}"}}
	if _, err := newSilence(api.SilenceRequest{Matchers: nested, Duration: "1h", Reason: "work"}, time.Now()); err == nil || !strings.Contains(err.Error(), "may be 1,000 at most") {
		t.Errorf("nested counts: got %v; want the limit", err)
	}
	var stored silence
	if err := json.Unmarshal([]byte(`{"matchers": [{"name": "node", "op": "=~", "value": "(?:abc){1000}"}]}`), &stored); err != nil {
		t.Errorf("a stored silence: got %v; want it to open", err)
	}
}

func TestAStoredPatternIsCompiledOnDemand(t *testing.T) {
	const compiledBytes = 10 << 20 // at least
	text := `{"matchers": [{"name": "node", "op": "!~", "value": "(?:` + strings.Repeat("[a-z]b", 150) + `){1000}|gw-1"}]}`
	var before, opened runtime.MemStats
	var stored silence
	runtime.ReadMemStats(&before)
	err := json.Unmarshal([]byte(text), &stored)
	runtime.ReadMemStats(&opened)
	if took := opened.TotalAlloc - before.TotalAlloc; err != nil || took > compiledBytes {
		t.Fatalf("got %v after allocating %d bytes; want it to open without compiling", err, took)
	}
	if m := stored.matchers[0]; m.Matches("gw-1") || !m.Matches("gw-10") {
		t.Error("the negated pattern must fit all but gw-1")
	}
}
