package krakendfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/api/configschema"
)

// Report collects the faults and warnings of a configuration. It words all of them, so
// that their public messages never contain a value from the file.
type Report struct {
	Faults   []api.Fault
	Warnings []api.Fault
	// Mistakes are the warnings that Mistake has added.
	Mistakes []api.Fault

	source *Source
}

// NewReport returns an empty report about a configuration.
func NewReport(s *Source) *Report { return &Report{source: s} }

// Known marks an argument of a fault as safe to publish, such as a name from one of our
// tables. All other arguments count as values from the file, which may be secret.
type Known string

// Error makes Known usable as an error whose text is public.
func (k Known) Error() string { return string(k) }

// Fault adds a reason to refuse the configuration, at a JSON pointer. The values
// among args go into the fault's detail only.
func (r *Report) Fault(stage, path, format string, args ...any) {
	r.Faults = r.add(r.Faults, stage, path, format, args)
}

// Warn adds a warning: the setting is accepted, but may not do what its author expects.
func (r *Report) Warn(path, format string, args ...any) {
	r.Warnings = r.add(r.Warnings, StageSchema, path, format, args)
}

// Mistake adds a warning about a setting that is not valid for KrakenD either, such as a misspelt key.
func (r *Report) Mistake(path, format string, args ...any) {
	r.Warn(path, format, args...)
	r.Mistakes = r.add(r.Mistakes, StageSchema, path, format, args)
}

// Advise adds a warning of [StageAdvice].
func (r *Report) Advise(path, format string, args ...any) {
	r.Warnings = r.add(r.Warnings, StageAdvice, path, format, args)
}

// moreFaults ends a list that is full.
const moreFaults = "more errors will be shown once these are fixed"

func (r *Report) add(list []api.Fault, stage, path, format string, args []any) []api.Fault {
	alike := 0 // advice is bounded apart, so that it crowds out no warning
	for _, f := range list {
		if (f.Stage == StageAdvice) == (stage == StageAdvice) {
			alike++
		}
	}
	if alike > MaxFaults {
		return list
	}
	f := api.Fault{Stage: stage, Path: path}
	f.Line, f.Column = r.source.Place(path)
	if alike == MaxFaults {
		f, format, args = api.Fault{Stage: stage}, moreFaults, nil
	}
	f.Message, f.Detail = describe(format, args)
	return append(list, f)
}

// Sort brings both lists into the order of the file.
func (r *Report) Sort() {
	line := func(f api.Fault) int {
		if f.Message == moreFaults {
			return math.MaxInt
		}
		return f.Line
	}
	for _, list := range [][]api.Fault{r.Faults, r.Warnings} {
		slices.SortStableFunc(list, func(a, b api.Fault) int {
			return cmp.Or(cmp.Compare(line(a), line(b)), cmp.Compare(a.Column, b.Column))
		})
	}
}

var (
	verb = regexp.MustCompile(`%[#+\-0-9.]*[a-zA-Z]`)
	// cutOff matches the end of a message that is meaningless without its value.
	cutOff = regexp.MustCompile(`([:,] found |: |, not )?\{?…\}?$`)
	letter = regexp.MustCompile(`[a-z]`)
)

// maxDetail bounds what is quoted of a file.
const maxDetail = 500

// describe returns a text without the values among args, and, if that is not the
// same, one with them.
func describe(format string, args []any) (message, detail string) {
	detail = fmt.Sprintf(format, args...)
	if len(detail) > maxDetail {
		detail = strings.ToValidUTF8(detail[:maxDetail], "") + "…"
	}
	next := 0
	message = verb.ReplaceAllStringFunc(format, func(verb string) string {
		arg := args[next]
		next++
		if k, ok := arg.(Known); ok {
			return fmt.Sprintf(verb, string(k))
		}
		var k Known
		if err, ok := arg.(error); ok && errors.As(err, &k) {
			return string(k)
		}
		return "…"
	})
	message = cutOff.ReplaceAllString(message, "")
	if !letter.MatchString(message) {
		message = "this value is invalid"
	}
	if message == detail {
		detail = ""
	}
	return message, detail
}

// knownKeys are the keys of the schema, which are safe to publish.
var knownKeys = sync.OnceValue(func() map[string]bool {
	var schema any
	if err := json.Unmarshal(configschema.JSON, &schema); err != nil {
		panic(fmt.Sprintf("BUG: the schema of configurations is no JSON: %v", err))
	}
	known := map[string]bool{}
	var walk func(any)
	walk = func(v any) {
		switch v := v.(type) {
		case map[string]any:
			if properties, ok := v["properties"].(map[string]any); ok {
				for k := range properties {
					known[EscapePointer(k)] = true
				}
			}
			for _, e := range v {
				walk(e)
			}
		case []any:
			for _, e := range v {
				walk(e)
			}
		}
	}
	walk(schema)
	return known
})

// Public returns faults in a form that is safe for logs and events. It removes their
// details, and cuts each path before the first key that is not in the schema.
func Public(faults []api.Fault) []api.Fault {
	out := slices.Clone(faults)
	for i := range out {
		out[i].Detail = ""
		parts := strings.Split(out[i].Path, "/")
		for j, p := range parts {
			if j > 0 && !knownKeys()[p] && strings.Trim(p, "0123456789") != "" {
				out[i].Path = strings.Join(parts[:j], "/")
				break
			}
		}
	}
	return out
}
