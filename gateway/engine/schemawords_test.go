package engine

import (
	"strings"
	"testing"
)

// keyWords explain the keys that people change most. Editors show them on hover.
// They stand by the name of a definition of the schema, and that of a block in it.
var keyWords = map[string]map[string]string{
	"endpoint": {
		"timeout":          "How long a request may take, with all its backend calls. The default is the service's timeout.",
		"cache_ttl":        "How long clients may cache an answer. It sets Cache-Control, and caches nothing in the gateway.",
		"concurrent_calls": "Sends each backend call this many times at once, and takes the first good answer.",
		"output_encoding":  "json, json-collection, xml, negotiate or string; no-op passes the backend's answer on as it is.",
	},
	"backend": {
		"method":                "The method of the call. The default is the endpoint's.",
		"allow":                 "Only these keys of the answer are kept. Dots lead into objects.",
		"deny":                  "These keys are removed from the answer. Dots lead into objects.",
		"input_headers":         "Of the headers that the endpoint lets through, this backend gets only these.",
		"input_query_strings":   "Of the query parameters that the endpoint lets through, this backend gets only these.",
		"disable_host_sanitize": "Takes the hosts as they are written, such as names for DNS discovery.",
		"sd_scheme":             "The scheme of hosts that are found by DNS. The default is http.",
	},
	"endpoint_extra qos/ratelimit/router": {
		"max_rate":        "Requests of all clients that one node takes in a period. Others get 503.",
		"client_max_rate": "Requests of one client that one node takes in a period. Others get 429.",
		"every":           "The period of both rates, such as 1m. The default is a second.",
		"capacity":        "How many requests of all clients may come at once.",
		"client_capacity": "How many requests of one client may come at once.",
		"@scope":          scopeWords,
		"strategy":        "What tells clients apart: ip, header or param.",
		"key":             "The header or the parameter of the path that names the client.",
	},
	"endpoint_extra qos/ratelimit/router/redis": redisLimitWords,
	"service_extra qos/ratelimit/service/redis": redisLimitWords,
	"service_extra qos/ratelimit/service": {
		"max_rate":        "Requests to all endpoints that one node takes in a period. Others get 503.",
		"client_max_rate": "Requests of one client to all endpoints that one node takes in a period. Others get 429.",
	},
	"backend_extra qos/ratelimit/proxy": {
		"max_rate": "Calls to this backend that one node makes in a period.",
		"@scope":   scopeWords,
	},
	"endpoint_extra auth/validator": {
		"alg":                  "The algorithm that tokens are signed with, such as RS256.",
		"jwk_url":              "The address of the keys that tokens are checked with.",
		"jwk_local_path":       "A file on each node that has the keys.",
		"cache":                "Keeps the keys, so that they are not fetched for each request.",
		"issuer":               "The claim iss that a token must have.",
		"audience":             "The values that the claim aud must have.",
		"roles":                "A token needs one of these roles.",
		"roles_key":            "The claim that lists the roles of a token.",
		"scopes":               "A token needs one of these scopes, or all if scopes_matcher is all.",
		"scopes_key":           "The claim that lists the scopes of a token.",
		"propagate_claims":     "Pairs of a claim and the header that carries it. List the header in input_headers, too.",
		"disable_jwk_security": "Allows a jwk_url without HTTPS.",
	},
	"backend_extra qos/http-cache": {
		"max_items": "The most answers that the cache holds.",
		"max_size":  "The most bytes that the cache holds.",
		"shared":    "Uses one cache with the other backends that set this.",
	},
}

const scopeWords = `"group" makes max_rate and capacity those of the whole group, divided among its nodes by demand. The default is "node".`

var redisLimitWords = map[string]string{
	"connection_name":  "The name of a pool or cluster in the service's redis block.",
	"max_rate":         "Requests of all clients that all nodes together take in a period. Others get 503.",
	"client_max_rate":  "Requests of one client that all nodes together take in a period. Others get 429.",
	"on_failure_allow": "Lets requests pass while Redis fails. By default they get 503.",
}

// describeKeys puts keyWords into the definitions of the schema.
func describeKeys(t *testing.T, defs jsonObject) {
	member := func(of any, key string) jsonObject {
		o, ok := of.(jsonObject)["properties"].(jsonObject)[key].(jsonObject)
		if !ok {
			t.Fatalf("keyWords names %s, which is not in the schema", key)
		}
		return o
	}
	for place, words := range keyWords {
		name, block, inBlock := strings.Cut(place, " ")
		def := defs[name]
		if inBlock {
			def = member(def, block)
		}
		for key, text := range words {
			member(def, key)["description"] = text
		}
	}
}
