package harm

import (
	"cmp"
	"math"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// A Cause is one symptom at one place. It is recorded with its incident, so that a restart does not make it usual.
type Cause struct {
	Place   Subject `json:"place"`
	Symptom Symptom `json:"symptom"`
	// Usual is the share of the symptom at the place. For a silence it is the rate.
	Usual float64 `json:"usual,omitempty"`
	// Onset is the tick that saw it first. It began up to ReportDelay earlier.
	Onset time.Time `json:"onset"`
	// Share is the part of the place's requests that it harms at present.
	Share    float64 `json:"share,omitempty"`
	Critical bool    `json:"critical,omitempty"`
	// Rate is set only for a silence, and is that of the requests before it.
	Rate float64 `json:"rate,omitempty"`
	// IdleSince is the end of its last harm, if its place has had no request since.
	IdleSince time.Time `json:"idle_since,omitzero"`
	// NeverBegan is set for an absence whose Rate is that of earlier days.
	NeverBegan bool `json:"never_began,omitempty"`
}

// A Finding is what a cause looks like at one tick. It shares no memory with the detector.
type Finding struct {
	Cause
	// ID tells its cause from all others of this process.
	ID        int
	Beginning Beginning
	// Until is the end of the latest report with its harm.
	Until time.Time
	// Harmed counts its requests. Arrived counts those that have come during a silence.
	Harmed, Arrived float64
	// Over says that it has ended, and Accepted that it has done so by becoming usual.
	Over, Accepted bool
	// Ending says why it is over, if that is no recovery.
	Ending string
	// EndpointShare is the harmed share at the harmed endpoints.
	EndpointShare float64
	// MayBeCritical is false for harm that never is, and while it may be one of its backend's usual bursts.
	MayBeCritical bool
	// IsImminent says that it is not critical, but will be within BlockLength at its present pace.
	IsImminent bool
	// CalmSince is the end of the latest report with harm, if a later one has served its endpoints.
	CalmSince time.Time
	// Reach is the part of its group's requests that it harms.
	Reach    float64
	Harmless bool
	// IsOnTop says that it is a limit which rejects only requests that come on top of the usual ones.
	IsOnTop bool
	// Confined says that only its nodes are harmed.
	Confined bool
	// IsLate says that most of its harm has arrived late.
	IsLate bool
	// IsRestored says that the history has it from before a restart, and no timely report has shown it since.
	IsRestored bool
	// Flood is the digest of the flooder, if there is one.
	Flood string
	// Limits has the endpoints that it can harm, with the durations from which their requests are slow.
	Limits map[Subject]float64
	// Change is set after the detector has returned it.
	Change Change
	// Endpoints, Backends and Nodes have the harmed ones, the worst first.
	Endpoints, Backends, Nodes []Hit
	// Callees has the backends that all those endpoints call, whether or not they are to blame.
	Callees   []binnacle.BackendID
	Consumers map[string]float64 // by digest
	// Took and Usually are durations of the worst endpoint in seconds, if it is slow.
	Took, Usually float64
	// Status is the status of the latest harmed response.
	Status int
}

// A Hit is a subject with its requests per second.
type Hit struct {
	Subject
	Ratio
}

// SlowFrom returns a duration between the usual one of a slow finding and its present one.
func (f *Finding) SlowFrom() time.Duration {
	const shortest = 50 * time.Millisecond

	between := time.Duration(math.Sqrt(f.Usually*f.Took) * float64(time.Second))
	return max(between.Round(time.Millisecond), shortest)
}

// HarmsClients reports whether a finding has requests that arrived, and whose clients have not earned what they got.
func (f *Finding) HarmsClients() bool { return !f.Harmless && !f.IsOnTop && f.Symptom.Class != Missing }

// HarmKind returns what the clients of a finding have got.
func (f *Finding) HarmKind() api.HarmKind {
	switch s := f.Symptom; s.Class {
	case Failed, Slow, Missing, Empty, Redirected: // Their names are those of their kinds.
		return api.HarmKind(s.Class)
	default:
		return KindOf(cmp.Or(f.Status, s.Status), s.Reason)
	}
}

// KindOf returns what the client of a response with a status and a reason has got.
func KindOf(status int, why reason.Reason) api.HarmKind {
	switch result := why.Result(status); {
	case why == reason.Incomplete:
		return api.HarmIncomplete
	case result == reason.Abandoned:
		return api.HarmUnanswered
	case result == reason.Rejected:
		return api.HarmRejected
	case result == reason.ClientError:
		return api.HarmClientError
	}
	return api.HarmFailed
}

// BeganAsPartialLoss reports whether too many requests have arrived during a silence to say that none did.
func (f Finding) BeganAsPartialLoss() bool {
	// The first exports of a silence can have requests from before it, and a few are always under way.
	const firstExports, fewShare = 2, 0.05

	return f.Arrived > f.Rate*firstExports*ExportInterval.Seconds()+fewShare*f.Harmed
}
