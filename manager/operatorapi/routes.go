package operatorapi

import (
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/self/exposition"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/telemetry/metrics"
	"github.com/binnacle-project/binnacle/web"
)

// Route is one line of the table of :9897. A request is let through when its
// caller has the role, or the single right where one is named; role Nobody
// means open to all. What is in no line is refused.
type Route struct {
	Pattern string // http.ServeMux pattern, with its method
	Role    access.Role
	Right   string
	// Scope decides for operators of some groups, who lack the role elsewhere.
	Scope   Scope
	handler httpkit.HandlerFunc
}

// Routes is the deny-by-default table of the operator API and the page. A test
// walks it with every role. internal/schema/openapi/describe/operations.go describes each route.
func (a *API) Routes() []Route {
	page := plain(web.Handler())
	promAPI, traceAPI := withWarnings(a.Metrics.Handler(promPrefix)), hidingConsumers(a.TraceAPI)
	if r := a.Replication; r != nil {
		promAPI, traceAPI = r.Queries(replication.Metrics, promAPI), r.Queries(replication.Traces, traceAPI)
	}
	traceAPI = a.scopedTraces(traceAPI)
	prom := plain(shared(promAPI))
	jaeger := plain(http.StripPrefix("/jaeger", traceAPI))
	table := []Route{
		// Open to all: signs of life and the way in.
		{"GET /healthz", access.Nobody, "", wholeCluster, a.handleHealth},
		{"GET /readyz", access.Nobody, "", wholeCluster, a.handleReady},
		{"POST /login", access.Nobody, "", wholeCluster, a.handleLogin},
		{"POST /logout", access.Nobody, "", wholeCluster, a.handleLogout},
		{"GET /login/sso", access.Nobody, "", wholeCluster, a.handleSSO},
		{"GET " + sso.CallbackPath, access.Nobody, "", wholeCluster, a.handleSSOCallback},
		{"POST /login/sso/logout", access.Nobody, "", wholeCluster, a.handleSSOLogout},
		{"POST /v1/login/device", access.Nobody, "", wholeCluster, a.handleDeviceLogin},
		{"POST /v1/login/token", access.Nobody, "", wholeCluster, a.handleCollectLogin},

		// Activity and membership.
		{"GET /v1/me", access.Viewer, "", wholeCluster, a.handleMe},
		{"GET /v1/cluster", access.Viewer, "", wholeCluster, a.handleCluster},
		{"GET /v1/nodes", access.Viewer, "", wholeCluster, a.handleNodes},
		{"GET /v1/nodes/{id}", access.Viewer, "", wholeCluster, a.handleNode},
		{"GET /v1/activity", access.Viewer, "", wholeCluster, a.byNodeName(a.handleActivity)},
		{"GET /v1/activity/stream", access.Viewer, "", wholeCluster, a.handleActivityStream},
		{"GET /v1/objectives", access.Viewer, "", wholeCluster, a.handleObjectives},
		{"GET /v1/objectives/budget", access.Viewer, "", wholeCluster, a.handleBudget},
		{"GET /v1/traffic", access.Viewer, "", wholeCluster, a.byNodeName(a.handleTraffic)},
		{"GET /v1/reasons", access.Viewer, "", wholeCluster, handleReasons},
		{"GET /v1/backends", access.Viewer, "", wholeCluster, a.handleBackends},
		{"GET /v1/backends/{id}", access.Viewer, "", wholeCluster, a.handleBackend},
		{"GET /v1/discovery/http_sd", access.Viewer, "", wholeCluster, a.handleHTTPSD},
		{"GET /v1/discovery/traefik", access.Viewer, "", wholeCluster, a.handleTraefik},
		{"GET /v1/alerts", access.Viewer, "", wholeCluster, a.handleAlerts},
		{"GET /v1/incidents", access.Viewer, "", wholeCluster, a.handleIncidents},
		{"GET /v1/incidents/{id}", access.Viewer, "", wholeCluster, a.handleIncident},
		{"GET /v1/incidents/{id}/report", access.Viewer, "", wholeCluster, a.handleIncidentReport},
		{"POST /v1/incidents/{id}/notes", access.Operator, "", anyGroup, a.handleIncidentNote},
		{"GET /v1/events", access.Viewer, "", wholeCluster, a.byNodeName(a.handleEvents)},
		{"GET /v1/events/stream", access.Viewer, "", wholeCluster, a.handleEventStream},
		{"GET /v1/license", access.Viewer, "", wholeCluster, a.handleLicense},
		{"GET /v1/schema/config", access.Viewer, "", wholeCluster, handleConfigSchema},
		{"GET /v1/openapi.json", access.Viewer, "", wholeCluster, handleOpenAPI},
		{"GET /metrics", access.Viewer, "", wholeCluster, a.handleMetrics},
		{"GET /grafana/", access.Viewer, "", wholeCluster, plain(grafanaFiles())},
		{"GET " + promPrefix + "/", access.Viewer, "", wholeCluster, prom},
		{"POST " + promPrefix + "/", access.Viewer, "", wholeCluster, prom},

		// Configurations, traces, rollouts, drains.
		{"GET /v1/groups", access.Operator, "", anyGroup, a.handleGroups},
		{"GET /v1/groups/{group}/revisions", access.Operator, "", ofGroup, a.handleRevisions},
		{"POST /v1/groups/{group}/revisions", access.Operator, "", ofGroup, a.handleCreateRevision},
		{"GET /v1/groups/{group}/revisions/{n}", access.Operator, "", ofGroup, a.handleRevision},
		{"GET /v1/configs/{sha256}", access.Operator, "", ofConfig, a.handleConfig},
		{"GET /v1/groups/{group}/diff", access.Operator, "", ofGroup, a.handleDiff},
		{"GET /v1/groups/{group}/changes", access.Operator, "", ofGroup, a.handleChanges},
		{"POST /v1/groups/{group}/diff", access.Operator, "", ofGroup, a.handleDiffConfig},
		{"POST /v1/groups/{group}/previews", access.Operator, "", ofGroup, a.handleStartPreview},
		{routePreview, access.Operator, "", ofGroup, a.handlePreview},
		{"POST /v1/groups/{group}/previews/{id}/stop", access.Operator, "", ofGroup, a.handleStopPreview},
		{"POST /v1/groups/{group}/tries", access.Operator, "", ofGroup, a.handleTry},
		{"POST /v1/groups/{group}/rollouts", access.Operator, "", ofGroup, a.handleStartRollout},
		{"POST /v1/groups/{group}/rollback", access.Operator, "", ofGroup, a.handleRollback},
		{"POST /v1/groups/{group}/restart", access.Operator, "", ofGroup, a.handleRestartGroup},
		{"GET /v1/groups/{group}/shares", access.Operator, "", ofGroup, a.handleShares},
		{routeQuotas, access.Operator, access.RightConsumersRead, ofGroup, a.handleQuotas},
		{"POST /v1/groups/{group}/quotas/reset", access.Operator, "", ofGroup, a.handleResetQuotas},
		{"GET /v1/rollouts", access.Operator, "", anyGroup, a.handleRollouts},
		{"GET /v1/rollouts/{id}", access.Operator, "", ofRollout, a.handleRollout},
		{"POST /v1/rollouts/{id}/abort", access.Operator, "", ofRollout, a.steerRollout(a.Rollout.Abort)},
		{"POST /v1/rollouts/{id}/pause", access.Operator, "", ofRollout, a.steerRollout(a.Rollout.Pause)},
		{"POST /v1/rollouts/{id}/resume", access.Operator, "", ofRollout, a.steerRollout(a.Rollout.Resume)},
		{"POST /v1/rollouts/{id}/promote", access.Operator, "", ofRollout, a.steerRollout(a.Rollout.Promote)},
		{"GET /v1/license/simulate", access.Operator, "", wholeCluster, a.handleSimulate},
		{"POST /v1/nodes/{id}/drain", access.Operator, "", ofNode, a.handleDrain(true)},
		{"POST /v1/nodes/{id}/undrain", access.Operator, "", ofNode, a.handleDrain(false)},
		{"POST /v1/nodes/{id}/restart", access.Operator, "", ofNode, a.handleRestart},
		{"GET /v1/nodes/{id}/logs", access.Operator, "", ofNode, a.handleNodeLogs},
		{"GET /v1/clients", access.Operator, access.RightTracesRead, anyGroup, a.byNodeName(a.handleClients)},
		{"GET /v1/consumers", access.Operator, access.RightConsumersRead, anyGroup, a.byNodeName(a.handleConsumers)},
		{"GET /v1/consumers/export", access.Operator, access.RightConsumersRead, anyGroup, a.byNodeName(a.handleConsumerExport)},
		{"POST /v1/consumers/erase", access.Admin, "", wholeCluster, a.handleEraseConsumer},
		{"POST /v1/login-codes", access.Operator, "", anyGroup, a.handleLoginCode},
		{"GET /v1/requests", access.Operator, access.RightTracesRead, anyGroup, a.byNodeName(a.handleRequests)},
		{"GET /jaeger/api/", access.Operator, access.RightTracesRead, anyGroup, jaeger},
		// Some versions of Grafana search here, whatever path the data source's URL has.
		{"GET /api/traces", access.Operator, access.RightTracesRead, anyGroup, plain(traceAPI)},

		// Edits of the current revision.
		{"GET /v1/groups/{group}/config", access.Operator, "", ofGroup, a.handleGroupConfig},
		{"PUT /v1/groups/{group}/config", access.Operator, "", ofGroup, a.handlePutConfig},
		{"PATCH /v1/groups/{group}/config", access.Operator, "", ofGroup, a.handlePatchConfig},
		{"GET /v1/groups/{group}/sources", access.Operator, "", ofGroup, a.handleSources},
		{"PUT /v1/groups/{group}/sources", access.Operator, "", ofGroup, a.handlePutSources},
		{"GET /v1/groups/{group}/endpoints", access.Operator, "", ofGroup, a.handleEndpoints},
		{"GET /v1/groups/{group}/endpoints/{method}/{path...}", access.Operator, "", ofGroup, a.handleEndpoint},
		{"PUT /v1/groups/{group}/endpoints/{method}/{path...}", access.Operator, "", ofGroup, a.handlePutEndpoint},
		{"PATCH /v1/groups/{group}/endpoints/{method}/{path...}", access.Operator, "", ofGroup, a.handlePatchEndpoint},
		{"DELETE /v1/groups/{group}/endpoints/{method}/{path...}", access.Operator, "", ofGroup, a.handleRemoveEndpoint},
		{"PUT /v1/groups/{group}/git", access.Operator, "", ofGroup, a.handleSetGit},
		{"DELETE /v1/groups/{group}/git", access.Operator, "", ofGroup, a.handleSetGit},

		// Revoked tokens and API keys.
		{"GET /v1/groups/{group}/revocations", access.Operator, "", ofGroup, a.onCredentials(a.handleRevocations)},
		{"POST /v1/groups/{group}/revocations", access.Operator, access.RightJWTRevoke, ofGroup, a.onCredentials(a.handleRevokeJWTs)},
		{"DELETE /v1/groups/{group}/revocations", access.Operator, "", ofGroup, a.onCredentials(a.handleLiftRevocation)},
		{"GET /v1/groups/{group}/revocations/review", access.Operator, "", ofGroup, a.onCredentials(a.handleRevocationReview)},
		{"POST /v1/groups/{group}/revocations/review", access.Operator, "", ofGroup, a.onCredentials(a.handleDecideReview)},
		{"GET /v1/groups/{group}/api-keys", access.Operator, "", ofGroup, a.onCredentials(a.handleAPIKeys)},
		{"POST /v1/groups/{group}/api-keys", access.Operator, "", ofGroup, a.onCredentials(a.handleCreateAPIKey)},
		{"POST /v1/groups/{group}/api-keys/revoke", access.Operator, "", ofGroup, a.onCredentials(a.handleRevokeAPIKey)},

		// Who did what.
		{"GET /v1/audit", access.Admin, access.RightAuditRead, wholeCluster, a.handleAudit},
		{"GET /v1/audit/export", access.Admin, access.RightAuditRead, wholeCluster, a.handleAuditExport},
		{"GET /v1/audit/verify", access.Admin, access.RightAuditRead, wholeCluster, a.handleAuditVerify},

		// Tokens, license, forgetting nodes.
		{"PUT /v1/license", access.Admin, "", wholeCluster, a.handleInstallLicense},
		{"GET /v1/backup", access.Admin, "", wholeCluster, a.handleBackup},
		{"POST /v1/alerts/test", access.Admin, "", wholeCluster, a.handleTestAlert},
		{"GET /v1/tokens", access.Admin, "", wholeCluster, a.handleTokens},
		{"POST /v1/tokens", access.Admin, "", wholeCluster, a.handleCreateToken},
		{"DELETE /v1/tokens/{id}", access.Admin, "", wholeCluster, a.handleRevokeToken},
		{"GET /v1/settings", access.Admin, "", wholeCluster, a.handleSettings},
		{"GET /debug/pprof/", access.Admin, "", wholeCluster, handleProfiles},
		{"GET /v1/sessions", access.Admin, "", wholeCluster, a.handleSessions},
		{"DELETE /v1/sessions/{id}", access.Admin, "", wholeCluster, a.handleEndSession},
		{"DELETE /v1/nodes/{id}", access.Admin, "", wholeCluster, a.handleForget},
		{"POST /v1/nodes/{id}/revoke", access.Admin, "", wholeCluster, a.handleRevoke},
	}
	if a.Silences != nil {
		table = append(table, a.silenceRoutes()...)
	}
	if a.ClusterKey != nil {
		table = append(table, a.clusterKeyRoutes()...)
	}
	if a.Group != nil {
		table = append(table, a.managerRoutes()...)
	}
	for _, p := range web.Open() {
		h := page
		if p == "/login" {
			h = a.loginPage(page)
		}
		table = append(table, Route{"GET " + p, access.Nobody, "", wholeCluster, h})
	}
	// The page's code tells nothing of the cluster; what it reads is guarded.
	table = append(table, Route{"GET /assets/", access.Nobody, "", wholeCluster, page})
	for _, p := range web.Pages() {
		table = append(table, Route{"GET " + p, access.Viewer, "", wholeCluster, page})
	}
	return table
}

