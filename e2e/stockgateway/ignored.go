package main

import (
	"fmt"
	"maps"
	"slices"

	otelconfig "github.com/krakend/krakend-otel/config"
	backendlimit "github.com/krakend/krakend-ratelimit/v3/proxy"
	endpointlimit "github.com/krakend/krakend-ratelimit/v3/router"
	"github.com/luraproject/lura/v2/config"
)

// These are the blocks that the gateway runs, by the level of their extra_config.
var (
	serviceBlocks  = []string{"router", "security/cors", otelconfig.Namespace}
	endpointBlocks = []string{"auth/validator", "proxy", endpointlimit.Namespace, otelconfig.Namespace}
	backendBlocks  = []string{"backend/http", "proxy", "qos/circuit-breaker", backendlimit.Namespace, conditionKey, otelconfig.Namespace}
)

// ignoredBlocks returns a sentence for each block that KrakenD may run, and this gateway does not.
func ignoredBlocks(service config.ServiceConfig) (sentences []string) {
	note := func(extra config.ExtraConfig, known []string, place string) {
		for _, key := range slices.Sorted(maps.Keys(extra)) {
			isAlias := slices.ContainsFunc(known, func(name string) bool { return namespaces[name] == key })
			if !slices.Contains(known, key) && !isAlias {
				sentences = append(sentences, fmt.Sprintf("ignoring %q of %s", key, place))
			}
		}
	}
	note(service.ExtraConfig, serviceBlocks, "the service")
	for _, e := range service.Endpoints {
		endpoint := e.Method + " " + e.Endpoint
		note(e.ExtraConfig, endpointBlocks, endpoint)
		for _, b := range e.Backend {
			note(b.ExtraConfig, backendBlocks, "the backend "+b.URLPattern+" of "+endpoint)
		}
	}
	if service.Plugin != nil {
		sentences = append(sentences, `ignoring "plugin"`)
	}
	if len(service.AsyncAgents) > 0 {
		sentences = append(sentences, `ignoring "async_agent"`)
	}
	return sentences
}
