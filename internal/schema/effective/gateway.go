package effective

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// A Gateway is a program that runs a file. Each runs other blocks, and in other places.
type Gateway string

// The gateways, by their names on the command line.
const (
	Community  Gateway = "krakend"
	Enterprise Gateway = "enterprise"
	Binnacle   Gateway = "binnacle"
)

// Gateways lists them all.
var Gateways = []Gateway{Community, Enterprise, Binnacle}

// Title returns the name of the gateway for a sentence.
func (g Gateway) Title() string {
	switch g {
	case Community:
		return "KrakenD Community Edition"
	case Enterprise:
		return "KrakenD Enterprise"
	}
	return "binnacle-gateway"
}

// The blocks whose settings this package interprets.
const (
	ValidatorBlock     = "auth/validator"
	SignerBlock        = "auth/signer"
	CORSBlock          = "security/cors"
	RouterBlock        = "router"
	EndpointLimitBlock = "qos/ratelimit/router"
	BackendLimitBlock  = "qos/ratelimit/proxy"
	ConditionsBlock    = "validation/cel"
	TelemetryBlock     = "telemetry/opentelemetry"
	introspectionBlock = "auth/introspection"
	workflowBlock      = "workflow"
)

// A level is a set of the places that have an extra_config.
type level uint8

const (
	atService level = 1 << iota
	atEndpoint
	atBackend
)

// levels says where the Community Edition runs a block, and where Enterprise and binnacle-gateway also do.
// A block that is not listed counts wherever it stands, because its effect is not judged.
//
// Source: the assembly of krakend-ce 2.13, and the scopes in KrakenD's schema.
var levels = map[string]struct{ community, enterprise level }{
	ValidatorBlock:            {community: atEndpoint},
	SignerBlock:               {community: atEndpoint},
	"auth/revoker":            {community: atService},
	"auth/client-credentials": {community: atBackend},
	CORSBlock:                 {community: atService, enterprise: atEndpoint},
	"security/http":           {community: atService, enterprise: atEndpoint},
	"security/bot-detector":   {community: atService | atEndpoint},
	RouterBlock:               {community: atService},
	"proxy":                   {community: atEndpoint | atBackend},
	ErrorsBlock:               {community: atBackend},
	EndpointLimitBlock:        {community: atEndpoint},
	BackendLimitBlock:         {community: atBackend},
	"qos/circuit-breaker":     {community: atBackend},
	"qos/http-cache":          {community: atBackend},
	ConditionsBlock:           {community: atEndpoint | atBackend},
	"validation/json-schema":  {community: atEndpoint},
	"modifier/martian":        {community: atBackend},

	"ai/llm":                           {enterprise: atBackend},
	"ai/mcp":                           {enterprise: atService | atEndpoint},
	"auth/api-keys":                    {enterprise: atService | atEndpoint},
	"auth/basic":                       {enterprise: atService | atEndpoint},
	"auth/aws-sigv4":                   {enterprise: atBackend},
	"auth/gcp":                         {enterprise: atBackend},
	"auth/ntlm":                        {enterprise: atBackend},
	"backend/conditional":              {enterprise: atBackend},
	"backend/grpc":                     {enterprise: atBackend},
	"backend/soap":                     {enterprise: atBackend},
	"backend/static-filesystem":        {enterprise: atBackend},
	"governance/processors":            {enterprise: atService},
	"governance/quota":                 {enterprise: atService | atEndpoint | atBackend},
	"modifier/jmespath":                {enterprise: atEndpoint | atBackend},
	"modifier/body-generator":          {enterprise: atBackend},
	"modifier/request-body-generator":  {enterprise: atEndpoint | atBackend},
	"modifier/response-body":           {enterprise: atEndpoint | atBackend},
	"modifier/response-body-generator": {enterprise: atEndpoint | atBackend},
	"modifier/response-headers":        {enterprise: atService | atEndpoint},
	"qos/circuit-breaker/http":         {enterprise: atBackend},
	"qos/ratelimit/router/redis":       {enterprise: atEndpoint},
	"qos/ratelimit/service":            {enterprise: atService},
	"qos/ratelimit/service/redis":      {enterprise: atService},
	"qos/ratelimit/tiered":             {enterprise: atService | atEndpoint},
	PoliciesBlock:                      {enterprise: atEndpoint | atBackend},
	"server/static-filesystem":         {enterprise: atService},
	"server/virtualhost":               {enterprise: atService},
	"validation/response-json-schema":  {enterprise: atEndpoint | atBackend},
	"websocket":                        {enterprise: atEndpoint},
	workflowBlock:                      {enterprise: atEndpoint | atBackend},
}

// droppedNames are old names of blocks that binnacle-gateway still reads, and KrakenD's libraries do not.
var droppedNames = []string{
	"github.com/devopsfaith/krakend-ratelimit/juju/router",
	"github.com/devopsfaith/krakend-ratelimit/juju/proxy",
	"github.com/luraproject/lura/router/gin",
}

// A Use says whether a gateway runs a block that a file has.
type Use int

// The uses of a block.
const (
	Runs Use = iota
	// Misplaced means that no gateway runs the block in its place.
	Misplaced
	// NeedsEnterprise means that the Community Edition does not run the block in its place.
	NeedsEnterprise
	// Renamed means that the gateway knows the block only by its current name.
	Renamed
)

// currentName returns the name that a key of extra_config has today.
func currentName(key string) string {
	if name := blocks.Find(key).Name; name != "" {
		return name
	}
	return key
}

func (g Gateway) use(key string, at level) Use {
	where, isListed := levels[currentName(key)]
	switch {
	case g != Binnacle && slices.Contains(droppedNames, key):
		return Renamed
	case !isListed, where.community&at != 0:
		return Runs
	case where.enterprise&at == 0:
		return Misplaced
	case g == Community:
		return NeedsEnterprise
	}
	return Runs
}

// IsEnterpriseBlock reports whether the Community Edition runs a block nowhere.
func IsEnterpriseBlock(name string) bool {
	where, isListed := levels[name]
	return isListed && where.community == 0
}
