package exposition

import (
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
)

// sample is one line of the text format.
type sample struct {
	name   string
	labels []label
	value  string
}

type label struct{ name, value string }

// parseSample reads `name{label="value",…} number`. Label values may have all of Go's escapes,
// because most are written with %q.
func parseSample(line string) (s sample, ok bool) {
	line = strings.TrimSpace(line)
	end := strings.IndexAny(line, "{ ")
	if end < 0 || !model.LegacyValidation.IsValidMetricName(line[:end]) {
		return s, false
	}
	s.name, line = line[:end], line[end:]
	if rest, found := strings.CutPrefix(line, "{"); found {
		for !strings.HasPrefix(rest, "}") {
			name, after, _ := strings.Cut(rest, "=")
			quoted, err := strconv.QuotedPrefix(after)
			if name = strings.TrimSpace(name); err != nil || !model.LegacyValidation.IsValidLabelName(name) {
				return s, false
			}
			value, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
			s.labels = append(s.labels, label{name, value})
			rest = strings.TrimPrefix(after[len(quoted):], ",")
		}
		line = rest[1:]
	}
	s.value = strings.TrimSpace(line)
	_, err := strconv.ParseFloat(s.value, 64)
	return s, err == nil
}

// label returns the value of a label, or "".
func (s sample) label(name string) string {
	for _, l := range s.labels {
		if l.name == name {
			return l.value
		}
	}
	return ""
}

// Escape returns the value of a label as it stands between quotes in the text format.
func Escape(value string) string { return valueEscaper.Replace(strings.ToValidUTF8(value, "\uFFFD")) }

var valueEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// String returns the line in the text format.
func (s sample) String() string {
	if len(s.labels) == 0 {
		return s.name + " " + s.value + "\n"
	}
	pairs := make([]string, len(s.labels))
	for i, l := range s.labels {
		pairs[i] = l.name + `="` + Escape(l.value) + `"`
	}
	return s.name + "{" + strings.Join(pairs, ",") + "} " + s.value + "\n"
}
