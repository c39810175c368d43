package agent

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// config is a revision as it was pushed, or the node's own file.
type config struct {
	ref api.RevisionRef // number 0 is the node's own file
	raw []byte
	// unavailable is set only in unavailableConfig.
	unavailable bool
}

// ownConfig returns the config for the content of the node's own file.
func ownConfig(raw []byte) config { return config{ref: api.RevisionRef{SHA256: hashOf(raw)}, raw: raw} }

// prepared is a config that is ready to serve on this node, with its history here.
type prepared struct {
	config
	effective  []byte   // merged with the own file, and with references resolved
	overridden []string // keys of the revision that the own file overrides
	// substitutions mask the values of its references; see redact.Substitutions.
	substitutions map[string]string
	// privateProxies is that of api.PlanRevision.
	privateProxies bool

	applied time.Time
	crashes []time.Time // of workers that ran it
	streak  probeStreak
	// goodUnsaved is set while it has served for long enough, but cannot be saved. No rollout waits for the disk.
	goodUnsaved *api.LedgerEntry

	hasRoutes *bool // nil until it is needed
	// protections is nil until it is needed, and then returns those of an own file, or nil.
	protections func() *api.Protections

	exemption        string // see api.Status.Exemption
	exemptionChecked bool
}
