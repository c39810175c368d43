package main

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestErrorOfASpanIsMaskedAndBounded(t *testing.T) {
	text := "dial postgres://app:hunter2@db/shop" + strings.Repeat(" again", 2000)
	var s span
	if err := json.Unmarshal([]byte(`{"tags": [{"key": "error", "value": true}, {"key": "otel.status_description", "value": "`+text+`"}]}`), &s); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	printCause(&out, s)
	if got := out.String(); !strings.Contains(got, "postgres://REDACTED@db/shop") || len(got) > 2*maxErrorText {
		t.Errorf("got %d bytes: %.100s", len(got), got)
	}
}
