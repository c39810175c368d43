// Package modules has the table of the gateway's features. Each is a package below this one, and
// one row here. Package module says what a row can hold.
package modules

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/amqp"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/apikeys"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/basicauth"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/botdetector"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/breaker"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/cache"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/callrules"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/compress"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/conditions"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/cors"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/examples"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/failover"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/forwardauth"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/graphql"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpbackend"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/httpsecurity"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/introspection"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jsonschema"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/lambda"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/logs"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/lua"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/martian"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/oauth"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/objective"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/pubsub"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/quota"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/ratelimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/responseheaders"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/revoker"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/scrape"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/staticfiles"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/websocket"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Table has everything that an extra_config can hold. Within a phase, modules run in this order.
//
// Source: krakend-ce, cmd/krakend-ce/main.go (names and aliases), and the
// documentation of KrakenD 2.13 and 3. TestEveryKeyOfKrakenD holds it against their schemas.
var Table = module.NewTable(
	proxyblock.Module,
	routerblock.Module,
	httpbackend.Module,
	callrules.Module,
	graphql.Module,
	amqp.Module,
	lambda.Module,
	pubsub.Module,
	staticfiles.Module,
	consumer.Module,
	apikeys.Module,
	basicauth.Module,
	jwt.Module,
	introspection.Module,
	forwardauth.Module, // after the others, so that it can send the headers that they fill
	revoker.Module,
	oauth.Module,
	cors.Module,
	httpsecurity.Module,
	botdetector.Module,
	ratelimit.Module,
	quota.Module,
	breaker.Module,
	cache.Module,
	failover.Module,
	jsonschema.Module,
	conditions.Module,
	lua.Module,
	martian.Module,
	websocket.Module,
	otel.Module,
	objective.Module,
	scrape.Module,
	responseheaders.Module,
	compress.Module,
	logs.Module,
	examples.Module,
	// Package gateway reads these blocks.
	module.Module{Namespaces: []module.Namespace{{
		Name: binnacle.ConfigBlock, Levels: service, Preview: module.Reporting, Note: "Joins the node to a [cluster](gateway.md#the-block). It belongs in the node's own file.",
	}, {
		Name: "@allow_references", Levels: service, Preview: module.Reporting,
		Note: "Lists in `env` and `files` the [references](editing.md#references) that a standalone gateway fills in. A node ignores it.",
	}}},

	lacking(module.Ignored, community, []module.Namespace{
		{Name: "telemetry/metrics", Library: "github_com/devopsfaith/krakend-metrics", Levels: service, Note: "the gateway exports its metrics over OTLP instead; /__stats is not served"},
		{Name: "telemetry/influx", Library: "github_com/letgoapp/krakend-influx", Aliases: []string{"github_com/devopsfaith/krakend-influx"}, Levels: service, Note: "the gateway exports its metrics over OTLP instead"},
		{Name: "telemetry/influx2", Library: "github_com/Jozefiel/krakend-influx2", Levels: service, Note: "the gateway exports its metrics over OTLP instead"},
		{Name: "telemetry/opencensus", Library: "github_com/devopsfaith/krakend-opencensus", Levels: service | endpoint | backend, Note: "the gateway exports its metrics and traces over OTLP instead"},
		{Name: "plugin", Levels: service, Note: "it only says where plugins are, and the blocks that use them are refused"},
		{Name: "documentation/openapi", Levels: service | endpoint, Note: "only the documentation generator reads it"},
	}),

	lacking(module.Refused, community, []module.Namespace{
		{Name: "plugin/http-server", Library: "github_com/devopsfaith/krakend/transport/http/server/handler", Levels: service, Note: "the plugin would not run", Instead: builtIn},
		{Name: "plugin/http-client", Library: "github.com/devopsfaith/krakend/transport/http/client/executor", Levels: backend, Note: "the plugin would not run", Instead: builtIn},
		{Name: "plugin/req-resp-modifier", Library: "github.com/devopsfaith/krakend/proxy/plugin", Levels: endpoint | backend, Note: "the plugin would not run", Instead: builtIn},
	}),

	lacking(module.Refused, enterprise, []module.Namespace{
		{Name: "auth/gcp", Levels: backend, Note: "backends would be called without credentials"},
		{Name: "auth/ntlm", Levels: backend, Note: "backends would be called without credentials"},
		{Name: "auth/aws-sigv4", Levels: backend, Note: "backends would be called without credentials"},
		{Name: "security/policies", Levels: endpoint | backend, Note: "policies would not be enforced"},
		{Name: "validation/response-json-schema", Levels: endpoint | backend, Note: "responses would not be validated"},
		{Name: "qos/circuit-breaker/http", Levels: backend, FaultUnlessStored: true, Note: "failing backends would still be called"},
		{Name: "modifier/jmespath", Levels: endpoint | backend, Note: "responses would not be transformed"},
		{Name: "modifier/body-generator", Levels: backend, Note: "bodies would not be generated"},
		{Name: "modifier/request-body-generator", Levels: endpoint | backend, Note: "bodies would not be generated"},
		{Name: "modifier/response-body-generator", Levels: endpoint | backend, Note: "bodies would not be generated"},
		{Name: "modifier/response-body", Levels: endpoint | backend, FaultUnlessStored: true, Note: "responses would not be transformed"},
		{Name: "modifier/request-body-extractor", Levels: service | endpoint, FaultUnlessStored: true, Note: "fields would not be extracted"},
		{Name: "modifier/request-body-extractor/early", Levels: endpoint, FaultUnlessStored: true, Note: "fields would not be extracted"},
		{Name: "backend/grpc", Levels: backend, Note: "there would be no backend"},
		{Name: "backend/soap", Levels: backend, Note: "there would be no backend"},
		{Name: "backend/conditional", Levels: backend, Note: "the condition would not be evaluated"},
		{Name: "backend/pubsub/publisher/kafka", Levels: backend, FaultUnlessStored: true, Note: "there would be no backend"},
		{Name: "backend/pubsub/subscriber/kafka", Levels: backend, FaultUnlessStored: true, Note: "there would be no backend"},
		{Name: "async/kafka", Levels: agent, TightenedAt: module.AnyLevel, Note: "no messages would be consumed"},
		{Name: "ai/llm", Levels: backend, FaultUnlessStored: true, Note: "requests would not be translated for the model"},
		{Name: "ai/mcp", Levels: service | endpoint, FaultUnlessStored: true, Note: "there would be no MCP server"},
		{Name: "plugin/middleware", Levels: endpoint | backend, FaultUnlessStored: true, Note: "the plugin would not run", Instead: builtIn},
		{Name: "server/virtualhost", Levels: service, Note: "virtual hosts would not be routed separately"},
		{Name: "grpc", Levels: service, Note: "there would be no gRPC server for the services that it lists", Unused: grpcUnused},
		{Name: "workflow", Levels: endpoint | backend, Note: "the workflow would not run"},
	}),

	lacking(module.Ignored, enterprise, []module.Namespace{
		{Name: "telemetry/opentelemetry-security", Levels: service, Note: "set the headers of exporters in OTEL_EXPORTER_OTLP_HEADERS"},
		{Name: "telemetry/newrelic", Levels: service, Note: "the gateway exports its telemetry over OTLP instead"},
		{Name: "telemetry/moesif", Levels: service, Note: "the gateway exports its telemetry over OTLP instead"},
		{Name: "telemetry/ganalytics", Levels: service, Note: "the gateway exports its telemetry over OTLP instead"},
		{Name: "telemetry/instana", Levels: service, Note: "the gateway exports its telemetry over OTLP instead"},
		{Name: "documentation/postman", Levels: service | endpoint, Note: "only the documentation generator reads it"},
	}),
)

const (
	service, endpoint, backend, agent = module.AtService, module.AtEndpoint, module.AtBackend, module.AtAgent
	community, enterprise             = false, true
)

const builtIn = "replace the plugin by auth/forward, auth/introspection, server/static-filesystem, backend/static-filesystem, " +
	"modifier/response-headers, no_redirect or a Lua script (see https://github.com/binnacle-project/binnacle/blob/main/docs/tasks/plugins.md)"

// lacking returns the blocks of one edition of KrakenD that no module implements.
func lacking(support module.Support, isEnterprise bool, blocks []module.Namespace) module.Module {
	for i := range blocks {
		blocks[i].Support, blocks[i].Enterprise = support, isEnterprise
	}
	return module.Module{Namespaces: blocks}
}

// grpcUnused accepts a block that has only a catalog. A backend/grpc that needs it is refused itself.
func grpcUnused(s *module.Survey) string {
	block, isObject := s.Config.ExtraConfig["grpc"].(map[string]any)
	server, _ := block["server"].(map[string]any)
	if !isObject || !krakendfile.MeansOff(server["services"]) {
		return ""
	}
	return "its server has no services"
}
