package wording

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// describeCause says why the requests of a finding fail, and what clients get if that is another status.
func describeCause(f *harm.Finding, backends []binnacle.BackendID) string {
	text := FailureCause(f.Symptom, backends)
	if IsConverted(f.Symptom, f.Status) {
		if len(backends) == 0 {
			text = "status " + strconv.Itoa(f.Symptom.Status) + " from backends"
		}
		text += ", passed to clients as " + strconv.Itoa(f.Status)
	}
	if f.Flood != "" {
		text += ", because of a flood by one consumer"
	}
	return text
}

// IsConverted reports whether clients get a 5xx for a backend's response that is none.
func IsConverted(s harm.Symptom, clientStatus int) bool {
	isNoServerError := s.Status != 0 && s.Status < http.StatusInternalServerError
	return s.Reason == reason.BackendStatus && isNoServerError && clientStatus >= http.StatusInternalServerError
}

func backendNames(backends []binnacle.BackendID) string {
	list := Named(backends, "backend", func(b binnacle.BackendID) string { return string(b) })
	switch {
	case len(backends) == 1:
		return "backend " + list
	case len(backends) <= harm.MaxNamed:
		return "backends " + list
	}
	return list
}

// FailureCause says why requests fail, such as "connection refused (backend billing:80)".
func FailureCause(s harm.Symptom, backends []binnacle.BackendID) string {
	if s.Reason == "" {
		text := map[harm.Class]string{harm.Empty: "the body has at most two bytes", harm.Redirected: "status 3xx"}[s.Class]
		if len(backends) > 0 {
			text += " (" + backendNames(backends) + ")"
		}
		return cmp.Or(text, unreported)
	}
	if s.Reason == reason.NoRoute {
		return "the route has vanished (no route, status 404)"
	}
	isTranslated := s.Reason == reason.ClientGaveUp || s.Reason == reason.Incomplete || s.Class == harm.Refused
	isOfCalls := s.Class == harm.Failed && s.Reason != reason.Unknown
	if s.Derived && len(backends) == 0 && !isTranslated && !isOfCalls {
		return "status " + strconv.Itoa(s.Status) + "; " + unreported
	}
	why, then := cmp.Or(s.Call, s.Reason), ""
	if s.Reason == reason.BreakerOpen && why != s.Reason {
		then = ", " + s.Reason.Describe().Text
	}
	text := why.Describe().Text
	switch {
	case len(backends) == 0 && why == reason.BackendStatus && s.Status >= http.StatusBadRequest:
		text = "status " + strconv.Itoa(s.Status) + " from backends"
	case len(backends) == 0 && why == reason.NoResponse:
		text = "no response from backends"
	case len(backends) == 0:
	case why == reason.BackendStatus && s.Status >= http.StatusBadRequest:
		text = "status " + strconv.Itoa(s.Status) + " from " + backendNames(backends)
	case why == reason.ClientGaveUp:
		text += " waiting for " + backendNames(backends)
	case why == reason.BackendTimeout:
		text = "timeout of " + backendNames(backends)
	case why == reason.NoResponse:
		text = "no response from " + backendNames(backends)
	default:
		text += " (" + backendNames(backends) + ")"
	}
	return text + then
}

// latency compares that of the worst endpoint with the usual one.
func latency(f *harm.Finding) string {
	if f.Took == 0 {
		return "over twice the usual time"
	}
	// The figure comes from a histogram, whose buckets can be seconds wide.
	text := fmt.Sprintf("about %s instead of %s", duration(f.Took), duration(f.Usually))
	if len(f.Endpoints) > 1 {
		return "up to " + text
	}
	return text
}

func twoDigits(v float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 2, 64), 64) // a number that was just formatted parses
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

func duration(seconds float64) string {
	// With two digits, this many seconds would be 1000 ms.
	const roundsToSecond = 0.995

	if seconds < roundsToSecond {
		return twoDigits(1000*seconds) + " ms"
	}
	return twoDigits(seconds) + " s"
}
