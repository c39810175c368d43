package krakendfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestVersions(t *testing.T) {
	for _, c := range []struct{ version, fault, warning string }{
		{"3", "", ""},
		{"4", "", ""},
		{"2", "migration tool", ""},
		{"5", "found 5", ""},
		{`"three"`, "want a whole number", ""},
		{"1e999", "too large", ""},
	} {
		s, err := NewSource("", []byte(`{"version": `+c.version+`}`))
		if err != nil {
			t.Fatal(err)
		}
		f := Read(s, ToCheck)
		if len(f.Faults) != min(1, len(c.fault)) || !strings.Contains(fmt.Sprint(f.Faults), c.fault) || !strings.Contains(fmt.Sprint(f.Warnings), c.warning) {
			t.Errorf("version %s: got faults %v and warnings %v; want %q and %q", c.version, f.Faults, f.Warnings, c.fault, c.warning)
		}
	}
}
