package alerting

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// Compare orders alerts as people read them: the most severe first, and the alerts
// of one rule together.
func Compare(a, b api.Alert) int {
	return cmp.Or(
		cmp.Compare(rank(b.Severity()), rank(a.Severity())),
		cmp.Compare(a.Name(), b.Name()),
		cmp.Compare(a.Summary(), b.Summary()),
	)
}

// Worse reports whether a is more severe than b. An unknown severity is below all others.
func Worse(a, b api.Severity) bool { return rank(a) > rank(b) }

func rank(s api.Severity) int {
	return slices.Index([]api.Severity{api.Info, api.Warning, api.Critical}, s)
}
