package episodes

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// Facts are all that Make knows beside its last result. It changes none of them.
type Facts struct {
	Now time.Time

	// Findings has the causes that last or have just ended. One that it lacks goes on.
	Findings       []harm.Finding
	Burns          []Burn
	SteadyFindings map[Rule]SteadyFinding
	// Gateways has the groups that are expected to report. It counts only if HearsAll is set.
	Gateways []Gateways
	HearsAll bool

	// Counted answers the Questions of the last result. LastLate is when a late export last came.
	Counted  map[binnacle.Group]*Counted
	LastLate time.Time
	// These answer the Lookups, CauseSearches and Inquiries of the last result, by the ID of the episode.
	Changes   map[int]harm.Change
	Causes    map[int]TracedCause
	Sightings map[int]Sighting
	// Agents has the user agent that the harmed requests of an incident share, and Users their number. Both go
	// by its Serial.
	Agents map[int]string
	Users  map[int]int

	// BackendDeploys has the oldest first. Earlier has the incidents that can clear them.
	BackendDeploys []api.BackendDeploy
	Earlier        []*history.Record

	// Stored has the latest record of each key that is open in the history, or that the last result has.
	Stored map[string]history.Record
	Names  wording.Names
	Marks  importance.Table
	// Unmanaged has the groups whose gateways only send telemetry, and Looping those in a crash loop.
	Unmanaged, Looping map[binnacle.Group]bool
}
