package health

import (
	"net/url"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// healthyShare is the share of failed requests from which a service is not called healthy, also if no incident is open.
const healthyShare = 0.01

// notableShare is the share of client errors and rejections from which the sentence names them, and no longer says
// "healthy". Most APIs have some.
const notableShare = 0.1

// trafficSentence gives the health, the rate and the latency: "shop is healthy: 14 requests a second, none failed, p95 51 ms."
func (s *service) trafficSentence(lastMinute *api.TrafficList) []api.Phrase {
	minute := s.minuteOf(lastMinute)

	phrases := []api.Phrase{{Text: s.name(), Link: s.trafficLink()}, {Text: " "}}
	// unknown ends a sentence that has no figures. alone is its predicate if nothing needs attention.
	unknown := func(alone, afterTrouble string) []api.Phrase {
		if s.worst.Severity == "" {
			return append(phrases, api.Phrase{Text: alone + "."})
		}
		return append(phrases, s.trouble(), api.Phrase{Text: ": " + afterTrouble + "."})
	}
	switch {
	case s.isSilent() && s.whyUnavailable() != "":
		return append(phrases, api.Phrase{Text: servesNothing, Severity: api.Critical, Link: "/nodes"}, api.Phrase{Text: ": " + s.whyUnavailable() + "."})
	case s.predatesManager():
		return unknown(notSinceStart+", so its traffic is unknown", "it "+notSinceStart)
	case s.isSilent():
		return unknown("is not reporting, so its traffic is unknown", "no gateway reports its traffic")
	case s.seen.StoresNothing:
		return unknown("has traffic that is not known, because the manager cannot write to its disk", "the manager cannot write its counts to disk")
	case lastMinute == nil:
		return unknown("has traffic that could not be read", "its traffic could not be read")
	case s.isLate:
		return unknown("reports late, so its traffic of the last minute is not known", "its counts are late")
	case s.state(minute) == api.ServiceWaiting:
		return unknown("is waiting for its first counts, which come with the next export after a request", "")
	case minute.Traffic.Requests == 0:
		return unknown("has reported no requests in the last minute", "no requests were reported in the last minute")
	case s.worst.Severity != "":
		phrases = append(phrases, s.trouble())
	case s.state(minute) == api.ServiceFailures:
		phrases = append(phrases, api.Phrase{Text: "has failures"})
	case s.state(minute) == api.ServiceRecovering:
		phrases = append(phrases, api.Phrase{Text: "is recovering"})
	case s.state(minute) == api.ServiceRefusals:
		phrases = append(phrases, api.Phrase{Text: "is serving"})
	default:
		phrases = append(phrases, api.Phrase{Text: "is healthy"})
	}
	row := minute.Traffic
	failed := results.Count(row.Reasons, reason.Failed)
	text := ": " + s.volume(&row, lastMinute) + ", " + failures(failed, row.Requests)
	if share := refusedShare(&row); share >= notableShare {
		text += ", " + words.Number(100*share, 3) + " % got client errors or were rejected"
	}
	if l := row.Latency; l != nil {
		text += ", p95 " + words.Quantile(l.P95, l.P95Range.Min, l.P95Range.Max)
	}
	return append(phrases, api.Phrase{Text: text + "."})
}

// refusedShare returns the share of client errors and rejections in a row that has requests.
func refusedShare(row *api.TrafficRow) float64 {
	refused := results.Count(row.Reasons, reason.ClientError) + results.Count(row.Reasons, reason.Rejected)
	return min(1, float64(refused)/float64(row.Requests))
}

func (s *service) trafficLink() string {
	if s.group == "" && s.isOnly {
		return "/traffic"
	}
	return "/traffic?group=" + url.QueryEscape(filter.GroupText(s.group))
}

// trouble is the predicate of a service that needs attention.
func (s *service) trouble() api.Phrase {
	text := "needs attention"
	switch {
	case s.worst.Key == badDeployKey:
		text = "runs a deploy that failed"
	case s.worst.Incident == nil:
	case s.worst.Severity == api.Critical:
		text = "has a critical incident"
	default:
		text = "has an incident"
	}
	return api.Phrase{Text: text, Severity: s.worst.Severity, Link: s.worst.Link}
}

// volume gives the rate. A count takes its place in thin traffic, and while the data is younger than the minute.
func (s *service) volume(row *api.TrafficRow, list *api.TrafficList) string {
	count := words.Plural(int(row.Requests), "request")
	if !list.DataSince.IsZero() {
		return count + " so far"
	}
	text := count + " in the last minute"
	if row.RequestsPerSecond > 1 {
		text = words.Number(row.RequestsPerSecond, 3) + " requests a second in the last minute"
	}
	if s.lacksCounts(list) {
		return "at least " + text
	}
	return text
}

// failures gives the share of the requests that have failed. Rounding never makes it all.
func failures(failed, requests uint64) string {
	// A reason can be reported a step before its request.
	switch failed = min(failed, requests); failed {
	case 0:
		return "none failed"
	case requests:
		return "all failed"
	}
	percent := 100 * float64(failed) / float64(requests)
	return words.Number(min(percent, 99.9), 3) + " % failed"
}
