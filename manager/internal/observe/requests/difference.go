package requests

import (
	"fmt"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// This file says why a search finds other requests than were counted.

const (
	whySampled = "Nodes trace failed, rejected and unusually slow requests up to a limit, and a sample of the others. " +
		"A stock KrakenD traces the share that its trace_sample_rate says."
	whyLate      = "The newest traces may not have arrived yet."
	whyUncounted = "The counts may not have the newest requests yet."
	whyEdges     = "Gateways count requests at their ends and in intervals, so those at the edges of a range can differ."
	whyEstimated = "The count is an estimate, which leaves out the usual requests that look the same."
	whyLost      = "The counts lack requests, because an export was lost."
)

// explainDifference returns RequestSummary.Difference. count is nil if it is not known.
func (a API) explainDifference(q *question, s *api.RequestSummary, count *api.HarmCount) string {
	// Exports of spans and of counts arrive within this time.
	const arrival = time.Minute

	isRecent := q.Until.IsZero() || time.Since(q.Until) < arrival
	found := uint64(s.Requests)
	var sentences []string
	add := func(holds bool, text string) {
		if holds {
			sentences = append(sentences, text)
		}
	}
	switch {
	case count == nil:
		add(true, "The list can lack requests.")
	case found == count.Requests:
		return ""
	case found < count.Requests:
		add(true, fmt.Sprintf("The list can show %s of %s counted %s.", words.Exact(s.Requests), written(count), words.Agree(count.Requests, "request", "requests")))
	default:
		add(true, fmt.Sprintf("The list has %s, and the count is %s.", words.Plural(s.Requests, "request"), written(count)))
		add(count.Certainty == api.About, whyEstimated)
		add(count.Certainty == api.AtLeast, whyLost)
		add(isRecent, whyUncounted)
		add(len(sentences) == 1, whyEdges)
		return strings.Join(sentences, " ")
	}
	expired := time.Now().Add(-a.Retention)
	hasExpired := a.Retention > 0 && q.Since.Before(expired)
	haveAllExpired := hasExpired && !q.Until.IsZero() && q.Until.Before(expired)
	add(s.IsPartial, "The search has read only those since "+jaegerapi.StopText(s.Since)+".")
	add(hasExpired, "The traces from before "+utcMinute(expired)+" have expired.")
	add(!haveAllExpired, whySampled)
	add(isRecent && count != nil, whyLate)
	add(q.hasEnd && count != nil && q.selected == nil, whyEdges)
	return strings.Join(sentences, " ")
}

func written(c *api.HarmCount) string { return c.Certainty.Qualify(words.Exact(int(c.Requests))) }
