package krakendfile

import (
	"regexp"
	"strconv"

	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// longNumber matches every number that a float64 could round.
var longNumber = regexp.MustCompile(`\d[\d.]{15}`)

// userData matches the pointers of the values that reach backends or clients, or are compared with theirs.
var userData = regexp.MustCompile(`(proxy/static/data|graphql/variables|json-?schema|/error_body)$`)

// restoreDigits puts the numbers of user data into the document with all their digits. The numbers
// of settings stay float64, because KrakenD's libraries ignore a setting of any other type.
func (f *File) restoreDigits() {
	var exact any
	if longNumber.Match(f.Source.JSON) && exactjson.Unmarshal(f.Source.JSON, &exact) == nil {
		withExactData("", f.Document, exact)
	}
}

// withExactData replaces the user data in rounded by that in exact, which has the same structure.
func withExactData(pointer string, rounded, exact any) any {
	if userData.MatchString(pointer) {
		return exactjson.Narrow(exact)
	}
	switch v := rounded.(type) {
	case map[string]any:
		for key := range v {
			v[key] = withExactData(pointer+"/"+EscapePointer(key), v[key], exact.(map[string]any)[key])
		}
	case []any:
		for i := range v {
			v[i] = withExactData(pointer+"/"+strconv.Itoa(i), v[i], exact.([]any)[i])
		}
	}
	return rounded
}
