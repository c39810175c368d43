package harm

import (
	"cmp"
	"net/http"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Class is a kind of harm. Records hold these values.
type Class string

// These are the classes.
const (
	Failed     Class = "failed"
	Incomplete Class = "incomplete"
	Abandoned  Class = "abandoned"
	// Clients can cause rejections and redirects all by themselves, as scanners do. They are harm
	// only if they take the place of other requests.
	Rejected   Class = "rejected"
	Redirected Class = "redirected"
	// Refused is a rejection that hits clients who were being served: their token has expired, or a
	// limit that all clients share is used up.
	Refused Class = "refused"
	Empty   Class = "empty"
	Slow    Class = "slow"
	Missing Class = "missing"
)

// MayBeStrangers reports whether the class needs proof that clients have lost something.
func (c Class) MayBeStrangers() bool { return c == Rejected || c == Redirected }

// A Symptom is one way in which requests are not served well.
type Symptom struct {
	Class  Class         `json:"class"`
	Reason reason.Reason `json:"reason,omitempty"`
	// Call is why the call failed, if Reason only says what followed from that.
	Call reason.Reason `json:"call,omitempty"`
	// Status is the status of the call, if it has one, and otherwise of the response.
	Status int `json:"status,omitempty"`
	// Derived says that the gateway reports no reasons.
	Derived bool `json:"derived,omitempty"`
}

// SymptomOf describes an irregular response. call is the failed call behind it, or zero.
func SymptomOf(response, call tally.Key) Symptom {
	s := Symptom{Reason: response.Reason, Status: response.Status, Derived: response.Derived}
	if call.Status >= http.StatusBadRequest {
		s.Status = call.Status
	}
	if call.Reason != s.Reason {
		s.Call = call.Reason
	}
	switch kind := s.Reason.Describe().Kind; {
	case response.Empty:
		return Symptom{Class: Empty}
	case s.Reason == "":
		return Symptom{Class: Redirected}
	case kind == reason.Abandoned:
		s.Class = Abandoned
	case s.Reason == reason.TokenExpired, s.Reason == reason.BackendStatus && s.Status == http.StatusTooManyRequests,
		s.Reason == reason.RateLimitShare, s.Reason == reason.RateLimit && s.Status >= http.StatusInternalServerError:
		s.Class = Refused
	case kind == reason.Rejected, s.Status/100 == 4 && s.Reason != reason.BreakerOpen:
		s.Class = Rejected
	case s.Reason == reason.Incomplete:
		s.Class = Incomplete
	default:
		s.Class = Failed
	}
	return s
}

// OfCall reports whether a failed call can be behind the symptom.
func (s *Symptom) OfCall() bool { return s.Class == Failed || s.Class == Incomplete }

// SameCall reports whether two symptoms follow from calls that fail in one way.
func (s *Symptom) SameCall(o *Symptom) bool {
	return s.OfCall() && o.OfCall() && cmp.Or(s.Call, s.Reason) == cmp.Or(o.Call, o.Reason) && (s.Status == o.Status || cmp.Or(s.Call, s.Reason) != reason.BackendStatus)
}

// OfCredentials reports whether the gateway did not recognize the client.
func (s *Symptom) OfCredentials() bool {
	return s.Reason != reason.BackendStatus && (s.Status == http.StatusUnauthorized || s.Status == http.StatusForbidden)
}

// IsClientStatus reports whether a backend has responded with a 4xx that can be the client's own fault.
func (s *Symptom) IsClientStatus() bool {
	return s.Class == Rejected && s.Reason == reason.BackendStatus
}

// LacksCredentials reports whether the client has sent none.
func (s *Symptom) LacksCredentials() bool {
	return s.Reason == reason.TokenMissing || s.Reason == reason.APIKeyMissing || s.Reason == reason.CredentialsMissing
}

// IsEarned reports whether a client may be meant to be rejected: it is revoked, or over a limit.
func (s *Symptom) IsEarned() bool {
	return s.Class == Rejected && (s.Reason == reason.TokenRevoked || s.Reason == reason.QuotaExceeded || s.Status == http.StatusTooManyRequests)
}

// MayBeMistake reports whether a rejection is about the request, as a 400 or a 409 is, and not about its sender.
func (s *Symptom) MayBeMistake() bool {
	return s.Class == Rejected && !s.IsEarned() && s.Status != http.StatusUnauthorized && s.Status != http.StatusForbidden
}

// OfSharedLimit reports whether one client can cause the rejections of all.
func (s *Symptom) OfSharedLimit() bool { return s.Class == Refused && s.Reason != reason.TokenExpired }

// Matches reports whether the responses with a status and a reason have a symptom.
func (s *Symptom) Matches(status int, why reason.Reason) bool {
	if why == reason.BackendStatus {
		return (why == s.Reason || why == s.Call) && (s.Status == status || status == http.StatusInternalServerError) // as an endpoint that decodes responds
	}
	return why == s.Call || (why == s.Reason && (s.Status == status || s.OfCall() || why == reason.Incomplete))
}

// IsServed reports whether the client has got a successful response all the same.
func (s *Symptom) IsServed() bool {
	return s.Class == Slow || s.Class == Empty || s.Class == Redirected || s.Reason == reason.Incomplete
}

// MayRecur reports whether harm of a class can be usual at some times. Failures and rejections never are.
func (c Class) MayRecur() bool { return c == Slow || c == Missing || c == Redirected || c == Empty }
