package krakendfile

import (
	"strings"
	"testing"
)

func nested(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }

// withAliases returns YAML that uses a text some times.
func withAliases(text string, uses int) string {
	return "version: 3\n'@text': &t " + text + "\n'@uses': [" + strings.Repeat("*t, ", uses) + "]\n"
}

// refusalOf returns why a check refuses a file, or "".
func refusalOf(text string) string {
	s, err := NewSource("", []byte(text))
	if err != nil {
		return err.(*Error).Faults[0].Message //nolint:errorlint // its only type of error
	}
	if f := Read(s, ToCheck); len(f.Faults) > 0 {
		return f.Faults[0].Message
	}
	return ""
}

func TestACheckBoundsSizeAndNesting(t *testing.T) {
	const tooLarge, tooDeep, toml = "more than 16 MiB", "levels deep", "version = 3\n"
	long := strings.Repeat("x", 250_000)
	doubling := "version: 3\n'@0': &a [x, x]\n"
	for _, name := range strings.Split("bcdefghijklmnopqrstuvwxyz", "") {
		doubling += "'@" + name + "': &" + name + " [" + strings.Repeat("*"+string(name[0]-1)+", ", 9) + "]\n"
	}
	for name, c := range map[string]struct{ text, refusal string }{
		"aliases up to the limit":     {withAliases(long, 66), ""},
		"one alias more":              {withAliases(long, 67), tooLarge},
		"a gigabyte of aliases":       {withAliases(long, 4000), tooLarge},
		"aliases of binary data":      {withAliases("!!binary "+long, 4000), tooLarge},
		"aliases of escaped text":     {withAliases("'"+strings.Repeat("<", 250_000)+"'", 20), tooLarge},
		"aliases of aliases":          {doubling, tooLarge},
		"an alias within its anchor":  {"version: 3\n'@a': &a [*a]\n", "cannot be read as YAML"},
		"many deeply indented values": {"version: 3\n'@a': " + strings.Repeat("[", 150) + strings.Repeat("1,", 100_000) + strings.Repeat("]", 150), tooLarge},
		"JSON up to the limit":        {`{"version": 3, "@a": ` + nested(maxNesting-1) + "}", ""},
		"one level more":              {`{"version": 3, "@a": ` + nested(maxNesting) + "}", tooDeep},
		"far deeper JSON":             {`{"version": 3, "@a": ` + nested(9000) + "}", tooDeep},
		"deep YAML":                   {"version: 3\n'@a': " + nested(500), tooDeep},
		"TOML up to the limit":        {toml + `"@a" = ` + nested(maxNesting-1), ""},
		"deep arrays of TOML":         {toml + "a = " + nested(500_000), tooDeep},
		"deep tables of TOML":         {toml + "a = " + strings.Repeat("{a=", 500_000), tooDeep},
		"a long dotted key":           {toml + "[" + strings.Repeat("a.", 1_000_000) + "a]", tooDeep},
		"depth after strings":         {toml + `a = ["\"", '\', """ " """, ''' ' ''', ` + nested(500_000) + "]", tooDeep},
		"many values of YAML":         {"version: 3\n'@a':\n" + strings.Repeat("- 1\n", maxValues), "1,000,000 values"},
		"many values of JSON":         {`{"version": 3, "@a": [` + strings.Repeat("1,", maxValues) + "1]}", "1,000,000 values"},
		"many endpoints":              {`{"version": 3, "Endpoints": [` + strings.Repeat("{},", maxEndpoints) + "{}]}", "20,000 endpoints"},
		"brackets that are text":      {toml + "# " + nested(20_000) + "\n" + `"@a" = "\"` + nested(20_000) + `"` + "\n'@b' = '''\n" + nested(20_000) + "'''", ""},
	} {
		got := refusalOf(c.text)
		if (got == "") != (c.refusal == "") || !strings.Contains(got, c.refusal) {
			t.Errorf("%s: got the refusal %.200q; want %q", name, got, c.refusal)
		}
	}
}

func TestAFileBeyondTheLimitsOfACheckStarts(t *testing.T) {
	for name, text := range map[string]string{
		"aliases": withAliases(strings.Repeat("x", 250_000), 70),
		"JSON":    `{"version": 3, "@a": ` + nested(9000) + "}",
		"values":  `{"version": 3, "@a": "` + strings.Repeat(",", maxValues) + `"}`,
		"TOML":    "version = 3\n\"@a\" = " + nested(1000),
	} {
		s, err := NewSourceToRun("", []byte(text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if f := Read(s, ToRun); len(f.Faults) > 0 {
			t.Errorf("%s: got %v; want no fault", name, f.Faults)
		}
		if line, _ := s.Place("/version"); line != 1 {
			t.Errorf("%s: got the version on line %d; want 1", name, line)
		}
	}
}
