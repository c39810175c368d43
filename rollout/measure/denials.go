package measure

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Denials is an effect in an Intent: responses with the status 401 or 403, whatever their reason.
// Operators cannot name it.
const Denials = "denials"

func isDenial(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// hasResponse reports whether requests that end with this reason and status are expected.
func (in Intent) hasResponse(r reason.Reason, status int) bool {
	return in.hasReason(r) || isDenial(status) && slices.Contains(in, Denials)
}

// AreDenials reports whether most of a cohort's requests that ended with a reason were denials. An empty
// reason stands for all. An incident needs this, because it has a reason but no status.
func AreDenials(ctx context.Context, t Telemetry, c Cohort, why reason.Reason, from, to time.Time) (bool, error) {
	rows, err := NewReader(t).read(ctx, tally.Query{Scope: c.scope(), Since: from, Until: to, Reasons: true})
	var denials, others float64
	for _, row := range rows {
		for _, f := range row.Failures {
			switch {
			case why != "" && f.Reason != why:
			case isDenial(f.Status):
				denials += f.N
			default:
				others += f.N
			}
		}
	}
	return denials > others, err
}