// grafanaFiles serves dashboards and provisioning files, with a listing of each
// folder.
func grafanaFiles() http.Handler {
	return http.StripPrefix("/grafana/", http.FileServerFS(grafana.Files))
}

// shared gives each person and each machine a fair share of the places for PromQL.
// Callers without a token are told apart by their address.
func shared(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := principal(r.Context()); p.Name != "anonymous" {
			r = r.WithContext(metrics.WithCaller(r.Context(), p.Name))
		}
		h.ServeHTTP(w, r)
	})
}

// promPrefix is where the Prometheus HTTP API is mounted.
const promPrefix = "/prometheus/api/v1"

// plain makes a httpkit.HandlerFunc of a handler that answers its errors itself.
func plain(h http.Handler) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)
		return nil
	}
}

func (a *API) handleHealth(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, map[string]string{"status": "ok"})
}

// handleReady responds with 200 while load balancers should use this manager.
func (a *API) handleReady(w http.ResponseWriter, _ *http.Request) error {
	if !a.Ready() {
		return httpkit.Fail(http.StatusServiceUnavailable, "the manager is starting or stopping")
	}
	if a.Abandoned != nil && a.Abandoned() {
		return httpkit.Fail(http.StatusServiceUnavailable, "this manager is cut off from its group, and its nodes have moved to the other managers")
	}
	return httpkit.WriteJSON(w, map[string]string{"status": "ready"})
}

func handleOpenAPI(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "application/json")
	_, err := w.Write(openapi.JSON)
	return err
}

// handleMetrics serves the manager's own counters in Prometheus text form.
func (a *API) handleMetrics(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	var text strings.Builder
	a.WriteMetrics(&text)
	return exposition.Write(w, text.String())
}
