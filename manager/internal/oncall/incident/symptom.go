package incident

import (
	"cmp"
	"net/http"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A class is a kind of harm. Records hold these values.
type class string

const (
	failed     class = "failed"
	incomplete class = "incomplete"
	abandoned  class = "abandoned"
	// Clients can cause rejections and redirects all by themselves, as scanners do. They are harm
	// only if they take the place of other requests.
	rejected   class = "rejected"
	redirected class = "redirected"
	// refused is a rejection that hits clients who were being served: their token has expired, or a
	// limit that all clients share is used up.
	refused class = "refused"
	empty   class = "empty"
	slow    class = "slow"
	missing class = "missing"
)

// mayBeStrangers reports whether the class needs proof that clients have lost something.
func (c class) mayBeStrangers() bool { return c == rejected || c == redirected }

// A symptom is one way in which requests are not served well.
type symptom struct {
	Class  class         `json:"class"`
	Reason reason.Reason `json:"reason,omitempty"`
	// Call is why the call failed, if Reason only says what followed from that.
	Call reason.Reason `json:"call,omitempty"`
	// Status is the status of the call, if it has one, and otherwise of the response.
	Status int `json:"status,omitempty"`
	// Derived says that the gateway reports no reasons.
	Derived bool `json:"derived,omitempty"`
}

// symptomOf describes an irregular response. call is the failed call behind it, or zero.
func symptomOf(response, call tally.Key) symptom {
	s := symptom{Reason: response.Reason, Status: response.Status, Derived: response.Derived}
	if call.Status >= http.StatusBadRequest {
		s.Status = call.Status
	}
	if call.Reason != s.Reason {
		s.Call = call.Reason
	}
	switch kind := s.Reason.Describe().Kind; {
	case response.Empty:
		return symptom{Class: empty}
	case s.Reason == "":
		return symptom{Class: redirected}
	case kind == reason.Abandoned:
		s.Class = abandoned
	case s.Reason == reason.TokenExpired, s.Reason == reason.BackendStatus && s.Status == http.StatusTooManyRequests,
		s.Reason == reason.RateLimitShare, s.Reason == reason.RateLimit && s.Status >= http.StatusInternalServerError:
		s.Class = refused
	case kind == reason.Rejected, s.Status/100 == 4 && s.Reason != reason.BreakerOpen:
		s.Class = rejected
	case s.Reason == reason.Incomplete:
		s.Class = incomplete
	default:
		s.Class = failed
	}
	return s
}

// ofCall reports whether a failed call can be behind the symptom.
func (s *symptom) ofCall() bool { return s.Class == failed || s.Class == incomplete }

// sameCall reports whether two symptoms follow from calls that fail in one way.
func (s *symptom) sameCall(o *symptom) bool {
	return s.ofCall() && o.ofCall() && cmp.Or(s.Call, s.Reason) == cmp.Or(o.Call, o.Reason) && (s.Status == o.Status || cmp.Or(s.Call, s.Reason) != reason.BackendStatus)
}

// ofCredentials reports whether the gateway did not recognize the client.
func (s *symptom) ofCredentials() bool {
	return s.Reason != reason.BackendStatus && (s.Status == http.StatusUnauthorized || s.Status == http.StatusForbidden)
}

func (s *symptom) lacksCredentials() bool {
	return s.Reason == reason.TokenMissing || s.Reason == reason.APIKeyMissing || s.Reason == reason.CredentialsMissing
}

// isEarned reports whether a client is meant to be rejected: it is revoked, or over its own limit.
func (s *symptom) isEarned() bool {
	return s.Class == rejected && (s.Reason == reason.TokenRevoked || s.Reason == reason.QuotaExceeded || s.Status == http.StatusTooManyRequests)
}

// mayBeMistake reports whether a rejection is about the request, as a 400 or a 409 is, and not about its sender.
func (s *symptom) mayBeMistake() bool {
	return s.Class == rejected && !s.isEarned() && s.Status != http.StatusUnauthorized && s.Status != http.StatusForbidden
}

// ofSharedLimit reports whether one client can cause the rejections of all.
func (s *symptom) ofSharedLimit() bool { return s.Class == refused && s.Reason != reason.TokenExpired }

// prior returns the share that is plausible without any history, and the least that is ever assumed.
func (s *symptom) prior() (first, least float64) {
	const (
		// A healthy service seldom fails more often than this.
		firstFailed = 0.05
		// Clients can give up many requests to a healthy service, and always cause a few symptoms.
		firstAbandoned = 0.4
		leastOfClients = 0.002
		// By its definition, the limit makes some requests slow. It is an estimate, so that share gets a
		// margin.
		slowMargin = 1.2
	)

	switch s.Class {
	case failed, incomplete:
		return firstFailed, baseShare
	case abandoned:
		return firstAbandoned, leastOfClients
	case slow:
		return 1, slowMargin * (1 - slowQuantile)
	}
	return 1, leastOfClients
}
