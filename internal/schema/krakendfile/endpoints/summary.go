package endpoints

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// Namespace lists the names of one block of extra_config: today's, and the one of
// KrakenD 1.
type Namespace [2]string

// The blocks of an endpoint that summaries tell of.
var (
	RateLimit = namespace("qos/ratelimit/router")
	Validator = namespace("auth/validator")
)

func namespace(name string) Namespace {
	return Namespace{name, cmp.Or(blocks.Find(name).Aliases...)}
}

// In returns the name that the block has in an extra_config, else today's.
func (n Namespace) In(extra map[string]any) string {
	if extra[n[0]] == nil && extra[n[1]] != nil {
		return n[1]
	}
	return n[0]
}

// Summaries describes the endpoints of a configuration in its order, without their
// activity. What an endpoint inherits from the service is filled in.
func Summaries(config []byte) ([]api.Endpoint, error) {
	var service map[string]any
	if err := json.Unmarshal(config, &service); err != nil {
		return nil, errors.New("the configuration is not a JSON object")
	}
	out := []api.Endpoint{}
	for _, e := range list(field(service, "endpoints")) {
		name := NewName(text(e, "method"), text(e, "endpoint"))
		extra, _ := field(e, "extra_config").(map[string]any)
		out = append(out, api.Endpoint{
			Method: name.Method, Path: name.Path,
			Backends:  backends(service, e),
			Timeout:   cmp.Or(text(e, "timeout"), text(service, "timeout")),
			RateLimit: rateLimits(e),
			Access:    access(extra),
		})
	}
	return out, nil
}

func backends(service, endpoint any) []api.EndpointBackend {
	out := []api.EndpointBackend{}
	for _, b := range list(field(endpoint, "backend")) {
		hosts := texts(b, "host")
		if len(hosts) == 0 {
			hosts = texts(service, "host")
		}
		out = append(out, api.EndpointBackend{Hosts: hosts, URLPattern: text(b, "url_pattern")})
	}
	return out
}

// backendRateLimit is the limit on the calls to one backend.
var backendRateLimit = namespace("qos/ratelimit/proxy")

// rateLimits returns words such as "100/s for the group, 5/s per client".
func rateLimits(endpoint any) string {
	extra, _ := field(endpoint, "extra_config").(map[string]any)
	parts := slices.Concat(rates(extra[RateLimit.In(extra)], ""), rates(extra["qos/ratelimit/router/redis"], " in Redis"))
	for i, b := range list(field(endpoint, "backend")) {
		extra, _ := field(b, "extra_config").(map[string]any)
		for _, rate := range rates(extra[backendRateLimit.In(extra)], "") {
			parts = append(parts, "backend "+strconv.Itoa(i+1)+": "+rate)
		}
	}
	return strings.Join(parts, ", ")
}

// rates describes the rates of one block, each with suffix.
func rates(block any, suffix string) (parts []string) {
	every := cmp.Or(text(block, "every"), "1s")
	if slices.Contains([]string{"1s", "1m", "1h"}, every) {
		every = every[1:]
	}
	scope := ""
	if suffix == "" && text(block, "@scope") == "group" {
		scope = " for the group"
	}
	for _, limit := range [][2]string{{"max_rate", scope}, {"client_max_rate", " per client"}} {
		if rate := text(block, limit[0]); rate != "" && rate != "0" && rate[0] != '-' {
			parts = append(parts, rate+"/"+every+limit[1]+suffix)
		}
	}
	return parts
}

// access returns words such as "token, roles admin ops".
func access(extra map[string]any) string {
	var parts []string
	for _, b := range blocks.All() {
		block := b.In(extra)
		if block == nil || b.Credential == "" {
			continue
		}
		parts = append(parts, b.Credential)
		for _, key := range []string{"roles", "scopes"} {
			if values := texts(block, key); len(values) > 0 {
				parts = append(parts, key+" "+strings.Join(values, " "))
			}
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "anyone")
}

func field(v any, key string) any {
	object, _ := v.(map[string]any)
	return object[keyIn(object, key)]
}

// list takes a single value for a list of one, as the gateway does.
func list(v any) []any {
	if l, ok := v.([]any); ok || v == nil {
		return l
	}
	return []any{v}
}

func text(v any, key string) string { return strings.Join(texts(v, key), " ") }

func texts(v any, key string) []string {
	out := []string{}
	for _, e := range list(field(v, key)) {
		switch e := e.(type) {
		case string:
			out = append(out, e)
		case float64:
			out = append(out, strconv.FormatFloat(e, 'f', -1, 64))
		}
	}
	return out
}
