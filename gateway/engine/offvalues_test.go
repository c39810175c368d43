package engine

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// The first release served these files, and ignoring the value does what was meant.
func TestValuesThatMeanOffAreWarnings(t *testing.T) {
	f := func(l level, name, block, warning string) {
		t.Helper()
		raw := placed(name, json.RawMessage(block), l)
		faults, warnings := check(t.Context(), raw)
		if len(faults) > 0 || !strings.Contains(fmt.Sprint(warnings), warning) {
			t.Errorf("%s: %s: got faults %v and warnings %v; want only a warning with %q", name, block, faults, warnings, warning)
		}
	}
	const ignored = "this value is ignored"
	for _, off := range []string{`false`, `0`, `""`, `"false"`, `"0"`, `[]`} {
		f(atEndpoint, "proxy", off, ignored)
		f(atEndpoint, "proxy", `{"static": `+off+`}`, ignored)
		f(atBackend, "backend/http", off, ignored)
		f(atBackend, "backend/http/client", off, ignored)
		f(atBackend, "backend/graphql", off, ignored)
		f(atEndpoint, "proxy", `{"max_payload": `+off+`}`, "max_payload")
		f(atEndpoint, "qos/unheard-of", off, "turned off")
		f(atBackend, "ai/llm", off, "turned off")
	}
	f(atEndpoint, "proxy", `{"sequential": "false"}`, ignored)
	f(atBackend, "proxy", `{"flatmap_filter": {}, "shadow": 0}`, ignored)
	f(atBackend, "backend/http", `{"return_error_details": false}`, ignored)
	f(atBackend, "backend/http", `{"return_error_details": false, "return_error_code": true}`, "return_error_code is ignored")
	f(atBackend, "backend/graphql", `{"type": "query", "query": "{a}", "variables": []}`, "whole block is ignored")
}

func TestDurationThatMeansOff(t *testing.T) {
	raw := []byte(`{"version": 3, "cache_ttl": "off", "read_timeout": "false"}`)
	if faults, warnings := check(t.Context(), raw); len(faults) > 0 || len(warnings) != 2 {
		t.Errorf("got faults %v and warnings %v; want two warnings", faults, warnings)
	}
	if s, err := SettingsOf(raw); err != nil || s.ReadTimeout != 0 {
		t.Errorf("got the read timeout %v, %v; want none", s.ReadTimeout, err)
	}
}

func TestIgnoringMustNotChangeTheMeaning(t *testing.T) {
	f := func(l level, name, block string) {
		t.Helper()
		if len(Check(t.Context(), placed(name, json.RawMessage(block), l))) == 0 {
			t.Errorf("%s: %s is accepted", name, block)
		}
	}
	f(atEndpoint, "proxy", `{"sequential": "true"}`)
	f(atBackend, "backend/http", `{"return_error_details": true}`)
	f(atBackend, "proxy", `{"shadow": "false", "flatmap_filter": [{"type": "move", "args": ["a"]}]}`)
	f(atService, "router", `{"forwarded_by_client_ip": "false"}`) // its default is true
	f(atEndpoint, "auth/validator", `[]`)
	f(atEndpoint, "qos/unheard-of", `{}`)
}
