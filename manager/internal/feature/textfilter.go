package feature

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// A TextFilter is what people type into the filter box of a list that the web UI loads only in part.
// A record must match all of its terms. web/src/filter.ts has the same rules for the other lists.
type TextFilter []term

type term struct {
	field     string // empty for any
	value     string // in lower case
	isNegated bool
}

// TextFilterParam describes the parameter that TextFilterOf reads.
func TextFilterParam(fields []string) spec.Param {
	return spec.Query("filter", spec.Text, "Selects the records that contain each of these words. Quotes keep words together, and a leading hyphen excludes. "+
		"FIELD:TEXT asks for the beginning of one field: "+strings.Join(fields, ", ")+".")
}

var filterWord = regexp.MustCompile(`(-?)((?:"[^"]*"?|[^\s"])+)`)

// TextFilterOf reads the filter of a request. A word with a colon is plain text unless it begins with one of fields.
func TextFilterOf(r *http.Request, fields []string) (f TextFilter) {
	for _, m := range filterWord.FindAllStringSubmatch(r.URL.Query().Get("filter"), -1) {
		t := term{value: strings.ToLower(strings.ReplaceAll(m[2], `"`, "")), isNegated: m[1] != ""}
		if field, value, ok := strings.Cut(t.value, ":"); ok && slices.Contains(fields, field) {
			t.field = field
			t.value = value
		}
		if t.value != "" {
			f = append(f, t)
		}
	}
	return f
}

// Matches reports whether a record matches, given the texts of its fields.
func (f TextFilter) Matches(fields map[string][]string) bool {
	return !slices.ContainsFunc(f, func(t term) bool { return t.isIn(fields) == t.isNegated })
}

func (t term) isIn(fields map[string][]string) bool {
	if t.field != "" {
		return slices.ContainsFunc(fields[t.field], func(text string) bool { return strings.HasPrefix(strings.ToLower(text), t.value) })
	}
	for _, texts := range fields {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), t.value) }) {
			return true
		}
	}
	return false
}
