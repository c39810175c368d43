package alerting

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// A Story is all that a receiver learns of an alert beside its labels and annotations.
type Story struct {
	// Incident has only the groups that the receiver hears of. Its Kind is empty if the alert has none.
	api.Incident
	// HasOwnSummary says that the rule of the alert has other words than its incident.
	HasOwnSummary bool
	// IsShared says that the whole incident has several groups.
	IsShared bool
	// IsCovered says that people should not hear of the alert yet, or that another conversation stands for it.
	IsCovered bool
	// IsHeld says that the all-clear must wait, because requests may still fail.
	IsHeld bool
	// CalmSince is when the harm was last seen, if requests have been served without it since. A silence of that time
	// still holds the alert back.
	CalmSince time.Time
	// Companions has the other groups that show the same symptom. A chat waits a few seconds for their incidents, so
	// that it gets all in one message.
	Companions []binnacle.Group
}
