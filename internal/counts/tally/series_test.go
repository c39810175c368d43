package tally

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// FuzzSelector checks that the text of a query stays text in PromQL.
func FuzzSelector(f *testing.F) {
	f.Add(`"} or vector(1) #`, "/users/{id}/(\\")
	f.Fuzz(func(t *testing.T, group, route string) {
		r := reading{Query: Query{Scope: OfEndpoint(filter.OfGroup(binnacle.Group("g"+group)), "", "/"+route)}}
		if strings.ContainsRune(group+" "+route, utf8.RuneError) {
			return
		}
		text := r.selector(false, "m")
		m, err := parser.NewParser(parser.Options{}).ParseMetricSelector(text)
		if err != nil || len(m) != 3 || m[0].Value != "g"+group || !m[1].Matches("/"+route) || m[1].Matches("/"+route+"x") {
			t.Fatalf("%s: got %v, %v", text, m, err)
		}
	})
}
