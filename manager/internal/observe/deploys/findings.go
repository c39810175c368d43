package deploys

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// maxFindings bounds each list of a report, and maxNamed the findings in a message.
const maxFindings, maxNamed = 20, 3

// The values of api.DeployFinding.What.
const (
	whatFailing    = "failing"
	whatRejecting  = "rejecting"
	whatSlow       = "slow"
	whatVanished   = "vanished"
	whatUnanswered = "unanswered"
	whatAdmitting  = "admitting"
)

func (e *evidence) finding(endpoint string, s symptom, fresh, old counts) api.DeployFinding {
	f := api.DeployFinding{Endpoint: words.Clip(e.names[endpoint], maxText), New: fresh.sample(s), Old: old.sample(s)}
	switch {
	case e.vanished[endpoint]:
		f.What = whatVanished
	case s == failed:
		f.What = whatFailing
	case s == rejected:
		f.What = whatRejecting
	default:
		f.What = whatSlow
		f.Threshold = e.thresholds[endpoint][s-slow]
	}
	return f
}

// sortFindings puts those with the most bad requests first. Slow requests come last, because they were served.
func sortFindings(all []api.DeployFinding) {
	rank := map[string]int{whatSlow: 1}
	slices.SortFunc(all, func(a, b api.DeployFinding) int {
		return cmp.Or(
			rank[a.What]-rank[b.What],
			cmp.Compare(b.New.Bad, a.New.Bad),
			cmp.Compare(a.Endpoint, b.Endpoint),
			cmp.Compare(a.What, b.What),
			cmp.Compare(b.Threshold, a.Threshold),
		)
	})
}

// largest returns the first of the sorted findings, one for each endpoint and kind.
func largest(all []api.DeployFinding) (kept []api.DeployFinding) {
	sortFindings(all)
	for _, f := range all {
		repeats := slices.ContainsFunc(kept, func(k api.DeployFinding) bool { return k.Endpoint == f.Endpoint && k.What == f.What })
		if !repeats && len(kept) < maxFindings {
			kept = append(kept, f)
		}
	}
	return kept
}

func describeAll(all []api.DeployFinding) string { return describeEach(all, describe) }

func describeEach(all []api.DeployFinding, describe func(api.DeployFinding) string) string {
	var parts []string
	for _, f := range all[:min(len(all), maxNamed)] {
		parts = append(parts, describe(f))
	}
	if len(all) > maxNamed {
		parts = append(parts, words.Count(len(all)-maxNamed, "more finding"))
	}
	return strings.Join(parts, "; ")
}

func describe(f api.DeployFinding) string {
	subject := cmp.Or(f.Endpoint, "the gateway")
	switch f.What {
	case whatUnanswered:
		return fmt.Sprintf("preflights are no longer answered, which locks browsers out (%.0f of %.0f OPTIONS requests were refused, against %.0f of %.0f)", f.New.Bad, f.New.Requests, f.Old.Bad, f.Old.Requests)
	case whatAdmitting:
		return fmt.Sprintf("%s no longer responds with 401 or 403 (0 of %.0f requests, against %.0f of %.0f)", subject, f.New.Requests, f.Old.Bad, f.Old.Requests)
	case whatRejecting: // These are rejections and client errors.
		return fmt.Sprintf("%s responds with 4xx (%.0f of %.0f requests, against %.0f of %.0f)", subject, f.New.Bad, f.New.Requests, f.Old.Bad, f.Old.Requests)
	case whatVanished:
		return fmt.Sprintf("%s has vanished (about %.0f requests found no route)", subject, f.New.Bad)
	}
	if f.Old.Requests == 0 {
		return fmt.Sprintf("%s is %s (%.0f of %.0f requests, with no earlier ones to compare)", subject, f.What, f.New.Bad, f.New.Requests)
	}
	return fmt.Sprintf("%s is %s (%.0f of %.0f requests, against %.0f of %.0f)", subject, f.What, f.New.Bad, f.New.Requests, f.Old.Bad, f.Old.Requests)
}
