package alerting

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

// A Notification is all that some readers are to learn of one alert. It is plain data, and is never changed.
type Notification struct {
	// Alert has the severity that the readers get, and the silences that match it now.
	api.Alert
	Readers Readers
	State   State
	// Groups has those that it concerns. It is nil for a problem of the manager, and if they are not known.
	Groups []binnacle.Group

	// Incident has its facts: times, counts, endpoints, cause and change. It is zero if the alert has none.
	Incident api.Incident
	// Former is set if it is about an earlier incident than the alert's present one, and is the id of that.
	Former string
	// AwaitsID says that the history is about to give its incident an id.
	AwaitsID bool
	// IsRetold says that the words and the times of its incident replace those of a rule which is none for incidents.
	// HasOwnSummary says that a rule for incidents has other words than its incident.
	IsRetold, HasOwnSummary bool

	// IsSilenced holds back all but the end. IsCovered holds back the start: another conversation stands for it.
	// Alertmanager gets a covered alert too, because it has its own ways to group and inhibit.
	IsSilenced, IsCovered bool
	// SparedBy has the keys of the critical incidents that harm the requests of a threshold. A receiver that has one
	// of them open is spared its start.
	SparedBy []string
	// CalmSince is when the harm was last seen, if requests have been served without it since.
	CalmSince time.Time
	// AllClear is when people are due to hear that the incident or its outage is over, or zero.
	AllClear time.Time
	// Companions has the other groups that show the same symptom. A chat waits a few seconds for their incidents.
	Companions []binnacle.Group

	// IsShared says that the whole incident has several groups. Only that of silent gateways does.
	IsShared bool
	// Returns has the groups that report again before the others, or the causes that end before the others.
	Returns []Return
	// Parts has a notification for each selection that admits only some of the groups. Of has those in a part.
	Parts []Notification
	Of    []binnacle.Group
}

// Readers say who gets a Notification.
type Readers int

// Programs get each alert for as long as it fires. People hear of a trouble once, for as long as it lasts.
const (
	Programs Readers = iota
	People
)

// A State says whether the readers of a Notification have its alert.
type State int

// A Lingering alert keeps a conversation open, and begins none.
const (
	Ended State = iota
	Lingering
	Firing
)

// A Return is the episode of a group that reports again, or one for all of a cause that has ended. Only the first
// has groups.
type Return struct {
	api.IncidentEpisode
	// AllClear is when people are due to hear of it. They hear of those of an incident by Order.
	AllClear, Order time.Time
}

// Recipients say which notifications are needed beside those of the alerts that fire.
type Recipients struct {
	Conversations []Conversation
	// Selections has the groups of each receiver for people that is limited to some.
	Selections []filter.Groups
}

// A Conversation is an alert that a receiver has not finished with.
type Conversation struct {
	api.Alert
	Readers Readers
	// IncidentID may be empty.
	IncidentID string
	// IsOpen says that the receiver is owed an end. Ended is zero while it has the alert as firing.
	IsOpen bool
	Ended  time.Time
}
