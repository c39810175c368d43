package preview

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// Names leave the node, and values do not. But the keys of a JSON object can be values, such as
// ids or e-mail addresses. A key is shown if a configuration has it. Otherwise it must look like
// the name of a field, stand in an object that does not look like a table, repeat no value of its
// request (see values.go), and occur in many responses (see tally.go).

// masked stands for a name that may be data.
const masked = "*"

// Names is the set of names that the configurations have.
type Names map[string]bool

// Add adds the parts of a path such as customer.email.
func (n Names) Add(path string) {
	for name := range strings.SplitSeq(path, ".") {
		n[name] = name != "" && len(name) <= maxNameBytes
	}
}

const maxNameBytes = 48

var (
	// looksLikeName allows one short number, as in address2, sha256 or X-B3-Sampled.
	looksLikeName = regexp.MustCompile(`^[@$_]?[A-Za-z][A-Za-z_-]*([A-Za-z][0-9]{1,3}([_-][A-Za-z_-]+)?)?(\[[A-Za-z_]*\])?$`)
	// looksRandom matches long runs of letters, and case that changes more often than in words.
	looksRandom = regexp.MustCompile(`[a-z]{21}|[A-Z]{21}|([A-Z]+[a-z]{1,2}){4}`)
)

func maskName(name string) string {
	if len(name) > maxNameBytes || !looksLikeName.MatchString(name) || looksRandom.MatchString(name) {
		return masked
	}
	return name
}

// maskMethod shows only standard methods, because a script can take one from a request.
func maskMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
		http.MethodConnect, http.MethodOptions, http.MethodTrace:
		return method
	}
	return masked
}

// maskParameters masks the names of query parameters that are values of s, in place.
func (n Names) maskParameters(s *sample, calls []difference) {
	for i, d := range calls {
		switch d.Kind {
		case api.DiffCallQueryLost, api.DiffCallQueryAdded, api.DiffCallQueryValue:
			if !n[d.Name] && s.repeats(d.Name) {
				calls[i].Name = masked
			}
		}
	}
}

// maxFields is the number of keys above which an object counts as a table.
const maxFields = 100

// keyedByData reports whether an object looks like a table: it is very large, many of its keys
// are no names, or its values are objects with the same fields.
func keyedByData(object map[string]any) bool {
	if len(object) > maxFields {
		return true
	}
	data, alike := 0, len(object) > 1
	var fields []string
	for key, v := range object {
		if maskName(key) == masked {
			data++
		}
		row, isObject := v.(map[string]any)
		if alike = alike && isObject && len(row) > 0; alike {
			keys := slices.Sorted(maps.Keys(row))
			alike, fields = fields == nil || slices.Equal(fields, keys), keys
		}
	}
	return alike || 4*data > len(object)
}

var (
	namesRequestID = regexp.MustCompile(`(?i)(request|trace|span|correlation)[_-]?id$`)
	// namesDuration finds durations by name, because two calls often take the same time.
	namesDuration = regexp.MustCompile(`(?i:took|elapsed|latency|timing|duration|(response|process(ing)?|query|exec(ution)?|run|server)[_-]?time|millis)|(_ms|[a-z]Ms)$`)
)

// isVolatile reports whether two values differ only because they come from two calls: they are
// ids of requests or durations, or both are the current time.
func isVolatile(name string, was, is any) bool {
	return namesRequestID.MatchString(name) || namesDuration.MatchString(name) || isNow(was) && isNow(is)
}

func isNow(v any) bool {
	const near = time.Hour
	switch v := v.(type) {
	case string:
		for _, layout := range []string{time.RFC3339Nano, http.TimeFormat} {
			if t, err := time.Parse(layout, v); err == nil {
				return time.Since(t).Abs() < near
			}
		}
		return isNow(json.Number(v))
	case json.Number:
		n, err := v.Float64()
		return err == nil && slices.ContainsFunc([]float64{1, 1e3, 1e6, 1e9}, func(perSecond float64) bool {
			age := float64(time.Now().Unix()) - n/perSecond
			return age > -near.Seconds() && age < near.Seconds()
		})
	}
	return false
}
