package events

// Kinds of events. Each begins with what it is about. A kind once released
// keeps its name: alerts and dashboards select by it.
const (
	// ManagerStarted: a manager started.
	ManagerStarted = "manager.started"
	// ManagerStopped: a manager is shutting down.
	ManagerStopped = "manager.stopped"
	// ManagerJoined: a manager joined the manager group.
	ManagerJoined = "manager.joined"
	// ManagerRemoved: a manager was removed from the manager group.
	ManagerRemoved = "manager.removed"
	// ManagerElected: a manager became the leader of the manager group.
	ManagerElected = "manager.elected"
	// StateRestored: the control state was restored from a backup; the epoch rose.
	StateRestored = "state.restored"
	// StateConfirmed: a restored manager has ended its silence, and sends alerts and heartbeats.
	StateConfirmed = "state.confirmed"
	// RevocationsRecovered: a node returned revocations of JWTs or API keys that a restore
	// had lost.
	RevocationsRecovered = "revocations.recovered"
	// StorageDamaged: a stored file was damaged and moved aside; the message names it and
	// what is missing.
	StorageDamaged = "storage.damaged"

	// NodeEnrolled: a node enrolled with a join token.
	NodeEnrolled = "node.enrolled"
	// NodeRefused: an enrollment was refused; the message says why.
	NodeRefused = "node.refused"
	// NodeJoined: an enrolled node polled for the first time, or again after it had left.
	NodeJoined = "node.joined"
	// NodeAlive: a node that was suspect, unreachable or down is back.
	NodeAlive = "node.alive"
	// NodeSuspect: gossip suspects that a node has failed.
	NodeSuspect = "node.suspect"
	// NodeUnreachable: a node has stopped polling, and gossip cannot reach it.
	NodeUnreachable = "node.unreachable"
	// NodeDown: a node was unreachable for longer than down_after.
	NodeDown = "node.down"
	// NodeLeft: a node shut down gracefully.
	NodeLeft = "node.left"
	// NodeFlapping: a node changed its state too often in a short time.
	NodeFlapping = "node.flapping"
	// NodeIdentityConflict: two machines have the same node identity; the message names both and
	// says what to do.
	NodeIdentityConflict = "node.identity_conflict"
	// NodeForgotten: an operator removed a node, or the manager did after it was gone; a valid token enrolls it again.
	NodeForgotten = "node.forgotten"
	// NodeRevoked: an operator permanently banned a node's key and id.
	NodeRevoked = "node.revoked"
	// NodeDrained: an operator drained a node.
	NodeDrained = "node.drained"
	// NodeUndrained: an operator returned a drained node to service.
	NodeUndrained = "node.undrained"
	// NodeRestartOrdered: an operator requested a graceful restart of a node's worker.
	NodeRestartOrdered = "node.restart_ordered"
	// NodeRestarted: a node completed a requested restart.
	NodeRestarted = "node.restarted"
	// NodeOutOfMemory: a node's worker ran out of memory or was killed.
	NodeOutOfMemory = "node.out_of_memory"
	// NodeRequestsCut: a replaced worker aborted requests at the end of its drain.
	NodeRequestsCut = "node.requests_cut"
	// NodeDrifted: a node is not running its desired revision.
	NodeDrifted = "node.drifted"
	// NodeSettled: a node that had drifted is running its desired revision again.
	NodeSettled = "node.settled"

	// GossipKeyRotated: the gossip key changed, as after a node was revoked.
	GossipKeyRotated = "gossip.key_rotated"
	// ClusterKeyAdded: a rotation of the cluster key started; the old key and the new one are valid.
	ClusterKeyAdded = "cluster.key_added"
	// ClusterKeyEnded: the old cluster key was ended, which completes a rotation.
	ClusterKeyEnded = "cluster.key_ended"

	// RevisionCreated: a configuration was validated and became a revision.
	RevisionCreated = "revision.created"
	// RevisionRefused: a configuration was refused; the event's data lists the errors.
	RevisionRefused = "revision.refused"

	// PreviewEnded: a preview of a configuration ended; the message has its verdict.
	PreviewEnded = "preview.ended"

	// RolloutStarted: a rollout started.
	RolloutStarted = "rollout.started"
	// RolloutNodeRefused: a node could not apply the revision and kept its own.
	RolloutNodeRefused = "rollout.node_refused"
	// RolloutQueued: a rollout is waiting for another rollout of its group to finish.
	RolloutQueued = "rollout.queued"
	// RolloutStep: a step of a rollout began; the message says which.
	RolloutStep = "rollout.step"
	// RolloutBake: the nodes of a step have confirmed and are watched.
	RolloutBake = "rollout.bake"
	// RolloutVerdict: a gate passed or failed; the event's data holds the verdict.
	RolloutVerdict = "rollout.verdict"
	// RolloutAsks: a gate did not collect enough evidence in time; promote or abort the rollout.
	RolloutAsks = "rollout.asks"
	// RolloutPaused: an operator paused a rollout.
	RolloutPaused = "rollout.paused"
	// RolloutResumed: an operator resumed a paused rollout.
	RolloutResumed = "rollout.resumed"
	// RolloutPromoted: an operator skipped the gate of a step.
	RolloutPromoted = "rollout.promoted"
	// RolloutRollingBack: a rollout failed; its nodes are being rolled back.
	RolloutRollingBack = "rollout.rolling_back"
	// RolloutReport: the report that compares traffic before and after a rollout is ready.
	RolloutReport = "rollout.report"
	// RolloutCompleted: all required nodes applied the revision.
	RolloutCompleted = "rollout.completed"
	// RolloutFailed: a rollout ended because nodes rejected the revision or crashed, or a gate failed.
	RolloutFailed = "rollout.failed"
	// RolloutAborted: an operator aborted a rollout; the group is rolled back.
	RolloutAborted = "rollout.aborted"
	// RolloutSuperseded: a newer rollout of the group replaced this one.
	RolloutSuperseded = "rollout.superseded"

	// DeployStarted: unmanaged gateways began to run another version; the event has the time of the first start.
	DeployStarted = "deploy.started"
	// DeployRestarted: processes of unmanaged gateways were replaced without a new version.
	DeployRestarted = "deploy.restarted"
	// DeployPassed: a deploy or restart of unmanaged gateways did no harm.
	DeployPassed = "deploy.passed"
	// DeployFailed: a deploy or restart does harm; the event's data lists the endpoints.
	DeployFailed = "deploy.failed"
	// DeployInconclusive: a deploy or restart could not be judged, as with too little traffic.
	DeployInconclusive = "deploy.inconclusive"
	// DeployUpdated: the other endpoints of a deploy that failed for removed or restricted ones have been judged.
	DeployUpdated = "deploy.updated"
	// BackendDeployed: a backend began to run another version, or a pipeline has said so; the event has the time of the start.
	BackendDeployed = "backend.deployed"
	// AftermathRecovered: the endpoints for which a deploy has failed serve requests again; its verdict stays.
	AftermathRecovered = "aftermath.recovered"
	// AftermathDismissed: an operator dismissed the warning about a failed deploy; its verdict stays.
	AftermathDismissed = "aftermath.dismissed"

	// IncidentStarted: a problem was detected, or an alert fired; the event's data holds the incident.
	IncidentStarted = "incident.started"
	// IncidentUpdated: an incident got worse, has another cause, or has lasted for hours.
	IncidentUpdated = "incident.updated"
	// IncidentEnded: an incident is over; the event's data holds its end time and the requests affected.
	IncidentEnded = "incident.ended"

	// LicenseInstalled: a license took effect.
	LicenseInstalled = "license.installed"
	// LicenseRefused: a license was rejected; the last valid one stays in force.
	LicenseRefused = "license.refused"
	// LicenseWarning: a license expires soon.
	LicenseWarning = "license.warning"
	// LicenseExpired: a license expired.
	LicenseExpired = "license.expired"

	// TokenCreated: a join or API token was created.
	TokenCreated = "token.created"
	// TokenRevoked: a token was revoked.
	TokenRevoked = "token.revoked"
	// LoginFailed: someone used an invalid token or an expired login link.
	LoginFailed = "security.login_failed"

	// ReceiverRemoved: a stored receiver of alerts was removed, or got another destination.
	ReceiverRemoved = "receiver.removed"
	// ReceiverNarrowed: a stored receiver no longer gets some alerts that it used to get.
	ReceiverNarrowed = "receiver.narrowed"

	// MetricsSeriesLimit: a sender reached a series limit, so its new series are rejected; the message names the attribute with the most values.
	MetricsSeriesLimit = "metrics.series_limit"

	// OTLPIdentityConflict: two senders have the same identity; the message
	// names the setting that tells them apart.
	OTLPIdentityConflict = "otlp.identity_conflict"
	// OTLPSenderRefused: telemetry arrived without a valid token. Each manager records
	// this at most once an hour.
	OTLPSenderRefused = "otlp.sender_refused"
)
