package alerting

import (
	"cmp"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// Compare orders alerts as people read them: the most severe first, and the alerts
// of one rule together.
func Compare(a, b api.Alert) int {
	order := []api.Severity{api.Critical, api.Warning, api.Info}
	return cmp.Or(
		cmp.Compare(slices.Index(order, a.Severity()), slices.Index(order, b.Severity())),
		cmp.Compare(a.Name(), b.Name()),
		cmp.Compare(a.Summary(), b.Summary()),
	)
}
