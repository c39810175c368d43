// Package words writes counts and lists for the sentences of the summary. What they say is left to
// the packages health and incident, which both import it.
package words

import (
	"strconv"
	"strings"
)

// Plural returns "1 node" or "1,200 nodes".
func Plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return Exact(n) + " " + one + "s"
}

// Exact groups the digits of a count.
func Exact(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// And joins names: "a", "a and b", "a, b and c".
func And(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
