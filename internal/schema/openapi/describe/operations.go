package describe

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// operation describes a route. Its role and its path parameters come from the route table.
type operation struct {
	id      string // the name of the method in generated clients; it never changes
	tag     string
	summary string
	command string // the arguments with which binnacle calls it, or noCommand
	details string

	params    []param
	body      content
	responses []response
	errors    []int // statuses besides those that errorsOf adds
}

// noCommand marks a route that is meant for browsers or other programs.
const noCommand = "–"

// content maps media types to a value of the body's Go type, or to a *schema.
type content map[string]any

type response struct {
	status  int
	text    string
	content content
	etag    bool
}

func asJSON(v any) content { return content{"application/json": v} }

func ok(v any) []response { return []response{{status: 200, text: "Success.", content: asJSON(v)}} }

func created(v any) []response {
	return []response{{status: 201, text: "Created.", content: asJSON(v)}}
}

func okAs(mediaType string, v any) []response {
	return []response{{status: 200, text: "Success.", content: content{mediaType: v}}}
}

// Bodies and responses that several operations have.
var (
	configuration = content{"application/json": document, "application/octet-stream": binary}
	pushed        = content{"application/json": document, "application/octet-stream": binary, api.RenderedType: api.Rendered{}}
	patch         = content{api.MergePatchType: document, api.JSONPatchType: &schema{Type: "array", Items: document}}
	form          = content{"application/x-www-form-urlencoded": document}

	done       = []response{{status: 204, text: "Success."}}
	redirected = []response{{status: 303, text: "The browser is redirected to the address in Location."}}
	written    = []response{{200, "The text as it was written.", content{"application/json": anything, "text/plain": text}, true}}
	edited     = []response{
		{status: 200, text: "This was a dry run, or the edit changed nothing.", content: asJSON(api.Edited{})},
		{status: 201, text: "The edit created a revision.", content: asJSON(api.Edited{})},
	}
	// foreign is for APIs that other projects define, including their parameters and errors.
	foreign = okAs("*/*", anything)
)

var usageParams = []param{
	query("by", text, "What tells rows apart: total, or a list of consumer (the default), group, endpoint, node and revision, separated by commas."),
	query("step", text, "A duration such as 5m or 1d, which also tells rows apart by time."),
	query("consumer", text, "The name of a consumer."), since, until, group, node, method, route,
}

var tags = []struct {
	Name        string `json:"name"`
	Description string `json:"description"`
}{
	{"cluster", "The cluster"}, {"nodes", "Nodes"}, {"traffic", "Traffic"}, {"revisions", "Revisions and previews"}, {"edits", "Edits"},
	{"rollouts", "Rollouts"}, {"credentials", "Revoked JWTs and API keys"}, {"events", "Events, alerts and the audit log"},
	{"access", "Tokens and logins"}, {"managers", "Managers"}, {"license", "The license"}, {"integrations", "Integrations"},
}

