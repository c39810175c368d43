package agent

import (
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/licensing"
)

// LeaseNote describes the node's lease.
type LeaseNote struct {
	*api.LeaseInfo
	// State is none, valid, warning, fallen or restored. Since is when that state began,
	// or when the agent started.
	State string    `json:"state"`
	Since time.Time `json:"since"`
	// Left is what is left of the lease, in seconds.
	Left     float64  `json:"left"`
	Plan     string   `json:"plan,omitempty"`
	Features []string `json:"features,omitempty"`
	// Limit is the fallback rate in force, in requests per second; null is none.
	Limit *float64 `json:"limit"`
	// Note explains the consequences.
	Note string `json:"note"`
	// Refused says why the newest lease offered was not taken.
	Refused string `json:"refused,omitempty"`
}

// describeStanding says what a standing means, in one sentence.
func describeStanding(s licensing.Standing) string {
	switch s.State {
	case licensing.LeaseNone:
		return "no lease: the free limits apply, " + rateText(s.Limit) + ", until a manager grants one"
	case licensing.LeaseFallen:
		return "ended: " + rateText(s.Limit) + ", no gossip, no remote configuration, until a manager grants a new one"
	case licensing.LeaseWarning:
		return fmt.Sprintf("%s left, and no manager has renewed it: the node stays a full member until then", daysText(s.Left))
	case licensing.LeaseRestored:
		return fmt.Sprintf("%s left: a full member again", daysText(s.Left))
	}
	return fmt.Sprintf("%s left: a full member without limits", daysText(s.Left))
}

func rateText(limit *float64) string {
	if limit == nil {
		return "no limit"
	}
	return fmt.Sprintf("at most %s requests per second", words.Number(*limit, 6))
}

// daysText formats a duration for people.
func daysText(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= 2*day {
		return fmt.Sprintf("%d days %d hours", d/day, d%day/time.Hour)
	}
	if d >= 2*time.Hour {
		return d.Round(time.Minute).String()
	}
	return d.Round(time.Second).String()
}

// joinDetail explains why an enrolled node is not a member.
func joinDetail(why, membership, detail string) string {
	if membership == joinMember {
		return why + "; the manager is reachable but grants no lease"
	}
	if detail == "" {
		return why
	}
	return why + "; " + detail
}
