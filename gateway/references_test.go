package gateway

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

func TestStandaloneFillsInAllowedReferences(t *testing.T) {
	t.Setenv("SHOP_KEY", "first-secret")
	t.Setenv("OTHER", "second-secret")
	for allow, want := range map[string]struct {
		text   string
		advice int
	}{
		`null`: {"${env:SHOP_KEY} ${env:OTHER}", 2}, `"a comment"`: {"${env:SHOP_KEY} ${env:OTHER}", 3},
		`{"env": ["SHOP_*"]}`: {"first-secret ${env:OTHER}", 1}, `{"env": ["*"]}`: {"first-secret second-secret", 0},
	} {
		raw := []byte(`{"version": 3, "name": "${env:SHOP_KEY} ${env:OTHER}", "extra_config": {"@allow_references": ` + allow + `}}`)
		got, err := resolveStandalone(raw)
		if err != nil || !strings.Contains(string(got.raw), want.text) || strings.Contains(redact.New(redact.Secrets{References: got.substitutions}).Name(want.text), "secret") {
			t.Errorf("%s: got %s, %v; want %s, and masks", allow, got.raw, err, want.text)
		}
		if source, _ := krakendfile.NewSource("", raw); len(referenceAdvice(source)) != want.advice {
			t.Errorf("%s: got the advice %v; want %d", allow, referenceAdvice(source), want.advice)
		}
	}
}

func TestCheckNamesAnEmptyIssuer(t *testing.T) {
	source, _ := krakendfile.NewSource("", []byte(`{"version": 3, "extra_config": {"@allow_references": {"env": ["ISS"]}, "auth/introspection": {"issuer": "${env:ISS}"}}}`))
	for value, want := range map[string]int{"": 1, "https://a": 0} {
		t.Setenv("ISS", value)
		if got := emptyReferences(source); len(got) != want {
			t.Errorf("with %q: got the advice %v; want %d", value, got, want)
		}
	}
}
