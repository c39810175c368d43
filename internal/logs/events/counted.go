package events

import (
	"fmt"

	"github.com/binnacle-project/binnacle"
)

// kinds are all kinds, for the counters that begin at 0.
var kinds = []string{
	ManagerStarted, ManagerStopped, ManagerJoined, ManagerRemoved, ManagerElected,
	StateRestored, StateConfirmed, RevocationsRecovered, StorageDamaged, NodeEnrolled, NodeRefused, NodeJoined,
	NodeAlive, NodeSuspect, NodeUnreachable, NodeDown, NodeLeft, NodeFlapping, NodeIdentityConflict,
	NodeForgotten, NodeRevoked, NodeDrained, NodeUndrained, NodeRestartOrdered, NodeRestarted, NodeDrifted,
	NodeOutOfMemory, NodeRequestsCut,
	ClusterKeyAdded, ClusterKeyEnded,
	NodeSettled, GossipKeyRotated, RevisionCreated, RevisionRefused, RolloutStarted, RolloutNodeRefused,
	RolloutQueued, RolloutStep, RolloutBake, RolloutVerdict, RolloutAsks, RolloutPaused, RolloutResumed,
	RolloutPromoted, RolloutRollingBack, RolloutReport, RolloutCompleted, RolloutFailed, RolloutAborted,
	RolloutSuperseded, LicenseInstalled, LicenseRefused, LicenseWarning, LicenseExpired, TokenCreated,
	TokenRevoked, LoginFailed, MetricsSeriesLimit, OTLPIdentityConflict, OTLPSenderRefused,
	IncidentStarted, IncidentUpdated, IncidentEnded, PreviewEnded, ReceiverRemoved, ReceiverNarrowed,
	DeployStarted, DeployRestarted, DeployPassed, DeployFailed, DeployInconclusive, DeployUpdated,
	AftermathRecovered, AftermathDismissed, BackendDeployed,
}

// beginCountingLocked creates a group's counters at 0 for all kinds. A scraper sees an
// increase only if it has an earlier sample.
func (l *Log) beginCountingLocked(g binnacle.Group) {
	if l.counted[g] {
		return
	}
	l.counted[g] = true
	for _, kind := range kinds {
		l.set.GetOrCreateCounter(counterOf(kind, g))
	}
}

func counterOf(kind string, g binnacle.Group) string {
	return fmt.Sprintf(`binnacle_events_total{kind=%q,group=%q}`, kind, g)
}