// operations describes each route of the table, by its pattern.
var operations = map[string]operation{
	// The cluster.
	"GET /healthz": {
		id: "getHealth", tag: "cluster", summary: "Check that the manager is running", command: "health",
		responses: ok(map[string]string{}),
	},
	"GET /readyz": {
		id: "getReadiness", tag: "cluster", summary: "Check that the manager is ready", command: "health",
		details:   "The status is 503 while the manager starts or stops, or when it is cut off from its group and its nodes have moved.",
		responses: ok(map[string]string{}),
	},
	"GET /v1/cluster": {
		id: "getCluster", tag: "cluster", summary: "Get the state of the cluster and what needs attention", command: "status",
		responses: ok(api.Cluster{}),
	},
	"GET /v1/openapi.json": {
		id: "getOpenAPI", tag: "cluster", summary: "Get the OpenAPI description of this API", command: "api GET /v1/openapi.json",
		responses: ok(document),
	},

	// Nodes.
	"GET /v1/nodes": {
		id: "listNodes", tag: "nodes", summary: "List the nodes", command: "nodes",
		params: []param{window}, responses: ok(api.List[api.Node]{}),
	},
	"GET /v1/nodes/{id}": {
		id: "getNode", tag: "nodes", summary: "Get a node", command: "nodes show NODE",
		params: []param{window}, responses: ok(api.Node{}),
	},
	"GET /v1/nodes/{id}/logs": {
		id: "getNodeLogs", tag: "nodes", summary: "Get a node's recent warnings and errors", command: "logs NODE",
		params: []param{since, until}, responses: ok(api.NodeLogs{}),
	},
	"POST /v1/nodes/{id}/drain": {
		id: "drainNode", tag: "nodes", summary: "Mark a node as not ready, so that its traffic moves to the others", command: "drain NODE",
		responses: done,
	},
	"POST /v1/nodes/{id}/undrain": {
		id: "undrainNode", tag: "nodes", summary: "Send traffic to a drained node again", command: "undrain NODE",
		responses: done,
	},
	"POST /v1/nodes/{id}/restart": {
		id: "restartNode", tag: "nodes", summary: "Restart a node's worker gracefully", command: "restart NODE",
		responses: []response{{status: 202, text: "The restart was requested.", content: asJSON(api.RestartOrder{})}},
	},
	"POST /v1/nodes/{id}/revoke": {
		id: "revokeNode", tag: "nodes", summary: "Permanently revoke a node's identity and its join token", command: "nodes revoke NODE",
		params: []param{query("keep_token", boolean, "Keeps the join token valid.")}, responses: ok(api.RevokedNode{}),
	},
	"DELETE /v1/nodes/{id}": {
		id: "forgetNode", tag: "nodes", summary: "Forget a node; it can enroll again with a valid token", command: "nodes forget NODE",
		responses: done,
	},

	// Traffic.
	"GET /v1/activity": {
		id: "getActivity", tag: "traffic", summary: "Get current requests, errors and latency", command: "activity",
		params: []param{
			query("by", oneOf("cluster", "group", "node", "backend", "node,backend", "endpoint", "revision"), "The dimension to group by."),
			window, node, backend,
		},
		responses: ok(api.ActivityList{}),
	},
	"GET /v1/activity/stream": {
		id: "streamActivity", tag: "traffic", summary: "Stream an overview every two seconds", command: "top",
		details:   "These are server-sent events. The data of `overview` is an Overview, and that of `event` is an Event.",
		responses: okAs("text/event-stream", api.Overview{}),
	},
	"GET /v1/traffic": {
		id: "getTraffic", tag: "traffic", summary: "Get requests, latency, status codes and failure reasons for a time range", command: "traffic",
		details: "The default range is the last five minutes.",
		params: []param{
			query("by", oneOf("cluster", "group", "node", "backend", "node,backend", "endpoint"), "The dimension to group by."),
			since, until, group, node, backend, method, route,
		},
		responses: ok(api.TrafficList{}),
	},
	"GET /v1/objectives": {
		id: "listObjectives", tag: "traffic", summary: "List the objectives with their error budgets", command: "objectives",
		responses: ok(api.List[api.Objective]{}),
	},
	"GET /v1/objectives/budget": {
		id: "getBudget", tag: "traffic", summary: "Get what has spent the budget of an objective", command: "objectives service",
		params: []param{
			query("group", text, "The objective's group. Without it, the group is default."),
			query("name", text, "An endpoint such as GET /orders, or service, which is the default."),
			query("consumer", text, "Lists only this consumer. It needs the role operator or the right consumers:read."),
		},
		responses: ok(api.BudgetReport{}), errors: []int{404},
	},
	"GET /v1/consumers": {
		id: "listConsumers", tag: "traffic", summary: "Get the usage of consumers for a time range", command: "consumers",
		details: "The default range is the last 24 hours.",
		params: slices.Concat(usageParams, []param{
			query("show", oneOf("all", "failing", "new", "quiet"), "Selects the rows with failures, of new consumers, or with requests only in the seven days before."),
			query("search", text, "Selects the consumers whose name contains this."), limit(100, 30000),
		}),
		responses: ok(api.ConsumerList{}),
	},
	"GET /v1/consumers/export": {
		id: "exportConsumers", tag: "traffic", summary: "Download all usage of consumers for a time range", command: "consumers --export csv",
		params:    slices.Concat(usageParams, []param{query("format", oneOf("json", "csv"), "The default is json.")}),
		responses: []response{{status: 200, text: "Success.", content: content{"application/json": api.ConsumerExport{}, "text/csv": text}}},
	},
	"POST /v1/consumers/erase": {
		id: "eraseConsumer", tag: "traffic", summary: "Erase the name of a consumer", command: "consumers NAME --erase",
		details: "Its requests so far then count as others.",
		body:    asJSON(api.ConsumerErasure{}), responses: done,
	},
	"GET /v1/reasons": {
		id: "listReasons", tag: "traffic", summary: "List the reasons for which a request can fail", command: "traffic reasons",
		responses: ok(api.List[api.Reason]{}),
	},
	"GET /v1/requests": {
		id: "listRequests", tag: "traffic", summary: "Search the requests in the trace store", command: "requests",
		details: "The default range is the last hour, or unlimited with trace_id or request_id.",
		params: []param{
			query("trace_id", text, "A trace id, or a whole traceparent header."),
			query("request_id", text, "The value of the header X-Request-Id."),
			query("client", text, "The client's IP address."),
			query("consumer", text, "The name of a verified consumer. It needs the role operator or the right consumers:read."),
			query("path", text, "The request's path, without its query."),
			query("status", text, "A status code such as 401, or a class such as 5xx."),
			query("reason", text, "One of the reasons that /v1/reasons lists."),
			query("failed", boolean, "Selects requests that were not served in full."),
			query("slow", boolean, "Selects unusually slow requests."),
			method, route, group, node, backend, since, until, limit(50, 500),
		},
		responses: ok(api.RequestList{}),
	},
	"GET /v1/backends": {
		id: "listBackends", tag: "traffic", summary: "List the backends with their activity by node", command: "backends",
		params: []param{window}, responses: ok(api.List[api.Backend]{}),
	},
	"GET /v1/backends/{id}": {
		id: "getBackend", tag: "traffic", summary: "Get a backend", command: "backends show BACKEND",
		params: []param{window}, responses: ok(api.Backend{}),
	},
	"GET /v1/clients": {
		id: "getClients", tag: "traffic", summary: "Get the busiest and the most rejected clients of the last five minutes", command: "clients",
		params: []param{group, node, limit(20, 256)}, responses: ok(api.Clients{}), errors: []int{404},
	},
	"GET /v1/groups/{group}/shares": {
		id: "getShares", tag: "traffic", summary: "Get each node's share of the group's rate limits", command: "shares",
		responses: ok(api.GroupShares{}),
	},

	// Revisions and previews.
	"GET /v1/groups": {
		id: "listGroups", tag: "revisions", summary: "List the groups", command: "config groups",
		responses: ok(api.List[api.Group]{}),
	},
	"GET /v1/groups/{group}/revisions": {
		id: "listRevisions", tag: "revisions", summary: "List the revisions of a group", command: "config history",
		responses: ok(api.List[api.Revision]{}),
	},
	"POST /v1/groups/{group}/revisions": {
		id: "createRevision", tag: "revisions", summary: "Validate a configuration and store it as a revision", command: "config push FILE",
		details: "The body is a configuration in JSON, YAML or TOML, of at most 8 MiB. No node changes until a rollout starts.",
		params: []param{
			message, dryRun,
			query("format", &schema{Type: "string", Enum: []any{"krakend", "opaque"}}, "The format of a new group. The default is krakend."),
			query("commit", text, "The commit that the configuration comes from."),
			query("commit_url", text, "The web address of that commit."),
			query("keep_current", boolean, "Stores the revision without making it the one that the next edit changes."),
			query("for_rollout", boolean, "Refuses an unknown group as a likely typo, unless format is set or the configuration names the group."),
		},
		body: pushed,
		responses: []response{
			{status: 200, text: "This was a dry run, or the revision already exists.", content: asJSON(api.CreatedRevision{})},
			{status: 201, text: "Created.", content: asJSON(api.CreatedRevision{})},
		},
	},
	"GET /v1/groups/{group}/revisions/{n}": {
		id: "getRevision", tag: "revisions", summary: "Get a revision, without its configuration", command: "config show REVISION",
		responses: ok(api.Revision{}),
	},
	"GET /v1/configs/{sha256}": {
		id: "getRevisionContent", tag: "revisions", summary: "Download the configuration of a revision", command: "config show --raw",
		responses: okAs("application/octet-stream", binary),
	},
	"GET /v1/groups/{group}/diff": {
		id: "diffRevisions", tag: "revisions", summary: "Compare two revisions, and show the traffic of what differs", command: "config diff FROM TO",
		params: []param{
			query("from", number, "The default is the revision that the group should run."),
			query("to", number, "The default is the newest revision."),
		},
		responses: ok(api.Diff{}), errors: []int{409, 422},
	},
	"POST /v1/groups/{group}/diff": {
		id: "diffConfig", tag: "revisions", summary: "Compare a configuration with the one that the group should run", command: "config diff FILE",
		body: configuration, responses: ok(api.Diff{}),
	},
	"GET /v1/groups/{group}/changes": {
		id: "listEndpointChanges", tag: "revisions", summary: "List the revisions that changed an endpoint", command: "traffic endpoint METHOD ROUTE",
		params: []param{method, required(route)}, responses: ok(api.EndpointChanges{}),
	},
	"POST /v1/groups/{group}/previews": {
		id: "startPreview", tag: "revisions", summary: "Try a configuration on copies of live requests", command: "config preview FILE",
		params: []param{
			query("duration", &schema{Type: "string", Default: "1m"}, "The maximum duration."),
			query("samples", number, "How many requests to each changed endpoint are enough. The default is 50."),
			query("live_calls", &schema{Type: "boolean", Default: true}, "Lets the candidate call backends."),
		},
		body: pushed, responses: created(api.Preview{}),
	},
	"GET /v1/groups/{group}/previews/{id}": {
		id: "getPreview", tag: "revisions", summary: "Get the result of the group's last preview, also while it runs", command: "config preview FILE",
		responses: ok(api.Preview{}),
	},
	"POST /v1/groups/{group}/previews/{id}/stop": {
		id: "stopPreview", tag: "revisions", summary: "Stop a preview and get its result", command: "config preview FILE",
		responses: ok(api.Preview{}),
	},
	"POST /v1/groups/{group}/tries": {
		id: "tryRequest", tag: "revisions", summary: "Try one request on a node, and explain what happens", command: "try METHOD PATH",
		body: asJSON(api.NewTry{}), responses: ok(api.TryResult{}),
	},
	"GET /v1/schema/config": {
		id: "getConfigSchema", tag: "revisions", summary: "Get the JSON Schema of configurations", command: "config schema",
		responses: okAs("application/schema+json", document),
	},

	// Edits.
	"GET /v1/groups/{group}/config": {
		id: "getConfig", tag: "edits", summary: "Get the current configuration as it was written", command: "config pull",
		params: []param{revision}, responses: written,
	},
	"PUT /v1/groups/{group}/config": {
		id: "replaceConfig", tag: "edits", summary: "Replace the configuration", command: "config edit",
		params: editParams(required(ifMatch)), body: configuration, responses: edited, errors: []int{412, 428},
	},
	"PATCH /v1/groups/{group}/config": {
		id: "patchConfig", tag: "edits", summary: "Change the configuration with a JSON Merge Patch or a JSON Patch", command: "config patch FILE",
		params: editParams(ifMatch), body: patch, responses: edited, errors: []int{412},
	},
	"GET /v1/groups/{group}/sources": {
		id: "getSources", tag: "edits", summary: "Get the templates, settings and partials of the configuration", command: "config pull --sources DIR",
		params: []param{revision}, responses: []response{{200, "Success.", asJSON(api.Sources{}), true}},
	},
	"PUT /v1/groups/{group}/sources": {
		id: "replaceSources", tag: "edits", summary: "Replace the sources and render the configuration again", command: "config edit SOURCE",
		params: editParams(required(ifMatch)), body: asJSON(api.Sources{}), responses: edited, errors: []int{412, 428},
	},
	"GET /v1/groups/{group}/endpoints": {
		id: "listEndpoints", tag: "edits", summary: "List the endpoints with their activity", command: "endpoint list",
		params: []param{revision, window}, responses: ok(api.EndpointList{}), errors: []int{409, 422},
	},
	"GET /v1/groups/{group}/endpoints/{method}/{path...}": {
		id: "getEndpoint", tag: "edits", summary: "Get an endpoint as it was written", command: "endpoint show GET /users",
		params: []param{revision}, responses: written, errors: []int{409, 422},
	},
	"PUT /v1/groups/{group}/endpoints/{method}/{path...}": {
		id: "putEndpoint", tag: "edits", summary: "Add, replace or rename an endpoint", command: "endpoint add GET /users",
		params: editParams(ifMatch, header("If-None-Match", "With *, an existing endpoint is not replaced.")),
		body:   asJSON(document), responses: edited, errors: []int{412},
	},
	"PATCH /v1/groups/{group}/endpoints/{method}/{path...}": {
		id: "patchEndpoint", tag: "edits", summary: "Change an endpoint with a JSON Merge Patch or a JSON Patch", command: "endpoint set GET /users --patch JSON",
		params: editParams(ifMatch), body: patch, responses: edited, errors: []int{412},
	},
	"DELETE /v1/groups/{group}/endpoints/{method}/{path...}": {
		id: "removeEndpoint", tag: "edits", summary: "Remove an endpoint", command: "endpoint remove GET /users",
		params: editParams(ifMatch), responses: edited, errors: []int{412},
	},
	"PUT /v1/groups/{group}/git": {
		id: "setGit", tag: "edits", summary: "Mark a group as managed in git, so that it accepts pushes and refuses edits", command: "config git URL",
		body: asJSON(api.GitLink{}), responses: done,
	},
	"DELETE /v1/groups/{group}/git": {
		id: "unsetGit", tag: "edits", summary: "Allow edits of a group again", command: "config git --off",
		responses: done,
	},

	// Rollouts.
	"POST /v1/groups/{group}/rollouts": {
		id: "startRollout", tag: "rollouts", summary: "Roll out a revision", command: "rollout start REVISION",
		body: asJSON(api.NewRollout{}), responses: created(api.Rollout{}),
	},
	"POST /v1/groups/{group}/rollback": {
		id: "rollBack", tag: "rollouts", summary: "Return to the previous revision that completed a rollout", command: "rollback",
		params:    []param{query("from", number, "Refuses the rollback if the group is no longer at this revision.")},
		responses: created(api.Rollout{}),
	},
	"POST /v1/groups/{group}/restart": {
		id: "restartGroup", tag: "rollouts", summary: "Restart the nodes of a group one after another", command: "restart",
		responses: created(api.Rollout{}),
	},
	"GET /v1/rollouts": {
		id: "listRollouts", tag: "rollouts", summary: "List the rollouts", command: "rollout status",
		responses: ok(api.List[api.Rollout]{}),
	},
	"GET /v1/rollouts/{id}": {
		id: "getRollout", tag: "rollouts", summary: "Get a rollout with its steps, verdicts and report", command: "rollout status ROLLOUT",
		responses: ok(api.Rollout{}),
	},
	"POST /v1/rollouts/{id}/abort": {
		id: "abortRollout", tag: "rollouts", summary: "Abort a rollout and roll its nodes back", command: "rollout abort ROLLOUT",
		responses: ok(api.Rollout{}),
	},
	"POST /v1/rollouts/{id}/pause": {
		id: "pauseRollout", tag: "rollouts", summary: "Pause a rollout", command: "rollout pause ROLLOUT",
		responses: ok(api.Rollout{}),
	},
	"POST /v1/rollouts/{id}/resume": {
		id: "resumeRollout", tag: "rollouts", summary: "Resume a paused rollout", command: "rollout resume ROLLOUT",
		responses: ok(api.Rollout{}),
	},
	"POST /v1/rollouts/{id}/promote": {
		id: "promoteRollout", tag: "rollouts", summary: "Pass the current step without waiting for its gate", command: "rollout promote ROLLOUT",
		responses: ok(api.Rollout{}),
	},

	// Revoked JWTs and API keys.
	"GET /v1/groups/{group}/revocations": {
		id: "listRevocations", tag: "credentials", summary: "List revoked JWTs and the nodes that enforce them", command: "revocation list",
		params:    []param{query("claim", text, "Selects a claim."), query("value", text, "Selects a value."), limit(100, 1000)},
		responses: ok(api.Revocations{}),
	},
	"POST /v1/groups/{group}/revocations": {
		id: "revokeJWTs", tag: "credentials", summary: "Revoke the JWTs whose claim has one of the given values", command: "revocation add CLAIM VALUE",
		params: []param{wait}, body: asJSON(api.NewRevocations{}), responses: ok(api.CredentialChange{}),
	},
	"DELETE /v1/groups/{group}/revocations": {
		id: "liftRevocation", tag: "credentials", summary: "Lift a revocation", command: "revocation lift CLAIM VALUE",
		params:    []param{required(query("claim", text, "The name of the claim.")), required(query("value", text, "The revoked value.")), wait},
		responses: ok(api.CredentialChange{}),
	},
	"GET /v1/groups/{group}/revocations/review": {
		id: "getRevocationReview", tag: "credentials", summary: "List the revocations that a restore has lost and that need a decision", command: "revocation review",
		responses: ok(api.RevocationReview{}),
	},
	"POST /v1/groups/{group}/revocations/review": {
		id: "decideRevocationReview", tag: "credentials", summary: "Accept or dismiss the revocations that a restore has lost", command: "revocation review --accept",
		params: []param{wait}, body: asJSON(api.ReviewDecision{}), responses: ok(api.CredentialChange{}),
	},
	"GET /v1/groups/{group}/api-keys": {
		id: "listAPIKeys", tag: "credentials", summary: "List the API keys of clients, without their values", command: "apikey list",
		responses: ok(api.APIKeys{}),
	},
	"POST /v1/groups/{group}/api-keys": {
		id: "createAPIKey", tag: "credentials", summary: "Issue an API key; only this response contains its value", command: "apikey create NAME",
		params: []param{wait}, body: asJSON(api.NewAPIKey{}), responses: created(api.CreatedAPIKey{}),
	},
	"POST /v1/groups/{group}/api-keys/revoke": {
		id: "revokeAPIKey", tag: "credentials", summary: "Revoke an API key by its name or its value", command: "apikey revoke NAME",
		params: []param{wait}, body: asJSON(api.APIKeyRevocation{}), responses: ok(api.CredentialChange{}),
	},
	"GET /v1/groups/{group}/quotas": {
		id: "getQuotas", tag: "credentials", summary: "Get what a consumer has left of its quotas", command: "quota show CONSUMER",
		params: []param{
			query("consumer", text, "A consumer, or the header value, parameter or address that a tier counts by. It is required."),
			query("quota", text, "The name of one quota."),
		},
		responses: ok(api.Quotas{}), errors: []int{404, 409, 502, 504},
	},
	"POST /v1/groups/{group}/quotas/reset": {
		id: "resetQuotas", tag: "credentials", summary: "Give a consumer its whole quotas back", command: "quota reset CONSUMER",
		body: asJSON(api.QuotaFilter{}), responses: ok(api.Quotas{}), errors: []int{404, 409, 502, 504},
	},

	// Events, alerts and the audit log.
	"GET /v1/events": {
		id: "listEvents", tag: "events", summary: "List events", command: "events",
		params: []param{
			query("kind", text, "Selects the kinds that begin with this text."),
			query("after", number, "Selects the events after the one with this id."),
			group, node, since, until, limit(100, 1000),
		},
		responses: ok(api.List[api.Event]{}),
	},
	"GET /v1/events/stream": {
		id: "streamEvents", tag: "events", summary: "Stream events as they happen", command: "events --follow",
		details:   "These are server-sent events, whose data is an Event.",
		params:    []param{header("Last-Event-ID", "First sends the events after the one with this id.")},
		responses: okAs("text/event-stream", api.Event{}),
	},
	"GET /v1/incidents": {
		id: "listIncidents", tag: "events", summary: "List current and past incidents", command: "incidents",
		params: []param{since, until}, responses: ok(api.List[api.Incident]{}),
	},
	"GET /v1/incidents/{id}": {
		id: "getIncident", tag: "events", summary: "Get an incident with its chart, example requests and timeline", command: "incidents show ID",
		responses: ok(api.IncidentDetail{}),
	},
	"GET /v1/incidents/{id}/report": {
		id: "getIncidentReport", tag: "events", summary: "Get the report of an incident in Markdown", command: "incidents report ID",
		responses: okAs("text/markdown", text),
	},
	"POST /v1/incidents/{id}/notes": {
		id: "addIncidentNote", tag: "events", summary: "Add a note to the timeline of an incident", command: "incidents note ID TEXT",
		body: asJSON(api.IncidentNote{}), responses: created(api.TimelineEntry{}),
	},
	"GET /v1/alerts": {
		id: "getAlerts", tag: "events", summary: "Get the firing alerts and the state of their receivers", command: "alert",
		responses: ok(api.Alerts{}),
	},
	"POST /v1/incidents/{id}/acknowledgement": {
		id: "acknowledgeIncident", tag: "events", summary: "Acknowledge an incident", command: "incidents ack ID",
		body: asJSON(api.AcknowledgementRequest{}), responses: ok(api.Acknowledgement{}),
	},
	"DELETE /v1/incidents/{id}/acknowledgement": {
		id: "unacknowledgeIncident", tag: "events", summary: "Withdraw an acknowledgement", command: "incidents unack ID", responses: done,
	},
	"GET /v1/silences": {
		id: "listSilences", tag: "events", summary: "List silences", command: "silence", responses: ok(api.List[api.Silence]{}),
	},
	"POST /v1/silences": {
		id: "createSilence", tag: "events", summary: "Silence alerts and incidents for a time", command: "silence add MATCHER",
		body: asJSON(api.SilenceRequest{}), responses: created(api.Silence{}),
	},
	"DELETE /v1/silences/{id}": {
		id: "endSilence", tag: "events", summary: "End a silence now", command: "silence end ID", responses: done,
	},
	"POST /v1/alerts/test": {
		id: "testAlert", tag: "events", summary: "Send a test alert to each receiver", command: "alert test",
		responses: ok(api.List[api.AlertReceiver]{}),
	},
	"GET /v1/audit": {
		id: "listAuditRecords", tag: "events", summary: "List changes and refused calls, newest first", command: "audit",
		params: []param{
			query("text", text, "Selects the records that contain this text."),
			query("refused", boolean, "Selects refused calls."),
			query("before", number, "Selects the records before the one with this number."),
			since, until, limit(100, 1000),
		},
		responses: ok(api.AuditList{}),
	},
	"GET /v1/audit/export": {
		id: "exportAuditLog", tag: "events", summary: "Download all audit records, one JSON document per line", command: "audit export FILE",
		responses: okAs("application/x-ndjson", text),
	},
	"GET /v1/audit/verify": {
		id: "verifyAuditLog", tag: "events", summary: "Check that no audit record was altered", command: "audit verify",
		responses: ok(api.AuditVerdict{}),
	},

	// Tokens and logins.
	"GET /v1/me": {
		id: "getMe", tag: "access", summary: "Get the caller's name, role and rights", command: "whoami",
		responses: ok(api.Me{}),
	},
	"GET /v1/tokens": {
		id: "listTokens", tag: "access", summary: "List join tokens and API tokens, without their secrets", command: "token list",
		responses: ok(api.List[api.Token]{}),
	},
	"POST /v1/tokens": {
		id: "createToken", tag: "access", summary: "Create a token; only this response contains its secret", command: "token create",
		body: asJSON(api.NewToken{}), responses: created(api.CreatedToken{}),
	},
	"DELETE /v1/tokens/{id}": {
		id: "revokeToken", tag: "access", summary: "Revoke a token", command: "token revoke ID",
		params: []param{query("confirm", boolean, "Allows revoking the last admin token.")}, responses: done,
	},
	"GET /v1/sessions": {
		id: "listSessions", tag: "access", summary: "List browser sessions", command: "login list",
		responses: ok(api.List[api.Session]{}),
	},
	"DELETE /v1/sessions/{id}": {
		id: "endSession", tag: "access", summary: "End a browser session", command: "login end SESSION",
		responses: done,
	},
	"POST /v1/login-codes": {
		id: "createLoginCode", tag: "access", summary: "Create a one-time code for `/login?code=`, with the caller's role", command: "login",
		responses: created(api.LoginCode{}),
	},
	"POST /v1/login/device": {
		id: "beginDeviceLogin", tag: "access", summary: "Begin a single sign-on that a person confirms on any device", command: "login sso --device",
		body: asJSON(api.BeginLogin{}), responses: ok(api.DeviceLogin{}), errors: []int{404},
	},
	"POST /v1/login/token": {
		id: "collectLogin", tag: "access", summary: "Collect the token of a single sign-on, once", command: "login sso",
		body: asJSON(api.CollectLogin{}), errors: []int{404, 409},
		responses: append(ok(api.CreatedToken{}),
			response{status: 202, text: "The person has not confirmed yet, and the token is empty. Ask again.", content: asJSON(api.CreatedToken{})}),
	},
	"POST /login": {
		id: "logIn", tag: "access", summary: "Log a browser in with the form fields `token` and `next`", command: noCommand,
		body: form, responses: redirected,
	},
	"POST /logout": {
		id: "logOut", tag: "access", summary: "End the browser's session", command: noCommand,
		responses: redirected,
	},
	"GET /login/sso": {
		id: "beginSingleSignOn", tag: "access", summary: "Send a browser to the identity provider", command: "login sso",
		params: []param{
			query("next", text, "The path to open after the login."),
			query("port", number, "The local port of a command that waits for the login."),
			query("challenge", text, "With port, the SHA-256 hash of that command's secret, in base64url."),
		},
		responses: redirected, errors: []int{404},
	},
	"GET /login/sso/callback": {
		id: "finishSingleSignOn", tag: "access", summary: "Receive a browser back from the identity provider", command: noCommand,
		responses: slices.Concat(foreign, redirected), errors: []int{404},
	},
	"POST /login/sso/logout": {
		id: "backChannelLogout", tag: "access", summary: "Receive the identity provider's back-channel logout", command: noCommand,
		body: form, responses: []response{{status: 200, text: "Success."}}, errors: []int{404},
	},

	// Managers.
	"GET /v1/managers": {
		id: "getManagers", tag: "managers", summary: "Get the members and the state of the manager group", command: "managers",
		responses: ok(api.ManagerGroup{}),
	},
	"POST /v1/managers/invitations": {
		id: "inviteManager", tag: "managers", summary: "Invite one more manager, which will receive the cluster key", command: "managers invite",
		body: asJSON(api.NewInvitation{}), responses: created(api.Invitation{}),
	},
	"POST /v1/managers/{name}/lead": {
		id: "moveLead", tag: "managers", summary: "Make a manager the leader", command: "managers lead NAME",
		responses: ok(api.ManagerGroup{}),
	},
	"DELETE /v1/managers/{name}": {
		id: "removeManager", tag: "managers", summary: "Remove a manager from the group", command: "managers remove NAME",
		responses: ok(api.ManagerGroup{}),
	},
	"GET /v1/cluster-key": {
		id: "getClusterKey", tag: "managers", summary: "Get the cluster key's fingerprint, and who has not moved to it", command: "cluster-key",
		responses: ok(api.ClusterKey{}),
	},
	"POST /v1/cluster-key/rotate": {
		id: "rotateClusterKey", tag: "managers", summary: "Add a new cluster key, which is valid beside the old one", command: "cluster-key rotate",
		body: asJSON(api.KeyChange{}), responses: ok(api.ClusterKey{}), errors: []int{409},
	},
	"POST /v1/cluster-key/end-old": {
		id: "endOldClusterKey", tag: "managers", summary: "End the old cluster key", command: "cluster-key end-old",
		details: "It is refused while some managers or nodes have not moved, unless force is set.",
		body:    asJSON(api.KeyChange{}), responses: ok(api.ClusterKey{}), errors: []int{409},
	},
	"GET /v1/backup": {
		id: "getBackup", tag: "managers", summary: "Download a snapshot of the control state", command: "backup FILE",
		params:    []param{query("include_key", boolean, "Adds the cluster key, encrypted to the manager's --backup-recipient.")},
		responses: okAs("application/octet-stream", binary), errors: []int{409},
	},
	"GET /v1/settings": {
		id: "getSettings", tag: "managers", summary: "Get this manager's version and flags, without secrets", command: "support-bundle",
		responses: ok(api.Settings{}),
	},
	"GET /metrics": {
		id: "getMetrics", tag: "managers", summary: "Get this manager's metrics in the Prometheus text format", command: "api GET /metrics",
		responses: okAs("text/plain", text),
	},
	"GET /debug/pprof/": {
		id: "getProfile", tag: "managers", summary: "Get a Go runtime profile of this manager", command: "api GET /debug/pprof/heap",
		params: []param{
			query("seconds", number, "How long to measure."),
			query("debug", number, "1 or 2 selects text instead of the binary format."),
		},
		responses: foreign,
	},

	// The license.
	"GET /v1/license": {
		id: "getLicense", tag: "license", summary: "Get the state, seats and expiry of the license", command: "license",
		responses: ok(api.License{}),
	},
	"PUT /v1/license": {
		id: "installLicense", tag: "license", summary: "Install a license", command: "license install FILE",
		body: asJSON(api.InstallLicense{}), responses: ok(api.License{}),
	},
	"GET /v1/license/simulate": {
		id: "simulateLicense", tag: "license", summary: "Show what an expired license or a manager outage would do", command: "license simulate",
		details: "Give exactly one of the parameters.",
		params: []param{
			query("expire_in", text, "The license expires after this duration, such as 0s or 144h."),
			query("manager_gone", text, "No manager is reachable for this duration."),
		},
		responses: ok(api.Simulation{}),
	},

	// Integrations.
	"GET /v1/discovery/http_sd": {
		id: "getPrometheusTargets", tag: "integrations", summary: "List ready nodes for Prometheus HTTP service discovery", command: "discovery",
		params: []param{group}, responses: ok([]api.TargetGroup{}),
	},
	"GET /v1/discovery/traefik": {
		id: "getTraefikConfig", tag: "integrations", summary: "List ready nodes for Traefik's HTTP provider", command: "discovery --format traefik",
		params: []param{
			group, query("scheme", oneOf("http", "https"), "The scheme that the gateways serve."),
			query("health", &schema{Type: "string", Default: "/__health"}, "The path of Traefik's health checks, or off."),
		},
		responses: ok(document),
	},
	"GET /grafana/": {
		id: "getGrafanaFile", tag: "integrations", summary: "Download dashboards and provisioning files", command: "grafana export DIR",
		responses: foreign,
	},
	"GET /prometheus/api/v1/": {
		id: "getPrometheus", tag: "integrations", summary: "Call the Prometheus HTTP API", command: "query PROMQL",
		responses: foreign,
	},
	"POST /prometheus/api/v1/": {
		id: "postPrometheus", tag: "integrations", summary: "Call the Prometheus HTTP API with the parameters in a form", command: "query PROMQL",
		body: form, responses: foreign,
	},
	"GET /jaeger/api/": {
		id: "getJaeger", tag: "integrations", summary: "Call the Jaeger query API, including `v3/`", command: "traces",
		responses: foreign,
	},
	"GET /api/traces": {
		id: "searchJaeger", tag: "integrations", summary: "Search traces, for Grafana versions that drop the path of the data source's URL", command: noCommand,
		responses: foreign,
	},
}
